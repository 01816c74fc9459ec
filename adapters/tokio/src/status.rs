use std::{fmt, time::Duration};

use tenure_core::{Basis, Instant, LossReason, Token};
use tokio::sync::watch;

/// The status of a lease, as last seen by its renewal task.
///
/// Before you act on a lease, check [`Guard::held`](crate::Guard::held), which reads the clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Status {
    /// The lease is held. This status is sent again after every renewal.
    Held {
        /// The lease's validity: a deadline, or a session.
        basis: Basis,
    },
    /// The lease is held, but a renewal failed. The renewal is retried unless the store refused it
    /// permanently.
    AtRisk,
    /// The lease is held until the deadline, which will not move again. Stop the protected work.
    Stopping {
        /// The deadline, on the lock's clock.
        until: Instant,
    },
    /// The lease was lost. This status is final.
    Lost {
        /// Why the lease was lost.
        reason: LossReason,
    },
    /// The lease was released. This status is final.
    Released,
}

/// A receiver for a lease's status, created by [`Guard::status`](crate::Guard::status).
// Not tokio's own receiver, because a caller who kept its borrow would block renewals.
#[derive(Clone, Debug)]
pub struct StatusReceiver(pub(crate) watch::Receiver<Status>);

impl StatusReceiver {
    /// Returns the current status.
    #[must_use]
    pub fn borrow(&self) -> Status {
        *self.0.borrow()
    }

    /// Waits for a status that this receiver has not seen. Returns `None` after a final status.
    ///
    /// If the status has changed several times, only the latest is returned. This method is
    /// cancel-safe.
    pub async fn changed(&mut self) -> Option<Status> {
        let ended = matches!(self.borrow(), Status::Lost { .. } | Status::Released);
        if ended && matches!(self.0.has_changed(), Ok(false)) {
            return None;
        }
        self.0.changed().await.ok()?;
        Some(*self.0.borrow_and_update())
    }
}

/// The notice that a lease is about to end, returned by
/// [`Guard::stopping`](crate::Guard::stopping).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Stopping {
    /// The time left to stop the work. It is zero if the lease is already lost.
    pub remaining: Duration,
}

/// The result of [`Guard::release`](crate::Guard::release).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Released {
    /// Whether the store acknowledged the release. If not, the lease had already been lost, or the
    /// store did not answer in time. In either case, the lease is not held.
    pub confirmed: bool,
}

/// Evidence that the store lost data: it granted a token that is not higher than one seen before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TokenWentBack {
    /// The highest token seen for the lock before this grant.
    pub seen: Token,
    /// The token of this grant.
    pub got: Token,
}

impl fmt::Display for TokenWentBack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seen, got } = self;
        write!(
            f,
            "the store lost data: it granted token {got} after token {seen}, and a fence that has \
             seen {seen} rejects this holder"
        )
    }
}
