//! Decides which of a store's long waiters reserves the next grant, and when it cancels that.
//!
//! A waiter's *seniority* is its ID and how long it has waited. Only the oldest local waiter of a
//! lock reserves. See invariant L20 in `docs/invariants.md`.

use std::{borrow::Borrow, hash::Hash};

use tenure_core::{Reply, RequestKind, Seniority};
use tenure_store::{Answer, Call, LockName, StoreError};

use crate::waiters::Waiters;

/// A store whose exclusive locks can be reserved.
pub trait Reservable: Sync {
    /// Returns whether releases of `lock` wake this client at the moment.
    fn has_wake_ups(&self, lock: &LockName) -> bool;

    /// Executes `call`. An acquire carries the seniority in its notices.
    fn send(&self, call: Call<'_>) -> impl Future<Output = Result<Answer, StoreError>> + Send;

    /// Cancels the reservation of the waiter whose `Unwatch` this is, and wakes the others.
    fn cancel(&self, call: Call<'_>) -> impl Future<Output = Result<Reply, StoreError>> + Send;
}

/// Returns the caller's seniority if `call` must go through [`execute`].
#[must_use]
pub fn long_waiter(call: &Call<'_>) -> Option<Seniority> {
    call.notices.seniority().filter(Seniority::has_waited_long)
}

/// Executes a request of a [`long_waiter`], whose watch puts it into `waiters` under `key`.
///
/// # Errors
///
/// Those of [`Reservable::send`].
pub async fn execute<K: Hash + Eq + Borrow<Q>, Q: Hash + Eq + ?Sized, T>(
    store: &impl Reservable,
    waiters: &Waiters<K, T>,
    key: &Q,
    call: Call<'_>,
    seniority: Seniority,
) -> Result<Answer, StoreError> {
    let can_reserve =
        matches!(call.request, RequestKind::Acquire { .. }) && store.has_wake_ups(call.lock);
    if can_reserve {
        waiters.allow_reserving(key, seniority.id);
    }
    let was_reserving = waiters.is_reserving(key, seniority.id);

    let seniority = Seniority { reserves: can_reserve && was_reserving, ..seniority };
    let notices = &call.notices.clone().with_seniority(Some(seniority));
    let answer = store.send(Call { notices, ..call }).await;

    // The waiter left during this request. Either the request is its `Unwatch`, or it is an acquire
    // that may have made a new reservation after the `Unwatch` had cancelled the old one.
    let has_left = was_reserving && !waiters.is_reserving(key, seniority.id);
    // A late grant has ended the reservation, and must be released without delay.
    if has_left && !matches!(answer, Ok(Answer { reply: Reply::Granted { .. }, .. })) {
        let request = RequestKind::Unwatch { nonce: call.request.nonce() };
        // If it fails, the reservation expires.
        drop(store.cancel(Call { request, ..call }).await);
    }
    answer
}
