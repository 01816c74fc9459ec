//! Checks the events and timers that a machine gives to the holder of a lease with a TTL.
//!
//! An application may stop its work by these alone, without ever calling `held`, so they must agree
//! with the deadline that `held` returns.

use tenure_core::Instant;

use crate::{
    guard::{Checked, Violation, check},
    messages::Report,
    settings::Settings,
};

/// Follows one grant. It takes its deadlines from `held`, after they have been checked against the
/// proved model.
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

    /// Checks that the grace period has not begun. A lease may be granted or extended only before
    /// then.
    pub(crate) fn renews(&self, now: Instant) -> Checked {
        check("renews", &[(now < self.grace_start(), "the grace period has not begun")])
    }

    /// Records a new deadline, and checks that an extension does not come too late.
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

    /// Checks the deadline in an event, or the wake-up time in a `Wait`.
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
