//! Tests the order in which the limits let requests through, on a paused clock.

use std::{pin::pin, task::Poll, time::Duration};

use futures_util::poll;
use tenure_core::{Failure, Nonce, RequestKind};
use tenure_store::{Call, ErrorKind, LockName, Notices, StoreError};
use tenure_support::admission::{AcquireLimit, Admitted, BackgroundLimit};
use tokio::time::{Instant, advance};

const TTL: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_secs(4);

const fn acquire(number: u8) -> RequestKind {
    RequestKind::Acquire { nonce: Nonce::from_bytes([number; 16]), term: TTL, block: false }
}

const fn renew(number: u8) -> RequestKind {
    RequestKind::Renew { nonce: Nonce::from_bytes([number; 16]), term: TTL }
}

const fn release(number: u8) -> RequestKind {
    RequestKind::Release { nonce: Nonce::from_bytes([number; 16]) }
}

async fn admit(limit: &AcquireLimit, request: RequestKind) -> Result<Admitted<'_>, StoreError> {
    let lock = &LockName::new("a").map_err(StoreError::not_sent)?;
    let notices = &Notices::new(drop);
    limit.admit(&Call { lock, request, time_left: Some(TIMEOUT), notices }, "server").await
}

#[track_caller]
fn assert_overloaded(error: &StoreError) {
    assert_eq!(error.kind(), ErrorKind::Overloaded);
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
    assert!(error.to_string().contains("server: overloaded"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn renewals_never_wait_and_releases_go_before_acquires() {
    let limit = AcquireLimit::new(1);
    let first = admit(&limit, acquire(1)).await.unwrap();
    let mut second = pin!(admit(&limit, acquire(2)));
    assert!(poll!(&mut second).is_pending());

    let released = admit(&limit, release(3)).await.unwrap();
    let mut releasing = pin!(admit(&limit, release(4)));
    assert!(poll!(&mut releasing).is_pending());
    let renewed = admit(&limit, renew(5)).await.unwrap();

    drop((first, released));
    let released = releasing.await.unwrap();
    drop(renewed);
    assert!(poll!(&mut second).is_pending());
    drop(released);
    assert!(matches!(poll!(second), Poll::Ready(Ok(_))));
}

#[tokio::test(start_paused = true)]
async fn an_acquire_is_refused_after_three_quarters_of_its_timeout() {
    let limit = AcquireLimit::new(1);
    let _first = admit(&limit, acquire(1)).await.unwrap();
    let began = Instant::now();
    assert_overloaded(&admit(&limit, acquire(2)).await.unwrap_err());
    assert_eq!(began.elapsed(), TIMEOUT * 3 / 4);
}

#[tokio::test(start_paused = true)]
async fn an_acquire_whose_reply_would_be_late_is_refused_but_a_new_one_is_sent() {
    let limit = AcquireLimit::new(1);
    let first = admit(&limit, acquire(1)).await.unwrap();
    let mut second = pin!(admit(&limit, acquire(2)));
    assert!(poll!(&mut second).is_pending());

    advance(TIMEOUT * 2 / 3).await;
    drop(first);
    assert_overloaded(&second.await.unwrap_err());
    assert!(admit(&limit, acquire(3)).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_release_cancels_its_own_acquire_and_waits_behind_other_releases() {
    let limit = AcquireLimit::new(1);
    let first = admit(&limit, acquire(1)).await.unwrap();
    let mut second = pin!(admit(&limit, acquire(2)));
    assert!(poll!(&mut second).is_pending());

    let mut cancelling = pin!(admit(&limit, release(2)));
    assert!(poll!(&mut cancelling).is_pending());
    drop(admit(&limit, release(3)).await.unwrap());

    drop(first);
    assert!(second.await.unwrap_err().to_string().contains("cancelled"));
    assert!(cancelling.await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_dropped_acquire_passes_its_turn_on() {
    let limit = AcquireLimit::new(1);
    let first = admit(&limit, acquire(1)).await.unwrap();
    let [mut before_turn, mut at_turn, mut last] =
        [2, 3, 4].map(|number| Box::pin(admit(&limit, acquire(number))));
    for waiting in [&mut before_turn, &mut at_turn, &mut last] {
        assert!(poll!(waiting).is_pending());
    }

    drop(before_turn);
    drop(first);
    drop(at_turn);
    assert!(matches!(poll!(last), Poll::Ready(Ok(_))));
}

#[tokio::test(start_paused = true)]
async fn a_background_request_waits_for_room_or_is_refused() {
    let limit = BackgroundLimit::new(1);
    let first = limit.admit("server").await.unwrap();
    assert_overloaded(&limit.admit("server").await.err().unwrap());

    let mut second = pin!(limit.admit("server"));
    assert!(poll!(&mut second).is_pending());
    drop(first);
    assert!(second.await.is_ok());
}
