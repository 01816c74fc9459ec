//! Fuzzes the Redis dialect: the commands that it sends, and how it reads the responses.

use tenure_core::{Failure, Nonce, Promise, Reply, RequestKind};
use tenure_dialects::redis::{
    Answer, Command, Conversation, DialectError, Layout, Observation, Script, Step, fence, inspect,
    is_reserved, resp, slot, start,
};

use crate::{script::may_free, source::Source};

/// Feeds arbitrary Redis responses to a lock, inspect or fence request.
pub(crate) fn target(bytes: &[u8]) {
    let mut source = Source::new(bytes);
    // One input in eight is an inspection, one a fence operation, and the rest lock requests.
    match source.below(8) {
        0 => fuzz_inspect(source),
        1 => fuzz_fence(source),
        _ => fuzz_request(source),
    }
}

/// Starts an arbitrary lock request, and checks its command and its result.
fn fuzz_request(mut source: Source<'_>) {
    let layout = source.pick(&[Layout::Standalone, Layout::Cluster]);
    let nonce = Nonce::from_bytes(source.nonce_bytes());
    let ttl = source.duration();
    let kind = source.pick(&[
        RequestKind::Acquire { nonce, term: ttl, block: false },
        RequestKind::Acquire { nonce, term: ttl, block: true },
        RequestKind::Renew { nonce, term: ttl },
        RequestKind::Release { nonce },
        RequestKind::Watch { nonce },
        RequestKind::Unwatch { nonce },
        RequestKind::Enqueue { nonce, term: ttl },
        RequestKind::Claim { nonce, term: ttl },
        RequestKind::Disconnect { nonce },
    ]);
    let lock = source.text();

    let (mut conversation, step) = start(layout, lock, kind);
    match step {
        Step::Done(result) => check_unsent(kind, lock, result),
        Step::Send(command) => {
            check_command(layout, lock, kind, &command);
            let (answer, result) = run(&mut conversation, &command, source.rest());
            match result {
                Ok(reply) => check_reply(kind, answer, reply),
                Err(error) => check_failure(answer, error),
            }
        }
    }
}

/// Only an `Unwatch` or a permanent refusal may finish without a command.
fn check_unsent(kind: RequestKind, lock: &[u8], result: Result<Reply, DialectError>) {
    let permanent = Failure::Refused { permanent: true, retry_after: None };
    let reserved = is_reserved(lock);
    match result {
        Ok(reply) => {
            assert!(reply == Reply::Released && matches!(kind, RequestKind::Unwatch { .. }))
        }
        Err(error) => {
            assert_eq!(error.failure(), permanent, "an unsent request must be refused permanently");
            assert_eq!(error == DialectError::ReservedName, reserved);
        }
    }
}

/// Checks the command's arguments: the lock's name and the nonce are passed unchanged, the TTL is
/// not rounded up, and in a cluster both keys share a slot.
fn check_command(layout: Layout, lock: &[u8], kind: RequestKind, command: &Command<'_>) {
    assert!(!is_reserved(lock), "a reserved name was used");
    let args: Vec<&[u8]> = command.args().collect();
    let nonce = kind.nonce().to_string();
    // The arguments are `EVALSHA`, the script's hash, the number of keys, and then the keys.
    assert!(args[0] == b"EVALSHA" && args[3] == lock && args.contains(&nonce.as_bytes()));
    // Only a release may free the lock, because any request can arrive late (S47).
    let releases = args[1] == Script::RELEASE.sha1.as_bytes();
    assert!(may_free(kind) || !releases, "S47: {kind:?} sends a release");

    // The last argument is the TTL in milliseconds.
    if let RequestKind::Acquire { term: ttl, .. } | RequestKind::Renew { term: ttl, .. } = kind {
        let millis: u128 =
            std::str::from_utf8(args[args.len() - 1]).expect("digits").parse().expect("a number");
        assert!(millis > 0 && millis <= ttl.as_millis(), "{millis} ms of {ttl:?}");
    }
    if let (RequestKind::Acquire { .. }, Layout::Cluster) = (kind, layout) {
        // The second key is the token counter.
        assert_eq!(slot(args[4]), slot(lock), "the counter is on another node");
    }
}

/// Feeds responses to the conversation until it ends. Returns the last response and the result.
///
/// The only follow-up command allowed is one `EVAL` of the same script after `NOSCRIPT`.
fn run<'v, A: tenure_dialects::redis::Ask>(
    conversation: &mut Conversation<'_, A>,
    command: &Command<'_>,
    mut stream: &'v [u8],
) -> (Answer<'v>, Result<A::Reply, DialectError>) {
    let mut sent_source = false;
    let mut last = command.args().map(<[u8]>::to_vec).collect::<Vec<_>>();
    loop {
        let answer = next_answer(&mut stream);
        match conversation.next(answer) {
            Step::Done(result) => return (answer, result),
            Step::Send(command) => {
                let args: Vec<_> = command.args().map(<[u8]>::to_vec).collect();
                assert!(!sent_source, "the script's source was sent twice");
                assert!(matches!(answer, Answer::Error(line) if line.starts_with(b"NOSCRIPT")));
                let script = Script::ALL.iter().find(|script| script.sha1.as_bytes() == last[1]);
                assert_eq!(args[0], b"EVAL");
                assert_eq!(script.map(|script| script.source.as_bytes()), Some(&args[1][..]));
                assert_eq!(args[2..], last[2..], "the retry has different arguments");
                sent_source = true;
                last = args;
            }
        }
    }
}

