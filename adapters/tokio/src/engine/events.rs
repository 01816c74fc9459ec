//! Turns the machine's events into the status that callers see.

use tenure_core::{DenyReason, Event, LossReason};

use super::{Engine, Phase, telemetry};
use crate::{
    request_log::Ending,
    status::{Status, TokenWentBack},
};

impl Engine {
    /// Applies one event. It updates the state first and logs afterwards, because a tracing
    /// subscriber or a metrics recorder may panic.
    pub(super) fn apply(&mut self, event: Event) {
        let token = self.token;
        if matches!(event, Event::Lost { .. } | Event::Denied { .. }) {
            self.phase = self.phase.max(Phase::Ended);
        }

        match event {
            Event::Acquired { token, basis } => {
                if !self.is_attempt {
                    self.context.remember(token);
                }
                self.token = Some(token);
                self.granted_at = self.context.now();
                self.reserver = None;
                self.publisher.publish(Status::Held { basis });
                self.announce_grant(token);
                self.forget_failures();
            }
            Event::AtRisk => self.publisher.publish(Status::AtRisk),
            Event::Recovered { basis } => {
                self.forget_failures();
                self.publisher.publish(Status::Held { basis });
            }
            Event::Stopping { until } => self.publisher.publish(Status::Stopping { until }),
            // The lease was granted and lost between two steps, so the caller never had it.
            Event::Lost { reason } if token.is_none() => {
                self.history.get_or_insert_default().denial = Some(denial(reason));
            }
            Event::Lost { reason } => self.publisher.publish(Status::Lost { reason }),
            Event::Released { confirmed } => {
                self.released = Some(confirmed);
                if self.machine.release_found_gone() {
                    self.publisher.note_ending(Ending::Lost);
                }
                self.publisher.publish(Status::Released);

                // At the time limit, the loss has been recorded already.
                let is_unrecorded_loss = self.machine.release_found_gone()
                    && self.publisher.status() == Status::Released;
                if is_unrecorded_loss {
                    let loss = Event::Lost { reason: LossReason::Gone };
                    telemetry::record(loss, &self.context.name, token, None);
                    return;
                }
            }
            Event::Denied { reason } => {
                let history = self.history.get_or_insert_default();
                history.denial = Some(reason);
                history.fast_poller = None;
            }
            Event::TokenWentBack { seen, got } => {
                let history = self.history.get_or_insert_default();
                history.token_went_back.get_or_insert(TokenWentBack { seen, got });
            }
            Event::Closed => self.phase = Phase::Closed,
            _ => {}
        }

        telemetry::record(event, &self.context.name, token, self.last_error());
    }
}

/// Translates a loss for a caller who was never told of the grant.
const fn denial(reason: LossReason) -> DenyReason {
    match reason {
        LossReason::SessionLost | LossReason::SessionUnknown => DenyReason::SessionLost,
        LossReason::ClockWentBack => DenyReason::ClockWentBack,
        LossReason::Expired
        | LossReason::Gone
        | LossReason::TimeLimit
        | LossReason::Forked
        | LossReason::Closed
        | _ => DenyReason::TooLate,
    }
}
