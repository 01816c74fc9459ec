//! The only waiter for a lock that this process does not hold.
//!
//! Its attempt is the one that a queue would start. Most such attempts are granted at once, so the
//! queue is created only if anything else happens first, and then takes the attempt over.

use std::{
    sync::Arc,
    task::{Context, Poll},
};

use tenure_core::{Token, Wait, Waiting};
use tokio::time::Instant;

use super::{attempt::Attempt, caller::Caller, queue::LocalQueue};
use crate::{
    contention::{
        Demand,
        holders::{self, Releases},
    },
    driver::{Driver, Purpose},
    sleep::MAX_SLEEP,
    wakes::Wakes,
};

/// A waiter, and the attempt that runs on its behalf.
pub(super) struct LoneWaiter {
    caller: Arc<Caller>,
    driver: Driver,
    /// A local holder may cause a refusal, and release the lock before that refusal arrives.
    releases: Releases,
    /// When the waiter's timeout needs the queue's attention.
    pub(super) late_at: Option<Instant>,
}

impl LoneWaiter {
    /// Starts the attempt, and has `cx` woken at its first news. Returns `None` if the waiter needs
    /// a queue from the start.
    pub(super) fn start(caller: &Arc<Caller>, cx: &Context<'_>) -> Option<Self> {
        let lock = &caller.lock;
        // A request that blocks in the store needs probes.
        let store_blocks = lock.config.waiting() == Waiting::Block;
        if store_blocks || lock.store.is_closed() || holders::find(lock).is_some() {
            return None;
        }

        let until_late = caller.timeout.map(|timeout| timeout.half.saturating_since(lock.now()));
        if until_late.is_some_and(|time| time.is_zero()) {
            return None;
        }
        let late_at = until_late.map(|time| Instant::now() + time.min(MAX_SLEEP));

        // After an error, the queue starts another attempt, and reports the error of that one.
        let driver = Driver::start(lock, Wait::Forever, Purpose::Attempt(None, None)).ok()?;
        // The engine is stepped on this thread, so it has no news yet.
        let _ = driver.poll_plain_grant(cx);
        Some(Self { caller: Arc::clone(caller), driver, releases: Releases::of(lock), late_at })
    }

    /// Returns the token, if the attempt was granted and a queue would have nothing else to do.
    pub(super) fn plain_grant(&self, cx: &Context<'_>) -> Option<Token> {
        let Poll::Ready(token) = self.driver.poll_plain_grant(cx) else { return None };
        token.filter(|_| !self.caller.lock.store.is_closed())
    }

    /// Gives the lease to the waiter, or releases it if the wait was cancelled.
    pub(super) fn pass_grant(self, token: Token, wakes: &mut Wakes) {
        drop(self.caller.grant(self.driver, token, Demand::Alone, wakes));
    }

    pub(super) fn into_queue(self) -> LocalQueue {
        let queue = LocalQueue::with_attempt(self.caller, Attempt::of_lone_waiter(self.driver));
        // The queue has found the same listener by now, with the releases that it has received.
        drop(self.releases);
        queue
    }
}
