//! Acts on the cause of a refusal: polls often behind a foreign holder (L24), and makes the last
//! try of a wait that only a reservation has kept from the lock (L23).

use tenure_core::{FastPollers, Instant, Refusal};

use super::{Engine, Phase, history::Report, in_flight::Entry};
use crate::{contention::Epoch, process::fork::PerProcess, store_call::Response};

static FAST_POLLERS: PerProcess<FastPollers> = PerProcess::new();

impl Engine {
    /// Limits a single try to the time that a last try has. Call it before the first step.
    pub(crate) fn make_last_try(&mut self) {
        let end = self.context.now().checked_add(Refusal::LAST_TRY_TIMEOUT);
        let end = end.unwrap_or(Instant::NEVER);
        if let Some(lease) = self.machine.lease() {
            lease.limit_wait(end);
        }

        let history = self.history.get_or_insert_default();
        history.until = Some(end);
        history.began = Epoch::begin();
    }

    /// Returns whether this wait makes a last try if it ends as busy.
    pub(crate) fn needs_last_try(&self) -> bool {
        self.history.as_ref().is_some_and(|history| history.refusals.call_for_last_try(()))
    }

    /// Records the cause, if `response` refuses a waiter. The machine must have had the response.
    pub(super) fn note_refusal(&mut self, entry: &Entry, response: &Response) {
        let Some(refusal) = response.refusal() else { return };
        if self.token.is_some() || self.phase != Phase::Active {
            return;
        }
        // No reservation refuses a caller that ignores them.
        let refusal = if self.reserver.is_some() { refusal } else { Refusal::Held };

        let history = self.history.get_or_insert_default();
        if self.is_attempt {
            history.attempt.reports.push(Report::Cause { sent: entry.epoch, refusal });
        } else {
            history.refusals.record((), refusal);
        }

        history.fast_poller = FAST_POLLERS.get().admit(history.fast_poller.take(), refusal);
        if history.fast_poller.is_some()
            && let Some(lease) = self.machine.lease()
        {
            lease.poll_soon();
        }
    }
}
