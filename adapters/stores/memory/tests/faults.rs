//! Each way in which a request can fail, and what it leaves in the store.

use crate::support::*;
use futures_lite::future::block_on;
use tenure_core::{Assurance, Failure, Reply, RequestKind, Token, Waiting};
use tenure_memory::{Fault, Gate, Kind, MemoryStore};
use tenure_store::{Fences as _, StoreError, period_fence};

#[test]
fn unexecuted_request_leaves_no_state() {
    let refused = Failure::Refused { permanent: false, retry_after: Some(TTL) };
    for (fault, failure) in [
        (Fault::NotSent, Failure::NotSent),
        (Fault::LoseRequest, Failure::Unknown),
        (Fault::Refuse { permanent: false, retry_after: Some(TTL) }, refused),
    ] {
        let store = MemoryStore::new();
        let client = Client::new(&store, 1);
        store.fail_next(fault);
        assert_eq!(client.acquire().unwrap_err().failure(), failure);
        assert!(store.is_empty());
        assert_eq!(token(client.acquire()), 1);
    }
}

#[test]
fn retry_with_same_nonce_recovers_lost_response() {
    let store = MemoryStore::new();
    let [first, second] = [1, 2].map(|number| Client::new(&store, number));

    // The acquire takes effect although its response is lost, and the retry returns that grant.
    store.fail_next(Fault::LoseAnswer);
    assert_eq!(first.acquire().unwrap_err().failure(), Failure::Unknown);
    assert_busy(second.acquire());
    assert_eq!(token(first.acquire()), 1);

    // A release also takes effect although its response is lost.
    store.fail_next(Fault::LoseAnswer);
    assert_eq!(first.release().unwrap_err().failure(), Failure::Unknown);
    assert!(store.is_empty());
}

/// Each kind of granting request takes the lock, and stops before it assigns the token.
#[test]
fn partial_grant_excludes_others_until_released_or_retried() {
    type Request = fn(&Client) -> Result<Reply, StoreError>;
    let cases: [(Kind, Request); 3] = [
        (Kind::Acquire, Client::acquire),
        (Kind::Enqueue, Client::enqueue),
        (Kind::Claim, Client::claim),
    ];
    for (kind, request) in cases {
        for releases in [true, false] {
            let store = MemoryStore::builder().waiting(Waiting::Queue).build();
            let [first, second] = [1, 2].map(|number| Client::new(&store, number));
            if kind == Kind::Claim {
                // A claim needs a waiter that has reached the front of the queue.
                token(second.enqueue());
                first.enqueue().unwrap();
                second.release().unwrap();
            }

            // The lock is held without a token, and keeps out the other client.
            store.fail_next(Fault::StopHalfway);
            assert_eq!(request(&first).unwrap_err().failure(), Failure::Unknown);
            assert_eq!(store.holder(&nightly()), Some((first.nonce, None)));
            assert_busy(second.acquire());

            // The client either releases the partial grant, or completes it with a retry.
            if releases {
                assert_reply(first.release(), Reply::Released);
                assert!(store.is_empty());
            } else {
                token(request(&first));
            }
        }
    }
}

#[test]
fn delayed_request_executes_after_caller_gives_up() {
    let store = MemoryStore::new();
    let client = Client::new(&store, 1);
    let gate = Gate::new();
    store.fail_next(Fault::HoldRequest(gate.clone()));

    // The client gives up and releases while its acquire is held at the gate.
    drop(client.begin(client.acquire_request()));
    assert_reply(client.release(), Reply::Gone);
    assert!(store.is_empty());

    // The acquire then arrives, and takes the lock.
    gate.open();
    assert_eq!(store.holder(&nightly()).map(|(nonce, _)| nonce), Some(client.nonce));
    assert_reply(client.release(), Reply::Released);
}

#[test]
fn delayed_request_of_closed_session_is_not_granted() {
    let store = MemoryStore::builder().assurance(Assurance::Session).build();
    let client = Client::new(&store, 1);
    let gate = Gate::new();
    store.fail_next(Fault::HoldRequest(gate.clone()));
    let mut pending = client.begin(client.acquire_request());
    client.disconnect().unwrap();
    gate.open();
    assert_eq!(poll(&mut pending).unwrap().unwrap_err().failure(), Failure::Unknown);
    assert!(store.is_empty());
}

#[test]
fn delayed_request_can_block() {
    let store =
        MemoryStore::builder().waiting(Waiting::Block).assurance(Assurance::Session).build();
    let [first, second] = [1, 2].map(|number| Client::new(&store, number));
    token(first.acquire());
    let gate = Gate::new();
    store.fail_next(Fault::HoldRequest(gate.clone()));
    let mut pending = second.begin(second.acquire_request());
    gate.open();
    assert!(poll(&mut pending).is_none());
    first.release().unwrap();
    assert_eq!(token(poll(&mut pending).unwrap()), 2);
}

#[test]
fn request_executes_while_its_response_is_delayed() {
    let store = MemoryStore::new();
    let client = Client::new(&store, 1);
    token(client.acquire());
    let gate = Gate::new();
    store.fail_next(Fault::HoldAnswer(gate.clone()));
    let mut pending = client.begin(RequestKind::Release { nonce: client.nonce });
    block_on(gate.arrived(1));
    assert!(store.is_empty());
    assert!(poll(&mut pending).is_none());
    gate.open();
    assert_reply(poll(&mut pending).unwrap(), Reply::Released);
}

#[test]
fn faults_match_request_kind_and_apply_in_order() {
    let store = MemoryStore::new();
    let client = Client::new(&store, 1);
    store.fail_next_of(Kind::Renew, Fault::NotSent);
    store.fail_next_of(Kind::Renew, Fault::LoseRequest);
    token(client.acquire());
    assert_eq!(client.renew().unwrap_err().failure(), Failure::NotSent);
    assert_eq!(client.renew().unwrap_err().failure(), Failure::Unknown);
    assert_reply(client.renew(), Reply::Renewed { term: TTL });

    // `fail_all` applies to every request, but a fault for one kind comes first.
    store.fail_all(Some(Fault::NotSent));
    store.fail_next_of(Kind::Release, Fault::LoseRequest);
    assert_eq!(client.renew().unwrap_err().failure(), Failure::NotSent);
    assert_eq!(client.release().unwrap_err().failure(), Failure::Unknown);
    assert_eq!(client.release().unwrap_err().failure(), Failure::NotSent);
    store.fail_all(None);
    assert_reply(client.release(), Reply::Released);
    assert_eq!(store.requests(Kind::Release), 3);
}

#[test]
fn nothing_happens_before_the_first_poll() {
    let store = MemoryStore::new();
    let client = Client::new(&store, 1);
    store.fail_next(Fault::NotSent);
    drop(client.clone().execute(client.acquire_request()));
    assert_eq!(store.requests(Kind::Acquire), 0);
    assert_eq!(client.acquire().unwrap_err().failure(), Failure::NotSent, "not used up");
}

#[test]
fn a_failed_reset_of_a_period_changes_nothing() {
    let store = MemoryStore::new();
    let lock = nightly();
    block_on(store.install(&period_fence(&lock), Token::MAX)).unwrap();
    let reset = || block_on(store.reset_period(&lock, Token::MAX, Token::MIN));
    store.fail_next(Fault::LoseRequest);
    reset().unwrap_err();
    assert_eq!([reset().unwrap(), reset().unwrap()], [true, false]);
}
