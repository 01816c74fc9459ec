//! Each configuration of the store, without injected faults.

use std::time::Duration;

use crate::support::*;
use tenure_core::{Assurance, Failure, Input, Promise, Reply, Token, Waiting};
use tenure_memory::{Kind, MemoryStore};
use tenure_store::{Fairness, Inspection, Store as _, Tenancy};

const MICROSECOND: Duration = Duration::from_micros(1);

fn on_test_clock() -> (MemoryStore, TestClock) {
    let clock = TestClock::default();
    (MemoryStore::builder().clock(clock.clone()).build(), clock)
}

fn queue_store() -> (MemoryStore, TestClock) {
    let clock = TestClock::default();
    (MemoryStore::builder().waiting(Waiting::Queue).clock(clock.clone()).build(), clock)
}

fn session_store(waiting: Waiting) -> MemoryStore {
    MemoryStore::builder().waiting(waiting).assurance(Assurance::Session).build()
}

#[test]
fn polling_store_excludes_and_reports_remaining_time() {
    let (store, clock) = on_test_clock();
    let [first, second] = [1, 2].map(|number| Client::new(&store, number));
    let granted =
        Reply::Granted { nonce: first.nonce, token: Token::MIN, promise: Promise::Term(TTL) };
    assert_reply(first.acquire(), granted);
    clock.advance(TTL / 4);
    let busy = Reply::Busy { retry_after: Some(TTL / 4 * 3), holder: Some(Token::MIN) };
    assert_reply(second.acquire(), busy);

    // A repeated acquire returns the same grant, and does not extend it.
    assert_reply(first.acquire(), granted);
    assert_reply(second.acquire(), busy);

    // Only the holder can release, and only once.
    assert_reply(second.release(), Reply::Gone);
    assert_reply(first.release(), Reply::Released);
    assert_reply(first.release(), Reply::Gone);
    assert_eq!(token(second.acquire()), 2);
    assert_eq!(store.requests(Kind::Acquire), 5);
    assert_eq!(store.requests(Kind::Release), 3);
}

#[test]
fn lease_expires_unless_renewed() {
    let (store, clock) = on_test_clock();
    let [first, second] = [1, 2].map(|number| Client::new(&store, number));
    token(first.acquire());

    // A renewal at the last moment gives the lease a whole new TTL.
    clock.advance(TTL - MICROSECOND);
    assert_reply(first.renew(), Reply::Renewed { term: TTL });
    clock.advance(TTL - MICROSECOND);
    assert_busy(second.acquire());
    assert!(!store.is_empty());

    // Without another renewal, it expires at exactly that TTL.
    clock.advance(MICROSECOND);
    assert!(store.is_empty());
    assert_reply(first.renew(), Reply::Gone);
    assert_eq!(token(second.acquire()), 2);
}

#[test]
fn max_ttl_limits_grants_and_renewals() {
    let store = MemoryStore::builder().max_ttl(TTL / 3).build();
    let client = Client::new(&store, 1);
    let reply = client.acquire().unwrap();
    assert!(
        matches!(reply, Reply::Granted { promise: Promise::Term(term), .. } if term == TTL / 3)
    );
    assert_reply(client.renew(), Reply::Renewed { term: TTL / 3 });
}

#[test]
fn only_a_release_sends_a_hint() {
    let store = MemoryStore::builder().waiting(Waiting::PollAndWatch).build();
    let [first, second] = [1, 2].map(|number| Client::new(&store, number));
    token(first.acquire());
    assert_reply(second.watch(), Reply::Watching);
    assert_busy(second.acquire());
    assert_reply(first.renew(), Reply::Renewed { term: TTL });
    assert_eq!(second.take_notices(), []);

    // The release wakes the watcher. The API calls a wake-up a hint.
    first.release().unwrap();
    assert_eq!(second.take_notices(), [Input::Hint]);

    // After an unwatch, a release wakes nobody.
    token(second.acquire());
    second.unwatch().unwrap();
    second.release().unwrap();
    assert_eq!(second.take_notices(), []);
    assert!(store.is_empty());
}

#[test]
fn a_queue_is_served_in_order() {
    let (store, clock) = queue_store();
    assert_eq!(store.guarantees().fairness, Fairness::Fifo);
    let [first, second, third] = [1, 2, 3].map(|number| Client::new(&store, number));

    // The first client holds the lock, and the others wait. Enqueuing again changes nothing.
    token(first.enqueue());
    let place = Reply::Enqueued { nonce: second.nonce, term: TTL, retry_after: None };
    assert_reply(second.enqueue(), place);
    assert_reply(second.enqueue(), place);
    third.enqueue().unwrap();
    second.watch().unwrap();
    assert_reply(second.claim(), Reply::NotYet { retry_after: None });

    // The release wakes the second client, and neither a later waiter nor a newcomer overtakes it.
    first.release().unwrap();
    assert_eq!(second.take_notices(), [Input::Hint]);
    assert_reply(third.claim(), Reply::NotYet { retry_after: None });
    assert_busy(first.acquire());

    // A claim starts no new TTL: the lease keeps the remaining time of the queue entry.
    clock.advance(TTL / 2);
    let granted = Reply::Granted {
        nonce: second.nonce,
        token: Token::new(2).unwrap(),
        promise: Promise::Place,
    };
    assert_reply(second.claim(), granted);
    assert_reply(second.claim(), granted);
    third.renew().unwrap();
    clock.advance(TTL / 2);
    assert_reply(second.renew(), Reply::Gone);
    assert_eq!(token(third.claim()), 3);
}

