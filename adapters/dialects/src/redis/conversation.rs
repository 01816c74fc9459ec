use core::time::Duration;

use tenure_core::{Promise, Reply, RequestKind, Token};

use super::resp::Value;
pub(super) use super::resp::number;
use super::{Arg, Command, DialectError, ErrorReply, Layout, Script, is_reserved};

/// Starts a state machine's `request` for `lock`.
///
/// `Watch` is [`Unsupported`](DialectError::Unsupported), which leaves the waiter polling, and `Unwatch`
/// is `Done` immediately. For wake-ups, answer `Watch` yourself once you have subscribed to the lock's
/// [channel](super::Namespace::channel_of), and read its messages with [`woken`](super::woken).
#[must_use]
pub fn start(
    layout: Layout,
    lock: &[u8],
    request: RequestKind,
) -> (Conversation<'_, RequestKind>, Step<'_, Reply>) {
    start_command(command(layout, lock, request), request, Reply::Released)
}

/// Starts the conversation for the [`command`] of `request`. If that needs none, its reply is
/// `unsent`.
pub(super) fn start_command<A: Ask>(
    command: Result<Option<Command<'_>>, DialectError>,
    request: A,
    unsent: A::Reply,
) -> (Conversation<'_, A>, Step<'_, A::Reply>) {
    match command {
        Ok(Some(command)) => Conversation::run(command, request),
        Ok(None) => Conversation::finished(Ok(unsent), request),
        Err(error) => Conversation::finished(Err(error), request),
    }
}

/// Starts reading the state of `lock`, without changing it.
#[must_use]
pub fn inspect(lock: &[u8]) -> (Conversation<'_, Inspect>, Step<'_, Observation>) {
    Conversation::run(Command::run(Script::INSPECT, [Arg::borrowed(lock)], []), Inspect)
}

/// The caller's next action in a [`Conversation`].
#[derive(Debug)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every step")]
#[expect(clippy::large_enum_variant, reason = "there is no allocator to box a command with")]
pub enum Step<'a, R> {
    /// Send this command, and pass the reply to [`Conversation::next`].
    Send(Command<'a>),
    /// The request has finished. A [`DialectError`] tells whether the server may have executed it.
    Done(Result<R, DialectError>),
}

/// A request in progress. It runs a script with `EVALSHA`, and falls back to `EVAL` if the server
/// has not cached the script.
#[derive(Clone, Debug)]
pub struct Conversation<'a, A> {
    /// The `EVAL` command to send if the server has not cached the script.
    fallback: Option<Command<'a>>,
    ask: A,
}

impl<'a, A: Ask> Conversation<'a, A> {
    /// Processes the server's reply to the last command, and returns the next step.
    #[must_use]
    pub fn next(&mut self, answer: Answer<'_>) -> Step<'a, A::Reply> {
        let Answer::Error(line) = answer else {
            return Step::Done(self.ask.read(answer).ok_or(DialectError::Garbled));
        };
        let error = ErrorReply::read(line);
        match self.fallback.take() {
            Some(command) if error.is_no_script() => Step::Send(command),
            Some(_) | None => Step::Done(Err(DialectError::Answered(error))),
        }
    }

    pub(super) fn run(command: Command<'a>, ask: A) -> (Self, Step<'a, A::Reply>) {
        (Self { fallback: command.with_script(), ask }, Step::Send(command))
    }

    /// Returns a conversation that ends with `outcome` and sends nothing.
    pub(super) const fn finished(
        outcome: Result<A::Reply, DialectError>,
        ask: A,
    ) -> (Self, Step<'a, A::Reply>) {
        (Self { fallback: None, ask }, Step::Done(outcome))
    }
}

/// A server reply, in the form that a [`Conversation`] reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Answer<'v> {
    /// A string.
    Text(&'v [u8]),
    /// An error, without the leading `-`.
    Error(&'v [u8]),
    /// Any other reply.
    Other,
}

impl<'v> From<Value<'v>> for Answer<'v> {
    fn from(value: Value<'v>) -> Self {
        match value {
            Value::Text(text) => Self::Text(text),
            Value::Error(line) => Self::Error(line),
            Value::Push(_)
            | Value::Array(_)
            | Value::Map(_)
            | Value::Integer(_)
            | Value::Number(_)
            | Value::Boolean(_)
            | Value::Null => Self::Other,
        }
    }
}

/// A kind of request, with the parser for its reply.
pub trait Ask {
    /// The parsed reply.
    type Reply;

    /// Parses a reply that is not an error. Returns `None` if the script never returns such a
    /// reply.
    fn read(&self, answer: Answer<'_>) -> Option<Self::Reply>;
}

impl Ask for RequestKind {
    type Reply = Reply;

