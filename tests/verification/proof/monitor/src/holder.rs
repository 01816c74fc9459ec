//! What a machine tells the holder of a lease with a TTL. Hosts stop their work by these events and
//! timers, and need not call `held`.

use tenure_core::Instant;

use crate::{
    guard::{Checked, Violation, check},
    messages::Report,
    settings::Settings,
};

/// Follows one grant. Its deadlines are those of `held`, which the model's guards have checked.
#[derive(Clone, Debug)]
pub(crate) struct Holder {
    settings: Settings,
    first_deadline: Instant,
    deadline: Instant,
    is_stopping: bool,
}

impl Holder {
    pub(crate) const fn new(settings: Settings, deadline: Instant) -> Self {
        Self { settings, first_deadline: deadline, deadline, is_stopping: false }
    }

    /// Checks that there is still time to work, as there must be for a grant or a later deadline.
    pub(crate) fn renews(&self, now: Instant) -> Checked {
        check("renews", &[(now < self.grace_start(), "the grace period has not begun")])
    }

    pub(crate) fn move_deadline(
        &mut self,
        now: Instant,
        deadline: Instant,
    ) -> Result<(), Violation> {
        if deadline > self.deadline {
            self.renews(now)?;
        }
        self.deadline = deadline;
        Ok(())
    }

    pub(crate) fn report(&mut self, now: Instant, report: Report) -> Checked {
        match report {
            Report::Acquired { until } => {
                check("acquired", &[(until == self.first_deadline, "it has the grant's deadline")])
            }
            Report::Recovered { until } => {
                check("recovered", &[(until == self.deadline, "it has the current deadline")])
            }
            Report::Stopping { until } => {
                self.is_stopping = true;
                let conditions = [
                    (until == self.deadline, "it has the current deadline"),
                    (now >= self.grace_start(), "the grace period has begun"),
                ];
                check("stopping", &conditions)
            }
            Report::Wait { until } => {
                let next = if self.is_stopping { self.deadline } else { self.grace_start() };
                let conditions = [
                    (now < next, "`Stopping` is reported when the grace period begins"),
                    (until <= next, "it wakes for the grace period and for the deadline"),
                ];
                check("sleeps", &conditions)
            }
        }
    }

    fn grace_start(&self) -> Instant {
        self.settings.grace_start(self.deadline)
    }
}
