//! Tests which of one store's waiters reserves the next grant, which are woken, and when a
//! reservation is cancelled (L20).
#![expect(clippy::unwrap_used, reason = "helpers of tests may panic")]

use std::{
    mem,
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure_core::{Nonce, Reply, RequestKind, Seniority};
use tenure_store::{Answer, Call, LockName, Notices, StoreError};
use tenure_support::{
    Waiters, locked,
    reservations::{self, Reservable},
};
use tokio::task::yield_now;

const KEY: &str = "job";

/// A store whose lock is always held.
#[derive(Default)]
struct Store {
    waiters: Waiters<String>,
    /// What happened to which waiter, such as `wake 1`, `reserve 1` or `cancel 1`.
    log: Arc<Mutex<Vec<String>>>,
}

impl Store {
    /// Returns a store with the waiters 1 to 3.
    async fn with_waiters() -> Self {
        let store = Self::default();
        for id in 1..=3 {
            store.ask(id, |nonce| RequestKind::Watch { nonce }).await;
        }
        store
    }

    /// Sends a request as the waiter `id`, which has waited for a second.
    async fn ask(&self, id: u8, request: fn(Nonce) -> RequestKind) {
        let seniority = Seniority { id: id.into(), age_ms: 1_000, reserves: true };
        let log = Arc::clone(&self.log);
        let notices = Notices::new(move |_| locked(&log).push(format!("wake {id}")));

        let call = Call {
            lock: &LockName::new(KEY).unwrap(),
            request: request(Nonce::from_bytes([id; 16])),
            time_left: None,
            notices: &notices.with_seniority(Some(seniority)),
        };
        reservations::execute(self, &self.waiters, KEY, call, seniority).await.unwrap();
    }

    fn note(&self, action: &str, call: Call<'_>) {
        locked(&self.log).push(format!("{action} {}", call.notices.seniority().unwrap().id));
    }

    fn take_log(&self) -> Vec<String> {
        mem::take(&mut locked(&self.log))
    }
}

impl Reservable for Store {
    fn has_wake_ups(&self, _: &LockName) -> bool {
        true
    }

    async fn send(&self, call: Call<'_>) -> Result<Answer, StoreError> {
        if let RequestKind::Watch { nonce } = call.request {
            self.waiters.add(KEY, nonce, call.notices).keep();
        } else if let RequestKind::Unwatch { nonce } = call.request {
            self.waiters.remove(KEY, nonce);
        } else if call.notices.seniority().is_some_and(|it| it.reserves) {
            // Yield, so that a concurrent cancellation can overtake this reservation.
            yield_now().await;
            self.note("reserve", call);
        }
        Ok(Reply::Busy { retry_after: None, holder: None }.into())
    }

    async fn cancel(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        self.note("cancel", call);
        Err(StoreError::unknown("a failed cancellation fails no request"))
    }
}

const fn acquire(nonce: Nonce) -> RequestKind {
    RequestKind::Acquire { nonce, term: Duration::from_secs(30), block: false }
}

const fn unwatch(nonce: Nonce) -> RequestKind {
    RequestKind::Unwatch { nonce }
}

#[tokio::test]
async fn only_the_oldest_waiter_reserves_and_every_release_wakes_it() {
    let store = Store::with_waiters().await;

    // All three waiters try to acquire, but only the oldest reserves.
    store.waiters.wake_one(KEY);
    for id in [2, 3, 1] {
        store.ask(id, acquire).await;
    }
    assert_eq!(store.take_log(), ["wake 1", "reserve 1"]);

    // Three releases wake the waiters 2, 3 and 1 in rotation. Each also wakes 1, which has
    // reserved.
    for _ in 0..3 {
        store.waiters.wake_one(KEY);
    }
    assert_eq!(store.take_log(), ["wake 1", "wake 2", "wake 1", "wake 3", "wake 1"]);
}

#[tokio::test]
async fn a_reservation_is_cancelled_again_if_the_first_cancellation_overtook_it() {
    let store = Store::with_waiters().await;
    tokio::join!(biased; store.ask(1, acquire), store.ask(1, unwatch));
    assert_eq!(store.take_log(), ["cancel 1", "reserve 1", "cancel 1"]);

    // Waiter 2 has no reservation to cancel. Once it has left, waiter 3 is the oldest.
    store.ask(2, unwatch).await;
    store.ask(3, acquire).await;
    assert_eq!(store.take_log(), ["reserve 3"]);
}