    fn read(&self, answer: Answer<'_>) -> Option<Reply> {
        let Answer::Text(text) = answer else { return None };
        let (verdict, first, second) = raw_fields(text);
        let verdict =
            one_of(verdict, &["granted", "busy", "queued", "wait", "renewed", "released", "gone"]);
        match (self, (verdict, first, second)) {
            // A retry gets the same reply, and its TTL counts from the first request (D2).
            (
                &Self::Acquire { nonce, term, .. } | &Self::Enqueue { nonce, term },
                ("granted", Some(token), None),
            ) => {
                let promise = Promise::Term(whole_millis(term));
                Some(Reply::Granted { nonce, token: number(token).and_then(Token::new)?, promise })
            }
            (Self::Acquire { .. }, ("busy", Some(left), Some(holder))) => {
                Some(Reply::Busy { retry_after: time_left(left)?, holder: token(holder)? })
            }
            (&Self::Enqueue { nonce, term }, ("queued", Some(delay), None)) => {
                let retry_after = Some(Duration::from_millis(number(delay)?));
                Some(Reply::Enqueued { nonce, term: whole_millis(term), retry_after })
            }
            // The grant has a full TTL from now, which outlasts the waiter's place.
            (&Self::Claim { nonce, .. }, ("granted", Some(token), None)) => {
                let token = number(token).and_then(Token::new)?;
                Some(Reply::Granted { nonce, token, promise: Promise::Place })
            }
            (Self::Claim { .. }, ("wait", Some(delay), None)) => {
                Some(Reply::NotYet { retry_after: Some(Duration::from_millis(number(delay)?)) })
            }
            (&Self::Renew { term, .. }, ("renewed", None, None)) => {
                Some(Reply::Renewed { term: whole_millis(term) })
            }
            (Self::Release { .. }, ("released", None, None)) => Some(Reply::Released),
            (
                Self::Claim { .. } | Self::Renew { .. } | Self::Release { .. },
                ("gone", None, None),
            ) => Some(Reply::Gone),
            _ => None,
        }
    }
}

/// The request that [`inspect`] starts.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Inspect;

/// The state of a lock, as [`inspect`] reads it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Observation {
    /// The lock is free.
    Free,
    /// The lock is held.
    #[non_exhaustive]
    Held {
        /// The holder's token, or `None` if the key has none, as with a client other than Tenure.
        token: Option<Token>,
        /// The remaining TTL, or `None` if the key does not expire.
        remaining: Option<Duration>,
    },
}

impl Ask for Inspect {
    type Reply = Observation;

    fn read(&self, answer: Answer<'_>) -> Option<Observation> {
        let Answer::Text(text) = answer else { return None };
        match fields(text) {
            ("free", None, None) => Some(Observation::Free),
            ("held", Some(left), Some(holder)) => {
                Some(Observation::Held { token: token(holder)?, remaining: time_left(left)? })
            }
            _ => None,
        }
    }
}

/// Returns the command for `request`, or `None` if it needs none.
pub fn command(
    layout: Layout,
    lock: &[u8],
    request: RequestKind,
) -> Result<Option<Command<'_>>, DialectError> {
    let key = lock_key(lock)?;
    Ok(Some(match request {
        RequestKind::Acquire { nonce, term, .. } => Command::run(
            Script::ACQUIRE,
            [key, layout.counter(lock)],
            [nonce.into(), time_to_live(term)?],
        ),
        RequestKind::Renew { nonce, term } => {
            Command::run(Script::RENEW, [key], [nonce.into(), time_to_live(term)?])
        }
        RequestKind::Release { nonce } => Command::run(Script::RELEASE, [key], [nonce.into()]),
        RequestKind::Unwatch { .. } => return Ok(None),
        RequestKind::Watch { .. }
        | RequestKind::Enqueue { .. }
        | RequestKind::Claim { .. }
        | RequestKind::Disconnect { .. }
        | _ => return Err(DialectError::Unsupported),
    }))
}

pub(super) fn lock_key(lock: &[u8]) -> Result<Arg<'_>, DialectError> {
    if is_reserved(lock) {
        return Err(DialectError::ReservedName);
    }
    Ok(Arg::borrowed(lock))
}

/// Returns `term` in milliseconds. It rejects 0, with which `PEXPIRE` would delete the key.
pub(super) fn time_to_live(term: Duration) -> Result<Arg<'static>, DialectError> {
    match u64::try_from(term.as_millis()) {
        Ok(0) | Err(_) => Err(DialectError::TermTooShort),
        Ok(millis) => Ok(Arg::number(millis)),
    }
}

