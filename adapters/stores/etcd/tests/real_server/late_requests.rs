//! Checks that nothing sent during an acquire can free a later grant of the same nonce, however
//! late it arrives (S47).
//!
//! The tests act as a driver that uses etcd's JSON gateway, for a machine with the default
//! `Waiting::Poll`.

use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
};

use tenure_core::{Reply, RequestKind};
use tenure_dialects::etcd::{
    Answer, DialectError, Operation, ReusableLease, Step, TxnOp, gateway, start,
};
use tenure_servers::Server;

use crate::asking::*;

/// Sends one operation to the JSON gateway, and returns the body of the response.
fn post(server: &Server, operation: &Operation<'_>) -> String {
    let path = gateway::path(operation);
    let body = gateway::body(operation).to_string();
    let mut stream = TcpStream::connect(("127.0.0.1", server.port())).unwrap();
    write!(stream, "POST {path} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}

/// Runs a request. `intercept` sees each operation before it is sent, and may answer in etcd's
/// place.
fn drive(
    server: &Server,
    request: RequestKind,
    mut intercept: impl FnMut(Operation<'static>) -> Option<Answer<'static>>,
) -> Result<Reply, DialectError> {
    let (mut conversation, mut step) =
        start(b"nightly", request, ReusableLease::own(request.nonce()));
    loop {
        let operation = match step {
            Step::Send(operation) => operation,
            Step::Done(outcome) => return outcome,
        };
        step = match intercept(operation) {
            Some(answer) => conversation.next(answer),
            None => {
                let response = post(server, &operation);
                gateway::read(&operation, response.as_bytes(), |answer| conversation.next(answer))
            }
        };
    }
}

fn run(server: &Server, request: RequestKind) -> Reply {
    drive(server, request, |_| None).unwrap()
}

fn is_put(operation: &Operation<'_>) -> bool {
    let Operation::Txn(txn) = operation else { return false };
    txn.success().any(|op| matches!(op, TxnOp::Put { .. }))
}

/// Acquires the lock with the nonce of the `late` operations. Then sends those again, and checks
/// that the holder's key survives each.
fn assert_harmless(server: &Server, request: RequestKind, late: &[Operation<'_>]) {
    grant(Ok(run(server, request)));
    for operation in late {
        post(server, operation);
        // The key is named after the lease of attempt 1, in hexadecimal.
        assert_eq!(keys(server, "nightly"), ["nightly/101010101010101"], "after {operation:?}");
    }
}

#[test]
fn a_busy_acquire_leaves_no_key_and_cannot_free_its_retry() {
    let server = server();

    // A rival acquires the lock just before attempt 1 creates its key.
    let mut sent = Vec::new();
    let lost_race = drive(&server, acquire(1), |operation| {
        if is_put(&operation) {
            grant(Ok(run(&server, acquire(2))));
        }
        sent.push(operation);
        None
    });
    assert!(matches!(lost_race, Ok(Reply::Busy { .. })), "{lost_race:?}");
    assert_eq!(keys(&server, "nightly"), ["nightly/202020202020202"]);

    assert_eq!(run(&server, release(2)), Reply::Released);
    assert_harmless(&server, acquire(1), &sent);
}

#[test]
fn an_acquire_whose_predecessor_leaves_in_time_is_granted() {
    let server = server();

    // A rival acquires the lock just before attempt 1 creates its key, and releases it just after.
    let mut has_put = false;
    let outcome = drive(&server, acquire(1), |operation| {
        if has_put {
            run(&server, release(2));
        }
        if is_put(&operation) {
            grant(Ok(run(&server, acquire(2))));
            has_put = true;
        }
        None
    });
    grant(outcome.map_err(DialectError::failure));
    assert_eq!(keys(&server, "nightly"), ["nightly/101010101010101"]);
}

#[test]
fn a_refused_acquire_leaves_no_key_and_cannot_free_its_retry() {
    let server = server();
    const RESOURCE_EXHAUSTED: u32 = 8;
    let overloaded =
        Answer::Error { code: RESOURCE_EXHAUSTED, message: "etcdserver: too many requests" };
    for request in [acquire(1), enqueue(1)] {
        let mut sent = Vec::new();
        let refused = drive(&server, request, |operation| {
            sent.push(operation);
            is_put(&operation).then_some(overloaded)
        });
        assert_eq!(refused.map_err(DialectError::failure), Err(REFUSED_FOR_NOW));
        assert_eq!(keys(&server, "nightly"), [""; 0]);

        assert_harmless(&server, request, &sent);
        assert_eq!(run(&server, release(1)), Reply::Released);
    }
}
