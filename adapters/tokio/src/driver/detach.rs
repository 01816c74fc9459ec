//! The driver's part in turning a lease into a ticket.

use std::task::Poll;

use tenure_core::{DetachError, Detached};

use super::view::LeaseView;
use crate::engine::Engine;

impl LeaseView {
    /// Detaches the lease. That happens in the poll that returns the grant, so a future that is
    /// dropped leaves the lease held.
    pub(crate) async fn detach(&self) -> Result<Detached, DetachError> {
        let changed = self.with_engine(|engine| engine.publisher().changed());
        let changed = changed.ok_or(DetachError::NotHeld)?;
        loop {
            let notified = changed.notified();
            let polled = self.with_engine(Engine::detach).ok_or(DetachError::NotHeld)?;
            self.task.wake();
            if let Poll::Ready(outcome) = polled {
                return outcome;
            }
            notified.await;
        }
    }
}