/// Rounds `term` down to the whole milliseconds that the server was asked for.
pub(super) fn whole_millis(term: Duration) -> Duration {
    Duration::from_millis(u64::try_from(term.as_millis()).unwrap_or(u64::MAX))
}

/// Splits a script's reply into at most three words at single spaces. Any excess stays in the last
/// word, which then fails to parse.
pub(super) fn fields(text: &[u8]) -> (&str, Option<&[u8]>, Option<&[u8]>) {
    let (verdict, first, second) = raw_fields(text);
    (keyword(Some(verdict)), first, second)
}

pub(super) fn raw_fields(text: &[u8]) -> (&[u8], Option<&[u8]>, Option<&[u8]>) {
    let mut words = text.splitn(3, |&byte| byte == b' ');
    (words.next().unwrap_or_default(), words.next(), words.next())
}

/// Like [`keyword`] for one of the `known` words. Firmware then links no UTF-8 validation.
fn one_of(word: &[u8], known: &[&'static str]) -> &'static str {
    known.iter().copied().find(|it| it.as_bytes() == word).unwrap_or_default()
}

/// Returns a word of a reply as a string, which takes less code to match than bytes do.
pub(super) fn keyword(word: Option<&[u8]>) -> &str {
    word.and_then(|word| core::str::from_utf8(word).ok()).unwrap_or_default()
}

/// Parses a holder's token, which is `-` if it has none.
pub(super) fn token(word: &[u8]) -> Option<Option<Token>> {
    match word {
        b"-" => Some(None),
        // A number that is out of range was written by another kind of client.
        digits => number(digits).map(Token::new),
    }
}

/// Parses the result of `PTTL`, which is -1 for a key that does not expire.
pub(super) fn time_left(word: &[u8]) -> Option<Option<Duration>> {
    match word {
        b"-1" => Some(None),
        digits => number(digits).map(|millis| Some(Duration::from_millis(millis))),
    }
}

#[cfg(test)]
mod tests {
    use alloc::{string::String, vec::Vec};
    use core::time::Duration;

    use tenure_core::{Failure, Nonce};

    use super::*;

    const NONCE: Nonce = Nonce::from_bytes([0xab; 16]);
    const TTL: Duration = Duration::from_micros(30_000_999);
    const ACQUIRE: RequestKind = RequestKind::Acquire { nonce: NONCE, term: TTL, block: false };
    const RENEW: RequestKind = RequestKind::Renew { nonce: NONCE, term: TTL };
    const RELEASE: RequestKind = RequestKind::Release { nonce: NONCE };

    fn sent<R>(step: Step<'_, R>) -> Vec<String> {
        let Step::Send(command) = step else { panic!("nothing to send") };
        command.args().map(|arg| String::from_utf8(arg.to_vec()).unwrap()).collect()
    }

    fn done<R>(step: Step<'_, R>) -> Result<R, DialectError> {
        let Step::Done(result) = step else { panic!("not done") };
        result
    }

    fn answered(request: RequestKind, text: &str) -> Result<Reply, DialectError> {
        let (mut conversation, _) = start(Layout::Standalone, b"nightly", request);
        done(conversation.next(Answer::Text(text.as_bytes())))
    }

    #[test]
    fn a_request_is_one_script() {
        let nonce = "abababababababababababababababab";
        let lock = "nightly";
        for (request, script, rest) in [
            (ACQUIRE, Script::ACQUIRE, &["2", lock, "__tenure:1:token", nonce, "30000"][..]),
            (RENEW, Script::RENEW, &["1", lock, nonce, "30000"]),
            (RELEASE, Script::RELEASE, &["1", lock, nonce]),
        ] {
            let (mut conversation, step) = start(Layout::Standalone, lock.as_bytes(), request);
            let sent_first = sent(step);
            assert_eq!(sent_first[..2], ["EVALSHA", script.sha1]);
            assert_eq!(sent_first[2..], *rest);
            let sent_then = sent(conversation.next(Answer::Error(b"NOSCRIPT No matching script.")));
            assert_eq!(sent_then[..2], ["EVAL", script.source]);
            assert_eq!(sent_then[2..], *rest);
            // A second `NOSCRIPT`, after the script was sent, ends the request.
            let end = done(conversation.next(Answer::Error(b"NOSCRIPT No matching script.")));
            let failure = Failure::Refused { permanent: false, retry_after: None };
            assert_eq!(end.unwrap_err().failure(), failure);
        }
    }

    #[test]
    fn in_a_cluster_the_counter_is_in_the_slot_of_the_lock() {
        let (_, step) = start(Layout::Cluster, b"a{b}c", ACQUIRE);
        let counter = &sent(step)[4];
        assert_eq!(crate::redis::slot(counter.as_bytes()), crate::redis::slot(b"b"));
    }

    #[test]
    fn answers_are_read() {
        let millis = Duration::from_millis;
        let token = |number| Token::new(number).unwrap();
        let promise = Promise::Term(millis(30_000));
        let busy = |retry_after, holder| Ok(Reply::Busy { retry_after, holder });
        for (request, text, reply) in [
            (ACQUIRE, "granted 7", Ok(Reply::Granted { nonce: NONCE, token: token(7), promise })),
            (
                ACQUIRE,
                "granted 9223372036854775807",
                Ok(Reply::Granted { nonce: NONCE, token: Token::MAX, promise }),
            ),
            (ACQUIRE, "busy 1500 6", busy(Some(millis(1500)), Some(token(6)))),
            (ACQUIRE, "busy 0 -", busy(Some(millis(0)), None)),
            (ACQUIRE, "busy -1 -", busy(None, None)),
            (ACQUIRE, "busy -1 9223372036854775808", busy(None, None)),
            (RENEW, "renewed", Ok(Reply::Renewed { term: millis(30_000) })),
            (RENEW, "gone", Ok(Reply::Gone)),
            (RELEASE, "released", Ok(Reply::Released)),
            (RELEASE, "gone", Ok(Reply::Gone)),
        ] {
            assert_eq!(answered(request, text), reply, "{text}");
        }
    }

    #[test]
    fn malformed_reply_has_an_unknown_outcome() {
        for (request, text) in [
            (ACQUIRE, ""),
            (ACQUIRE, "granted"),
            (ACQUIRE, "granted 0"),
            (ACQUIRE, "granted -1"),
            (ACQUIRE, "granted +7"),
            (ACQUIRE, "granted 7 "),
            (ACQUIRE, "granted 7 8"),
            (ACQUIRE, "granted  7"),
            (ACQUIRE, "granted 9223372036854775808"),
            (ACQUIRE, "granted 18446744073709551617"),
            (ACQUIRE, "busy 1 2 3"),
            (ACQUIRE, "busy 1"),
            (ACQUIRE, "busy x -"),
            (ACQUIRE, "gone"),
            (ACQUIRE, "renewed"),
            (RENEW, "released"),
            (RENEW, "granted 7"),
            (RELEASE, "renewed"),
            (RELEASE, "released 1"),
        ] {
            assert_eq!(answered(request, text), Err(DialectError::Garbled), "{text}");
        }
        assert_eq!(DialectError::Garbled.failure(), Failure::Unknown);
        let (mut conversation, _) = start(Layout::Standalone, b"nightly", ACQUIRE);
        assert_eq!(done(conversation.next(Answer::Other)), Err(DialectError::Garbled));
    }

    #[test]
    fn invalid_request_is_not_sent() {
        let refused = |lock, request| done(start(Layout::Standalone, lock, request).1);
        let zero = RequestKind::Renew { nonce: NONCE, term: Duration::from_micros(999) };
        assert_eq!(refused(b"nightly", zero), Err(DialectError::TermTooShort));
        assert_eq!(refused(b"__tenure:1:token", RELEASE), Err(DialectError::ReservedName));
        assert_eq!(refused(b"__tenure:", ACQUIRE), Err(DialectError::ReservedName));
        let claim = RequestKind::Claim { nonce: NONCE, term: TTL };
        assert_eq!(refused(b"nightly", claim), Err(DialectError::Unsupported));
    }

    #[test]
    fn a_watch_is_left_to_the_host() {
        let watch = RequestKind::Watch { nonce: NONCE };
        let (_, step) = start(Layout::Standalone, b"nightly", watch);
        assert_eq!(done(step), Err(DialectError::Unsupported));
        let unwatch = RequestKind::Unwatch { nonce: NONCE };
        assert!(done(start(Layout::Standalone, b"nightly", unwatch).1).is_ok());
    }

    #[test]
    fn inspection_is_parsed() {
        let seen = |text: &str| {
            let (mut conversation, step) = inspect(b"nightly");
            assert_eq!(sent(step), ["EVALSHA", Script::INSPECT.sha1, "1", "nightly"]);
            done(conversation.next(Answer::Text(text.as_bytes())))
        };
        let token = Token::new(34);
        let remaining = Some(Duration::from_millis(900));
        assert_eq!(seen("free"), Ok(Observation::Free));
        assert_eq!(seen("held 900 34"), Ok(Observation::Held { token, remaining }));
        assert_eq!(seen("held -1 -"), Ok(Observation::Held { token: None, remaining: None }));
        assert_eq!(seen("held"), Err(DialectError::Garbled));
    }
}
