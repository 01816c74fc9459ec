use alloc::sync::Arc;
use core::{fmt, future::poll_fn, pin::Pin, task::Poll};

use tenure_core::Token;

use crate::{alarm::Alarm, grant::Grant, host::Host};

/// The work's view of its lease. Give a clone to each task that the work starts.
///
/// The lease belongs to the call: dropping a guard does not end it, and keeping one does not extend
/// it.
#[derive(Clone)]
pub struct Guard<H> {
    pub(crate) host: H,
    pub(crate) grant: Arc<Grant>,
}

impl<H: Host> Guard<H> {
    /// Returns the fencing token, which stays the same for the whole lease.
    #[must_use]
    pub fn token(&self) -> Token {
        self.grant.token
    }

    /// Returns the text for the lock endpoint's `verify`, or `None` on another store.
    #[must_use]
    pub fn proof(&self) -> Option<&str> {
        self.grant.proof.as_deref()
    }

    /// Returns whether the grace period has begun, or the lease or its call has ended. It reads the
    /// clock, so it is correct even while the work blocks the executor.
    #[must_use]
    pub fn should_stop(&self) -> bool {
        self.host.now() >= self.grant.stop_time()
    }

    /// Completes when [`should_stop`](Self::should_stop) becomes true. It has its own timer, so in
    /// another task it does not depend on the call being polled.
    pub async fn stopping(&self) {
        let mut alarm = Alarm::new();
        let mut change = self.grant.changed.listen();
        poll_fn(|cx| {
            while Pin::new(&mut change).poll(cx).is_ready() {
                change = self.grant.changed.listen();
            }
            if self.should_stop() {
                return Poll::Ready(());
            }
            alarm.wake_by(self.grant.stop_time(), &self.host, cx);
            Poll::Pending
        })
        .await;
    }
}

/// Omits the proof.
impl<H> fmt::Debug for Guard<H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Guard").field("token", &self.grant.token).finish_non_exhaustive()
    }
}
