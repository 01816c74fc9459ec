use std::{fmt, time::Duration};

use futures_util::future::select_all;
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
    /// The lease is held, but a renewal failed. It is retried until the grace period begins.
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
    /// The lease was released or detached. This status is final, also if the release
    /// [revealed a loss](Released::found_gone).
    Released,
}

impl Status {
    /// Returns the status of leases that are valid only together.
    pub(crate) fn of_all(statuses: impl Iterator<Item = Self>) -> Self {
        statuses.reduce(Self::and).unwrap_or(Self::Released)
    }

    fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Lost { .. }, _) => self,
            (_, Self::Lost { .. }) => other,
            (Self::Released, _) | (_, Self::Released) => Self::Released,
            (Self::Stopping { until }, rest) | (rest, Self::Stopping { until }) => {
                Self::Stopping { until: rest.deadline().map_or(until, |other| other.min(until)) }
            }
            (Self::AtRisk, _) | (_, Self::AtRisk) => Self::AtRisk,
            (Self::Held { basis }, Self::Held { basis: other }) => {
                Self::Held { basis: earlier(basis, other) }
            }
        }
    }

    const fn deadline(self) -> Option<Instant> {
        match self {
            Self::Held { basis: Basis::Term { until } } | Self::Stopping { until } => Some(until),
            Self::Held { .. } | Self::AtRisk | Self::Lost { .. } | Self::Released => None,
        }
    }
}

/// Returns the earlier deadline, or of two sessions the one that was last confirmed earlier.
pub(crate) fn earlier(one: Basis, other: Basis) -> Basis {
    // Any deadline sorts before any session. Within each kind, the earlier time comes first.
    let order = |basis| match basis {
        Basis::Term { until } => (0, until),
        Basis::Session { last_ok } => (1, last_ok),
        _ => (2, Instant::NEVER),
    };
    if order(other) < order(one) { other } else { one }
}

/// A receiver for a lease's status, created by [`Guard::status`](crate::Guard::status).
///
/// The receiver of a [`MultiGuard`](crate::MultiGuard) reports the worst status of its leases, with
/// the earliest deadline, and reports it again whenever one of them changes.
// This wraps tokio's receiver, because a caller who kept a borrow of that would block renewals.
#[derive(Clone, Debug)]
pub struct StatusReceiver(pub(crate) Vec<watch::Receiver<Status>>);

impl StatusReceiver {
    /// Returns the current status.
    #[must_use]
    pub fn borrow(&self) -> Status {
        Status::of_all(self.0.iter().map(|receiver| *receiver.borrow()))
    }

    /// Waits for a status that this receiver has not seen. Returns `None` after a final status.
    ///
    /// If the status has changed several times, only the latest is returned. This method is
    /// cancel-safe.
    pub async fn changed(&mut self) -> Option<Status> {
        let seen_the_end = |receiver: &watch::Receiver<Status>| {
            let status = receiver.borrow();
            matches!(*status, Status::Lost { .. } | Status::Released) && !status.has_changed()
        };
        if self.0.iter().any(seen_the_end) {
            return None;
        }

        let changes = self.0.iter_mut().map(|receiver| Box::pin(receiver.changed()));
        let (first_change, ..) = select_all(changes).await;
        first_change.ok()?;
        Some(Status::of_all(self.0.iter_mut().map(|receiver| *receiver.borrow_and_update())))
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
    /// Whether the release itself revealed a loss: the store no longer had the lease, although its
    /// deadline had not passed. Another holder may have overlapped with the work.
    pub found_gone: bool,
}

impl Released {
    pub(crate) const UNCONFIRMED: Self = Self { confirmed: false, found_gone: false };

    /// Returns the loss that the release revealed.
    pub(crate) const fn loss(self) -> Option<LossReason> {
        if self.found_gone { Some(LossReason::Gone) } else { None }
    }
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
        if got == seen {
            return write!(
                f,
                "the store lost data: it granted token {got} a second time, so a fence admits both \
                 holders and cannot keep their writes apart"
            );
        }
        write!(
            f,
            "the store lost data: it granted token {got} after token {seen}, and a fence that has \
             seen {seen} rejects this holder"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_mentions_rejection_only_for_a_lower_token() {
        let text = |seen, got| {
            let [seen, got] = [seen, got].map(|number| Token::new(number).unwrap());
            TokenWentBack { seen, got }.to_string()
        };
        assert!(text(2, 1).contains("has seen 2 rejects this holder"));
        assert!(text(1, 1).contains("admits both") && !text(1, 1).contains("reject"));
    }
}
