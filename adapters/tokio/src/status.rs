use std::{
    sync::{Mutex, MutexGuard, OnceLock, PoisonError},
    time::Duration,
};

use tenure_core::{Basis, Instant, LossReason};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::TokenWentBack;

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
    /// The lease is held until the deadline, but will not be renewed. Stop the protected work.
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
// Not tokio's own receiver: whoever holds what that lends keeps the lease from being renewed.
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

/// What the engine tells, and all who hold a part of it hear.
pub(crate) struct Voice {
    status: Mutex<Status>,
    /// Made when it is first asked for, as is the token: most leases are given back before.
    watched: OnceLock<watch::Sender<Status>>,
    stop: OnceLock<CancellationToken>,
    token_went_back: OnceLock<TokenWentBack>,
}

impl Voice {
    pub(crate) fn new() -> Self {
        Self {
            status: Mutex::new(Status::Released),
            watched: OnceLock::new(),
            stop: OnceLock::new(),
            token_went_back: OnceLock::new(),
        }
    }

    pub(crate) fn status(&self) -> Status {
        *self.lock()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Status> {
        // Under the lock: a status told meanwhile is either in it, or sent.
        let status = self.lock();
        self.watched.get_or_init(|| watch::Sender::new(*status)).subscribe()
    }

    /// Cancelled by the first status after which no new work should start.
    pub(crate) fn stop(&self) -> &CancellationToken {
        let stop = self.stop.get_or_init(CancellationToken::new);
        // After it was made: a status told in between cancels it or is seen here.
        if is_end(self.status()) {
            stop.cancel();
        }
        stop
    }

    pub(crate) fn token_went_back(&self) -> Option<TokenWentBack> {
        self.token_went_back.get().copied()
    }

    pub(crate) fn tell(&self, status: Status) {
        *self.lock() = status;
        if let Some(watched) = self.watched.get() {
            watched.send_replace(status);
        }
        if is_end(status) {
            self.end_work();
        }
    }

    /// Cancels the token, if anybody asked for it.
    pub(crate) fn end_work(&self) {
        if let Some(stop) = self.stop.get() {
            stop.cancel();
        }
    }

    /// A renewal moved the basis. While `AtRisk`, `Recovered` tells it.
    pub(crate) fn tell_basis(&self, new: Basis) {
        let status = self.status();
        if matches!(status, Status::Held { basis } if basis != new) {
            self.tell(Status::Held { basis: new });
        }
    }

    pub(crate) fn tell_token_went_back(&self, told: TokenWentBack) {
        // Once a grant: a second report is about the same one.
        let _ = self.token_went_back.set(told);
    }

    fn lock(&self) -> MutexGuard<'_, Status> {
        // A status is copied whole.
        self.status.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// No new work should start after it.
const fn is_end(status: Status) -> bool {
    matches!(status, Status::Stopping { .. } | Status::Lost { .. } | Status::Released)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cancellation_token_is_cancelled_whenever_it_is_asked_for() {
        let asked_before = Voice::new();
        asked_before.tell(Status::AtRisk);
        let token = asked_before.stop().clone();
        assert!(!token.is_cancelled());
        asked_before.tell(Status::Released);
        assert!(token.is_cancelled());

        let asked_after = Voice::new();
        asked_after.tell(Status::AtRisk);
        asked_after.tell(Status::Lost { reason: LossReason::Gone });
        assert!(asked_after.stop().is_cancelled());
    }

    #[test]
    fn what_was_told_to_nobody_is_known_to_who_subscribes_later() {
        let voice = Voice::new();
        voice.tell(Status::AtRisk);
        let mut status = voice.subscribe();
        assert_eq!(*status.borrow(), Status::AtRisk);
        voice.tell(Status::Released);
        assert!(status.has_changed().unwrap());
        assert_eq!(*status.borrow_and_update(), Status::Released);
    }
}
