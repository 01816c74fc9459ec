//! Fuzzes the etcd dialect, with arbitrary responses of etcd's JSON gateway to every operation.

use serde_json::Value;
use tenure_core::{Leader, Token};
use tenure_dialects::etcd::{
    Answer, DialectError, LeaseId, Operation, Property, Relation, ReusableLease, Step, Txn, TxnOp,
    fence, gateway, inspect, leader,
    settings::{Query, Settings},
    start,
};

use crate::script::{LOCK, NONCE, Script, TTL, check_reply, may_free};

// The operations that a script chooses from. The last number selects the server's settings.
const LOCK_REQUEST: u8 = 0;
const INSPECT: u8 = 1;
const INSTALL_FENCE: u8 = 2;
const READ_LEADER: u8 = 3;
const PUBLISH_LEADER: u8 = 4;
const OPERATIONS: u8 = 6;

/// Runs the operation that the script chooses, with the script's responses.
pub(crate) fn target(bytes: &[u8]) {
    let script = &mut Script::new(bytes);
    let lease = LeaseId::of(NONCE);
    match script.choose(OPERATIONS) {
        LOCK_REQUEST => {
            let request = script.request();
            let reusable = match script.choose(2) {
                0 => ReusableLease::own(NONCE),
                _ => ReusableLease::on(lease, TTL),
            };
            let (mut conversation, step) =
                start(LOCK, request, reusable.keeping(script.choose(2) == 1));

            // Only a release may free the lock, because any request can arrive late (S47).
            let checked = |step| {
                if let Step::Send(operation) = &step {
                    assert!(may_free(request) || !can_free(operation), "S47: {operation:?}");
                }
                step
            };
            let next = |answer: Answer<'_>| checked(conversation.next(answer));
            if let Ok(reply) = run(script, checked(step), next) {
                check_reply(request, reply);
            }
        }
        INSPECT => {
            let (mut conversation, step) = inspect(LOCK);
            let _ = run(script, step, |answer| conversation.next(answer));
        }
        INSTALL_FENCE => {
            let (check, step) = fence::install(LOCK, Token::MIN);
            let _ = run(script, step, |answer| check.next(answer));
        }
        READ_LEADER => {
            let (mut conversation, step) = leader::look(LOCK, |_, value: &[u8]| value.len());
            let _ = run(script, step, |answer| conversation.next(answer));
        }
        PUBLISH_LEADER => {
            let leader = Leader { nonce: NONCE, token: Token::MIN, edition: 1 };
            let (mut proclaim, step) = leader::proclaim(LOCK, leader, lease, script.response());
            let _ = run(script, step, |answer| proclaim.next(answer));
        }
        _ => {
            let mut settings = Settings::default();
            for query in Query::ALL {
                settings.read(query, script.response());
            }
            assert!(settings.concerns().all(|issue| !issue.text().is_empty()));
        }
    }
}

/// Answers each operation of a conversation with the script's next response.
fn run<'a, R>(
    script: &mut Script<'_>,
    mut step: Step<'a, R>,
    mut next: impl FnMut(Answer<'_>) -> Step<'a, R>,
) -> Result<R, DialectError> {
    loop {
        let operation = match step {
            Step::Send(operation) => operation,
            Step::Done(result) => return result,
        };
        let request = gateway::body(&operation).to_string();
        assert!(serde_json::from_str::<Value>(&request).is_ok(), "invalid JSON: {request}");
        let response = script.response();
        step = gateway::read(&operation, response, |answer| {
            if let Operation::Range(_) = operation {
                check_finds_listed_key(response, answer);
            }
            next(answer)
        });
    }
}

/// Returns whether `operation` could end a grant, if it arrived late.
fn can_free(operation: &Operation<'_>) -> bool {
    let Operation::Txn(txn) = operation else {
        return matches!(operation, Operation::Revoke { .. });
    };
    let unguarded = |op: &TxnOp<'_>| match op {
        TxnOp::Delete { key } => !requires_another_key(txn, &key.parts().concat()),
        TxnOp::Put { .. } | TxnOp::Range(_) => false,
    };
    txn.success().any(unguarded) || txn.failure().any(|op| matches!(op, TxnOp::Delete { .. }))
}

/// Returns whether `txn` succeeds only while one particular entry other than `own` exists.
fn requires_another_key(txn: &Txn<'_>, own: &[u8]) -> bool {
    txn.compare.is_some_and(|compare| {
        compare.key.parts().concat() != own
            && compare.relation == Relation::Equal
            && matches!(compare.with, Property::CreateRevision(1..))
    })
}

/// Checks that a listed key does not read as "no key", which would mean that the lock is free.
fn check_finds_listed_key(response: &[u8], answer: Answer<'_>) {
    let Ok(value) = serde_json::from_slice::<Value>(response) else { return };
    // Skip responses that two correct JSON readers may interpret differently.
    let is_unambiguous = !response.contains(&b'\\')
        && String::from_utf8_lossy(response).matches("\"kvs\"").count() == 1
        && value.get("result").is_none();
    if is_unambiguous
        && let Some(keys) = value["kvs"].as_array()
        && let Answer::Txn { found, .. } = answer
    {
        assert_eq!(found[0].is_empty(), keys.is_empty(), "{value}");
    }
}
