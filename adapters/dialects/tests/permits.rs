//! The requests of a permit, and the replies that the Redis and PostgreSQL dialects accept.
#![allow(clippy::panic, clippy::unwrap_in_result, clippy::unwrap_used, reason = "a test may panic")]

use core::time::Duration;

use proptest::prelude::*;
use tenure_core::{Nonce, PermitLease, PermitReply, PermitRequest, Reply, RequestKind};
use tenure_dialects::{
    postgres,
    redis::{self, Answer, DialectError, Namespace, permit::Conversation},
    sql::{self, Cell, Conversation as _},
};

const NONCE: Nonce = Nonce::from_bytes([0xab; 16]);
const TTL: Duration = Duration::from_secs(30);

/// Returns an acquire on a semaphore with `limit` slots, which tries the slot `first` first.
fn acquire(limit: u32, first: u32) -> PermitRequest {
    let request = RequestKind::Acquire { nonce: NONCE, term: TTL, block: false };
    PermitLease::new(limit, first, false).request(request)
}

fn args(conversation: &Conversation<'_>) -> Vec<String> {
    let mut buffer = vec![0; conversation.buffer_len()];
    let mut args = Vec::new();
    let mut add = |arg: &[u8]| args.push(String::from_utf8_lossy(arg).into_owned());
    conversation.command(&mut buffer, &mut add).unwrap();
    args
}

/// Parses `text` as Redis's reply to an acquire that tries the slots 2, 0 and 1, in that order.
fn on_redis(text: &[u8]) -> Result<PermitReply, DialectError> {
    let mut conversation = Conversation::new(Namespace::default(), b"a", acquire(3, 2)).unwrap();
    conversation.next(Answer::Text(text)).unwrap()
}

/// Parses a row as PostgreSQL's reply to an acquire of one of three slots, which has been repeated
/// `repeats` times. `Ok(None)` means that it must be repeated again.
///
/// The cells are the outcome (1 for a grant, 2 for a lost race), the token of the shared hold, the
/// slot's number, the slot's token and the time left.
fn on_postgres(cells: [i64; 5], repeats: u32) -> Result<Option<PermitReply>, sql::DialectError> {
    let (mut permit, _) = postgres::permit::start(b"a", acquire(3, 2), TTL, repeats);
    let sql::Step::Done(result) = permit.next(sql::Answer::Row(&cells.map(Cell::Integer))) else {
        panic!("not done")
    };
    result
}

#[test]
fn redis_is_sent_every_key_and_the_script_only_once() {
    let mut conversation = Conversation::new(Namespace::default(), b"a", acquire(2, 1)).unwrap();
    let sent = args(&conversation);

    // The command has seven keys, and then the verb, two nonces and the TTL in ms.
    assert_eq!(sent[..5], ["EVALSHA", redis::Script::PERMIT.sha1, "7", "a", "__tenure:1:token"]);
    assert_eq!(sent[6..11], ["a~turnstile", "a~queue~2", "a~slot~1", "a~slot~0", "acquire"]);
    assert_eq!(sent[11..], ["ab".repeat(16), "54".repeat(16), "30000".into(), "yield".into()]);

    // If the server lacks the script, its source is sent once.
    let missing = Answer::Error(b"NOSCRIPT No matching script.");
    assert_eq!(conversation.next(missing), None);
    assert_eq!(args(&conversation)[..2], ["EVAL", redis::Script::PERMIT.source]);
    assert!(matches!(conversation.next(missing), Some(Err(DialectError::Answered(_)))));
}

#[test]
fn a_grant_on_redis_names_its_slot_by_position() {
    // The shared hold has the token 7. The slot at position 1, which is slot 0, has the token 8.
    let slot = on_redis(b"granted 7 1:8").unwrap().slot.unwrap();
    assert_eq!((slot.number, slot.token.get()), (0, 8));

    for text in ["granted 7", "granted 7 3:8", "granted 7 1:0", "granted 7 1:", "busy 1 - 1:8", ":"]
    {
        assert_eq!(on_redis(text.as_bytes()), Err(DialectError::Garbled), "{text}");
    }
}

#[test]
fn postgres_repeats_a_collision_once_for_each_slot() {
    // A lost race is repeated up to three times, and then counts as busy.
    assert_eq!(on_postgres([2, 7, 0, 0, 5], 2), Ok(None));
    let last = on_postgres([2, 7, 0, 0, 5], 3).unwrap().unwrap();
    assert!(matches!(last, PermitReply { reply: Reply::Busy { .. }, slot: None }));

    // These rows have an unknown outcome, no shared token, a negative slot and no slot token.
    for cells in [[3, 7, 0, 8, 5], [1, 0, 0, 8, 5], [1, 7, -1, 8, 5], [1, 7, 0, 0, 5]] {
        assert_eq!(on_postgres(cells, 0), Err(sql::DialectError::Garbled), "{cells:?}");
    }
}

proptest! {
    #[test]
    fn the_keys_under_a_prefix_are_those_of_single_locks(name in "[a-z{}]{1,40}", prefix in "[a-z:]{1,40}") {
        let namespace = Namespace::new(prefix.as_bytes()).unwrap();
        let sent = args(&Conversation::new(namespace, name.as_bytes(), acquire(128, 127)).unwrap());
        // Each index is the position of that lock's key among the command's arguments.
        for (index, suffix) in [(3, ""), (6, "~turnstile"), (7, "~queue~128"), (8, "~slot~127")] {
            let lock = name.clone() + suffix;
            let key = namespace.key_of(lock.as_bytes()).map(|part| part.as_bytes().to_vec()).concat();
            prop_assert_eq!(sent[index].as_bytes(), key);
        }
    }

    #[test]
    fn only_a_whole_grant_has_a_slot(text in "(granted|busy|gone)[ :0-9-]{0,9}") {
        if let Ok(PermitReply { reply, slot }) = on_redis(text.as_bytes()) {
            prop_assert_eq!(matches!(reply, Reply::Granted { .. }), slot.is_some_and(|it| it.number < 3));
        }
    }
}
