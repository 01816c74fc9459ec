//! Tests of locks that are leases on blobs. The metadata item `tenure1` of a lock's blob holds the
//! nonce and the token of its last grant.
//!
//! In `acquire(n)` and `granted(n, token)`, `n` identifies an attempt and determines its nonce.

use std::pin::pin;

use futures_lite::future::poll_once;
use tenure_core::{
    DenyReason, Event, Failure, Input, Instant, Leader, Lease, LeaseConfig, Output, Reply, Token,
    Wait,
};
use tenure_store::{Inspection, Store as _};

use crate::{asking::*, container::Container};

const BUSY: Reply = Reply::Busy { retry_after: None, holder: None };

#[tokio::test]
async fn a_lease_is_taken_kept_and_freed() {
    let container = Container::new().await;
    let lock = name("nightly build");
    let store = container.store().await;
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), BUSY);
    let held = Inspection::Held { token: Token::new(1), remaining: None, holder: None };
    assert_eq!(store.inspect(&lock).await.unwrap(), held);

    // Only the holder's attempt renews and releases the lease.
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(execute(&store, &lock, renew(2)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, release(2)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));

    // The metadata names the nonce of attempt 2, whose bytes are all 02.
    let blob = container.send("HEAD", "nightly%20build", "", "").await;
    assert!(blob.headers.contains("x-ms-meta-tenure1: 02020202"), "{}", blob.headers);
}

#[tokio::test]
async fn a_repeated_acquire_returns_the_same_grant() {
    let container = Container::new().await;
    let lock = name("nightly");
    let store = container.store().await;
    let other = container.store().await;
    for store in [&store, &other, &store] {
        assert_eq!(execute(store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    }
}

/// Any client with write access can break a lease, without knowing its ID.
#[tokio::test]
async fn a_broken_lease_is_gone() {
    let container = Container::new().await;
    let lock = name("nightly");
    let store = container.store().await;
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));

    // During a break period, the holder cannot renew, and no other attempt can acquire.
    let slowly = "x-ms-lease-action: break\nx-ms-lease-break-period: 30";
    assert_eq!(container.send("PUT", "nightly?comp=lease", slowly, "").await.status, 202);
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), BUSY);

    // After an immediate break, the lock is free.
    let at_once = "x-ms-lease-action: break\nx-ms-lease-break-period: 0";
    assert_eq!(container.send("PUT", "nightly?comp=lease", at_once, "").await.status, 202);
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
}

/// The blob's metadata still names the last holder that got a token.
#[tokio::test]
async fn no_leader_is_reported_while_a_plain_client_holds_the_lease() {
    let container = Container::new().await;
    let lock = name("nightly");
    let store = container.store().await;
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    let leaders = store.leaders().unwrap();
    let leader = Leader { nonce: nonce(1), token: token(1), edition: 0 };
    leaders.proclaim(&lock, leader, b"10.0.0.7").await.unwrap();
    assert_eq!(leaders.look(&lock).await.unwrap().map(|record| record.leader), Some(leader));
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    let take = "x-ms-lease-action: acquire\nx-ms-lease-duration: 15";
    assert_eq!(container.send("PUT", "nightly?comp=lease", take, "").await.status, 201);
    assert_eq!(leaders.look(&lock).await.unwrap(), None);
    leaders.proclaim(&lock, leader, b"10.0.0.7").await.unwrap_err();
}

#[tokio::test]
async fn a_corrupt_counter_is_an_error_and_is_not_reset() {
    let container = Container::new().await;
    let lock = name("nightly");
    let store = container.store().await;
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    container.send("PUT", "nightly?comp=metadata", "x-ms-meta-tenure1: oops", "").await;
    let error = execute(&store, &lock, acquire(2)).await.unwrap_err().to_string();
    assert!(error.contains("tenure1"), "{error}");
}

/// Writing a blob replaces its metadata, which holds the counter.
#[tokio::test]
async fn an_overwritten_blob_without_a_counter_is_not_granted() {
    let container = Container::new().await;
    let lock = name("nightly");
    let store = container.store().await;
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(
        container.send("PUT", "nightly", "x-ms-blob-type: BlockBlob", "data").await.status,
        201
    );

    // A waiting acquire is denied too. Simulated time jumps straight to each alarm.
    let mut machine = Lease::new(LeaseConfig::default(), 1);
    let mut now = Instant::ZERO;
    let wait = Wait::Until(Instant::from_micros(60_000_000));
    machine.handle(now, Input::Acquire { entropy: [2; 16], wait });
    let reason = loop {
        let input = match machine.poll() {
            Output::Event { event: Event::Denied { reason }, .. } => break reason,
            Output::Event { .. } => continue,
            Output::Request { op, kind, .. } => match execute(&store, &lock, kind).await {
                Ok(reply) => Input::Reply { op, reply, as_of: None },
                Err(error) => Input::Failed { op, failure: error.failure() },
            },
            Output::Wait(alarm) => {
                now = alarm.unwrap();
                Input::Tick
            }
        };
        machine.handle(now, input);
    };
    let permanent = Failure::Refused { permanent: true, retry_after: None };
    assert_eq!(reason, DenyReason::Failed(permanent));
    let error = execute(&store, &lock, acquire(2)).await.unwrap_err().to_string();
    let (first_cause, _) = error.split_once("allow reads").unwrap();
    assert!(first_cause.contains("an upload") && first_cause.contains("32 zeros"), "{error}");
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);

    // Restoring the counter, with a nonce of 32 zeros and the last token, repairs the lock.
    let again = format!("x-ms-meta-tenure1: {:032}:1", 0);
    assert_eq!(container.send("PUT", "nightly?comp=metadata", &again, "").await.status, 200);
    assert_eq!(execute(&store, &lock, acquire(3)).await.unwrap(), granted(3, 2));
}

#[tokio::test]
async fn an_acquire_cancelled_between_two_requests_stops() {
    let container = Container::new().await;
    let store = container.store().await;
    let lock = name("given up");
    let mut acquiring = pin!(execute(&store, &lock, acquire(1)));
    assert!(poll_once(&mut acquiring).await.is_none());
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Gone);
    acquiring.await.unwrap_err();
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
}

#[tokio::test]
async fn name_with_a_backslash_excludes_a_client_that_sends_it_unchanged() {
    let container = Container::new().await;
    let store = container.store().await;
    assert_eq!(execute(&store, &name("a\\b"), acquire(1)).await.unwrap(), granted(1, 1));
    let take = "x-ms-lease-action: acquire\nx-ms-lease-duration: 15";
    assert_eq!(container.send("PUT", "a%5Cb?comp=lease", take, "").await.status, 409);
}

#[tokio::test]
async fn a_grant_keeps_the_blobs_other_metadata() {
    let container = Container::new().await;
    let lock = name("marker");
    let store = container.store().await;
    let headers = "x-ms-blob-type: BlockBlob\nx-ms-meta-owner: team: a";
    assert_eq!(container.send("PUT", "marker", headers, "").await.status, 201);
    for number in [1, 2] {
        assert_eq!(
            execute(&store, &lock, acquire(number)).await.unwrap(),
            granted(number, number.into())
        );
        execute(&store, &lock, release(number)).await.unwrap();
        let blob = container.send("HEAD", "marker", "", "").await;
        assert_eq!(blob.header("x-ms-meta-owner"), Some("team: a"));
    }
}