/// Reads the next response as RESP. If that fails, reads one line: an error if it starts with `!`,
/// and text otherwise.
fn next_answer<'v>(stream: &mut &'v [u8]) -> Answer<'v> {
    match resp::decode(stream) {
        Ok(Some((value, used))) => {
            *stream = &stream[used..];
            Answer::from(value)
        }
        Ok(None) | Err(_) => {
            let (line, rest) = match stream.iter().position(|&byte| byte == b'\n') {
                Some(end) => (&stream[..end], &stream[end + 1..]),
                None => (*stream, &stream[..0]),
            };
            *stream = rest;
            match line.split_first() {
                Some((b'!', line)) => Answer::Error(line),
                _ => Answer::Text(line),
            }
        }
    }
}

/// Checks that `reply` matches both the request and the server's response.
fn check_reply(kind: RequestKind, answer: Answer<'_>, reply: Reply) {
    let text = match answer {
        Answer::Text(text) => String::from_utf8(text.to_vec()).expect("only digits and words"),
        other => panic!("{other:?} became {reply:?}"),
    };
    match (kind, reply) {
        (
            RequestKind::Acquire { nonce: requested, term: ttl, .. },
            Reply::Granted { nonce, token, promise: Promise::Term(granted) },
        ) => {
            assert_eq!(nonce, requested, "S6: a grant for another nonce");
            assert!(granted <= ttl, "D1: the TTL is longer than requested");
            assert!(
                text.trim_start_matches("granted ").trim_start_matches('0') == token.to_string()
            );
        }
        (RequestKind::Acquire { .. }, Reply::Busy { .. }) => assert!(text.starts_with("busy ")),
        (RequestKind::Renew { term: ttl, .. }, Reply::Renewed { term: granted }) => {
            assert!(text == "renewed" && granted <= ttl);
        }
        (RequestKind::Renew { .. } | RequestKind::Release { .. }, Reply::Gone) => {
            assert_eq!(text, "gone");
        }
        (RequestKind::Release { .. }, Reply::Released) => assert_eq!(text, "released"),
        _ => panic!("{text} became {reply:?} of {kind:?}"),
    }
}

/// Checks S10: only the codes in [`REFUSALS`] may count as refusals. Any other failure is
/// `Unknown`, because the command may have taken effect.
fn check_failure(answer: Answer<'_>, error: DialectError) {
    let failure = error.failure();
    let Answer::Error(line) = answer else {
        assert_eq!((error, failure), (DialectError::Garbled, Failure::Unknown));
        return;
    };
    let code = line.split(|&byte| byte == b' ').next().unwrap_or_default();
    match failure {
        Failure::Refused { .. } => {
            let known = REFUSALS.iter().any(|known| known.as_bytes() == code);
            assert!(known, "{} was classified as a refusal", line.escape_ascii());
        }
        Failure::Unknown => {}
        other => panic!("{other:?} for a command that was sent"),
    }
}

/// The error codes that the dialect may take to mean that the command had no effect.
const REFUSALS: [&str; 23] = [
    "NOSCRIPT",
    "READONLY",
    "MOVED",
    "ASK",
    "TRYAGAIN",
    "CLUSTERDOWN",
    "MASTERDOWN",
    "LOADING",
    "MISCONF",
    "NOREPLICAS",
    "OOM",
    "BUSY",
    "NOAUTH",
    "WRONGPASS",
    "NOPERM",
    "DENIED",
    "WRONGTYPE",
    "CROSSSLOT",
    "NOPROTO",
    "TENURECOUNTER",
    "TENUREFENCE",
    "TENURENODE",
    "ERR",
];

fn fuzz_inspect(mut source: Source<'_>) {
    let lock = source.text();
    let (mut conversation, Step::Send(command)) = inspect(lock) else { panic!("nothing to send") };
    match run(&mut conversation, &command, source.rest()) {
        (Answer::Text(text), Ok(Observation::Free)) => assert_eq!(text, b"free"),
        (Answer::Text(text), Ok(_)) => assert!(text.starts_with(b"held ")),
        (answer, Ok(observation)) => panic!("{answer:?} became {observation:?}"),
        (answer, Err(error)) => check_failure(answer, error),
    }
}

fn fuzz_fence(mut source: Source<'_>) {
    let token = source.token();
    let key = source.text();
    let value = source.text();
    let (accepted, (mut conversation, step)) = if source.one_in(2) {
        ("installed", fence::install(key, token))
    } else {
        ("written", fence::write(key, token, key, value))
    };
    let Step::Send(command) = step else { panic!("nothing to send") };
    match run(&mut conversation, &command, source.rest()) {
        (Answer::Text(text), Ok(Ok(()))) => assert_eq!(text, accepted.as_bytes()),
        (Answer::Text(text), Ok(Err(stale))) => {
            assert!(text.starts_with(b"stale ") && stale.highest > stale.offered);
            assert_eq!(stale.offered, token, "T2: the error names another token");
        }
        (answer, Ok(verdict)) => panic!("{answer:?} became {verdict:?}"),
        (answer, Err(error)) => check_failure(answer, error),
    }
}
