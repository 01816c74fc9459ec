//! Fuzzes the record dialect of Cosmos DB and Azure Tables. It keeps a lock in one document, the
//! *record*, which is changed by compare-and-set.

use tenure_core::{Instant, Reply, Token};
use tenure_dialects::record::{
    Answer, DialectError, Exchange, Id, Operation, Service, Step, fence, leader::Value, start,
};

use crate::script::{LOCK, NONCE, Script, check_reply, may_free};

/// Feeds arbitrary responses to a fence operation or a lock request.
pub(crate) fn target(bytes: &[u8]) {
    let script = &mut Script::new(bytes);
    let service = [Service::Cosmos, Service::AzureTable][usize::from(script.choose(2))];
    let is_fence_operation = script.choose(2) == 1;
    if is_fence_operation {
        let (mut fence_check, step) = fence::install(Token::new(34).expect("not 0"));
        let _ = run(script, service, step, |answer| fence_check.next(answer));
        return;
    }

    // Run a lock request, and remember the last record that it read.
    let request = script.request();
    let (mut conversation, step) = start(request, None, Instant::ZERO);
    let mut last_read = None;
    let result = run(script, service, step, |answer| {
        match answer {
            Answer::Found(record, ..) => last_read = Some(record),
            Answer::Missing => last_read = None,
            _ => {}
        }
        let step = conversation.next(answer, Instant::ZERO);
        // Only a release may free the lock, because any request can arrive late (S47).
        if let Step::Send(Operation::Create(record) | Operation::Replace(record, _)) = step {
            assert!(may_free(request) || record.holder.is_some(), "S47: {request:?} frees it");
        }
        step
    });

    // A new grant's token must exceed the one in the record that it replaced.
    let Ok(reply) = result else { return };
    check_reply(request, reply);
    if let (Reply::Granted { token, .. }, Some(record)) = (reply, last_read) {
        let was_ours = record.holder.is_some_and(|holder| holder.nonce == NONCE);
        assert!(was_ours || Some(token) > record.token, "token {token} after {record:?}");
    }
}

/// Answers each operation of a conversation with the script's next response.
fn run<R>(
    script: &mut Script<'_>,
    service: Service,
    mut step: Step<R>,
    mut next: impl FnMut(Answer) -> Step<R>,
) -> Result<R, DialectError> {
    loop {
        let operation = match step {
            Step::Send(operation) => operation,
            Step::Done(result) => return result,
        };
        let exchange = Exchange { service, id: Id::of_lock(LOCK), operation, value: None };
        check_request(&exchange);
        let (status, headers, body) = script.http_response();
        let _ = Value::read(body.as_bytes(), &mut vec![0; body.len()]);
        let answer = exchange.read(status, &headers, body.as_bytes());
        if let Answer::Found(..) | Answer::Written(_) = answer {
            assert!((200..300).contains(&status), "status {status} means success");
        }
        step = next(answer);
    }
}

/// Checks that a written record is valid JSON and round-trips, and that its version cannot inject a
/// header.
fn check_request(exchange: &Exchange<'_>) {
    let (Operation::Create(record) | Operation::Replace(record, _)) = exchange.operation else {
        return;
    };
    let headers = exchange.headers().to_string();
    assert!(headers.split_once("if-match: ").is_none_or(|(_, rest)| !rest.contains(['\r', '\n'])));
    let body = exchange.body().to_string();
    serde_json::from_str::<serde_json::Value>(&body).expect("the request is valid JSON");
    let read = Exchange { operation: Operation::Read, ..*exchange };
    let answer = read.read(200, "etag: 1", body.as_bytes());
    assert!(matches!(answer, Answer::Found(found, ..) if found == record), "{body}");
}
