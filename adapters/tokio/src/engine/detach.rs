//! Detaches a lease, once no renewal is in flight.

use std::task::Poll;

use tenure_core::{DetachError, Detached};

use super::{Engine, Phase};
use crate::{request_log::Ending, status::Status};

impl Engine {
    /// Tries to detach the lease. A step must follow. If the result is pending, call this again
    /// after the publisher's next notification.
    pub(crate) fn detach(&mut self) -> Poll<Result<Detached, DetachError>> {
        let polled = self.machine.detach(self.context.now());
        self.detaching = polled.is_pending();
        if let Poll::Ready(Ok(Detached { token, .. })) = polled {
            self.phase = self.phase.max(Phase::Ended);
            self.publisher.note_ending(Ending::Detached);
            self.publisher.publish(Status::Released);
            tracing::debug!(lock = %self.context.name, %token, "lease detached");
        }
        polled
    }

    /// Notifies a pending detach once its renewal was answered or has failed.
    pub(super) fn wake_detach(&mut self) {
        if self.detaching && !self.in_flight.has_renewal() {
            self.detaching = false;
            self.publisher.changed().notify_waiters();
        }
    }
}