#[test]
fn unrenewed_queue_entry_expires() {
    let (store, clock) = queue_store();
    let [first, second, third] = [1, 2, 3].map(|number| Client::new(&store, number));
    token(first.enqueue());
    second.enqueue().unwrap();
    third.enqueue().unwrap();

    // All but the second client renew in time.
    clock.advance(TTL - MICROSECOND);
    first.renew().unwrap();
    third.renew().unwrap();
    clock.advance(MICROSECOND);
    assert_reply(second.claim(), Reply::Gone);
    assert_reply(third.release(), Reply::Released);
    first.release().unwrap();
    assert!(store.is_empty());
}

#[test]
fn session_lock_lasts_until_session_ends_and_holder_is_notified() {
    let clock = TestClock::default();
    let store = MemoryStore::builder().assurance(Assurance::Session).clock(clock.clone()).build();
    assert_eq!(store.guarantees().tenancy, Tenancy::Session);
    let [first, second] = [1, 2].map(|number| Client::new(&store, number));
    let reply = first.acquire().unwrap();
    assert!(matches!(reply, Reply::Granted { promise: Promise::Session, .. }));
    clock.advance(Duration::from_secs(1_000_000));
    assert_reply(second.acquire(), Reply::Busy { retry_after: None, holder: Some(Token::MIN) });

    store.end_session(first.nonce);
    assert_eq!(first.take_notices(), [Input::SessionLost { nonce: first.nonce }]);
    assert_eq!(second.take_notices(), []);
    assert_reply(first.renew(), Reply::Gone);
    assert_eq!(first.acquire().unwrap_err().failure(), Failure::Unknown);
    token(second.acquire());
}

#[test]
fn disconnect_releases_session_lock_but_not_ttl_lease() {
    let store = session_store(Waiting::Poll);
    let client = Client::new(&store, 1);
    token(client.acquire());
    assert_reply(client.disconnect(), Reply::Released);
    assert_eq!(client.take_notices(), []);
    assert!(store.is_empty());

    let store = MemoryStore::new();
    let client = Client::new(&store, 1);
    token(client.acquire());
    assert_reply(client.disconnect(), Reply::Released);
    assert!(!store.is_empty());
}

#[test]
fn a_blocking_store_answers_when_the_lease_is_free() {
    let store = session_store(Waiting::Block);
    let [first, second, third] = [1, 2, 3].map(|number| Client::new(&store, number));
    token(first.acquire());
    let mut waiting = second.begin(second.acquire_request());
    let mut waiting_too = third.begin(third.acquire_request());
    assert!(poll(&mut waiting).is_none());
    store.end_session(third.nonce);
    assert_eq!(poll(&mut waiting_too).unwrap().unwrap_err().failure(), Failure::Unknown);
    assert!(poll(&mut waiting).is_none());
    first.release().unwrap();
    assert_eq!(token(poll(&mut waiting).unwrap()), 2);
}

#[test]
fn a_blocked_request_that_is_dropped_leaves_nothing() {
    let store = session_store(Waiting::Block);
    let [first, second] = [1, 2].map(|number| Client::new(&store, number));
    token(first.acquire());
    drop(second.begin(second.acquire_request()));
    first.release().unwrap();
    assert!(store.is_empty());
}

#[test]
fn unsupported_requests_are_refused_permanently() {
    let refused = Failure::Refused { permanent: true, retry_after: None };
    let polled = Client::new(&MemoryStore::new(), 1);
    for reply in [polled.enqueue(), polled.claim(), polled.watch(), polled.unwatch()] {
        assert_eq!(reply.unwrap_err().failure(), refused);
    }
}

#[test]
fn break_and_flush_are_detected_at_next_renewal() {
    let store = MemoryStore::new();
    let [first, second] = [1, 2].map(|number| Client::new(&store, number));
    token(first.acquire());
    assert_eq!(store.break_lease(&nightly()), Some(first.nonce));
    assert_eq!(first.take_notices(), []);
    assert_eq!(token(second.acquire()), 2);
    assert_reply(first.renew(), Reply::Gone);

    store.flush();
    assert_reply(second.renew(), Reply::Gone);
    assert_eq!(token(first.acquire()), 1, "the counter is forgotten too");
}

#[test]
fn inspect_reports_holder() {
    let (store, clock) = on_test_clock();
    let client = Client::new(&store, 1);
    let inspect = || futures_lite::future::block_on(store.inspect(&nightly())).unwrap();
    assert_eq!(inspect(), Inspection::Free);
    token(client.acquire());
    clock.advance(TTL / 3);
    let held = Inspection::Held {
        token: Some(Token::MIN),
        remaining: Some(TTL / 3 * 2),
        holder: Some(client.nonce.to_string()),
    };
    assert_eq!(inspect(), held);
    assert_eq!(store.holder(&nightly()), Some((client.nonce, Some(Token::MIN))));
}
