//! What closing the store does to an acquire.

use tenure_core::{Event, LossReason};

use super::{Engine, Phase, Usage};
use crate::{machine::Stopped, status::Status};

impl Engine {
    /// Ends an active lease or wait, because its store is being closed.
    pub(crate) fn close(&mut self) {
        const LOST: LossReason = LossReason::Closed;
        if self.phase != Phase::Active || self.usage == Usage::Recording {
            return;
        }
        if self.usage == Usage::InUse {
            // Work may still be running, so the lease is reported lost but is not released.
            self.stop_machine();
            self.apply(Event::Lost { reason: LOST });
        } else {
            // No work has the lease yet, so the acquire is cancelled and cleaned up.
            self.usage = Usage::Cancelled;
            self.publisher.publish(Status::Lost { reason: LOST });
            self.give_up();
        }
    }

    /// Like [`close`](Self::close), but also abandons any unfinished release or cleanup, so that
    /// what remains in the store expires.
    pub(crate) fn disconnect(&mut self) {
        if self.usage == Usage::Recording {
            self.usage = Usage::InUse;
        }
        self.close();
        self.stop_machine();
        self.publisher.publish(Status::Released);
    }

    /// Returns `false`, and changes nothing, if closing the store has already cancelled the
    /// acquire.
    pub(crate) fn set_usage(&mut self, usage: Usage) -> bool {
        if self.usage != Usage::Cancelled {
            self.usage = usage;
        }
        self.usage == usage
    }

    /// Stops sending requests. Any lease or queue entry in the store is left to expire.
    pub(super) fn stop_machine(&mut self) {
        self.machine = Box::new(Stopped { release_found_gone: self.machine.release_found_gone() });
        self.phase = Phase::Closed;
        // The lease has ended and the machine is closed, so both flags are true.
        self.in_flight.drop_useless(true, true);
        self.publisher.drop_record();
    }
}
