//! Connects a client to the monitor (`tests/verification/proof/monitor`), which checks that the
//! client's machine behaves as the formally proved model allows.

use std::time::Duration;

use tenure_core::{Held, Instant};
use tenure_monitor::{Monitor, Received, Sent, Settings};

use crate::{
    machine::{AnyInput, AnyOutput},
    scenario::{ClientPlan, Kind},
    violation::Violation,
};

/// A monitor, or the first violation that it found.
///
/// The violation is reported only at the end of the run. A broken invariant, such as an overlap of
/// two holders, is more informative, and so gets the chance to be reported first.
#[derive(Debug)]
pub(crate) struct DeferredMonitor(Result<Monitor, tenure_monitor::Violation>);

impl DeferredMonitor {
    pub(crate) const fn new(monitor: Monitor) -> Self {
        Self(Ok(monitor))
    }

    pub(crate) fn for_client(kind: Kind, plan: &ClientPlan) -> Self {
        let settings = Settings {
            ttl: plan.config.ttl(),
            grace: Duration::from_micros(plan.grace),
            drift_ppm: plan.deductions.drift,
            margin: Duration::from_micros(plan.deductions.quantum + plan.deductions.margin),
        };
        Self::new(if kind.is_quorum() {
            Monitor::quorum(settings, kind.sites())
        } else {
            Monitor::lease(settings)
        })
    }

    /// Starts to monitor the client's new machine, unless the old one has left a violation.
    pub(crate) fn restart(&mut self, kind: Kind, plan: &ClientPlan) {
        if self.0.is_ok() {
            *self = Self::for_client(kind, plan);
        }
    }

    /// Tells the monitor that the machine has handled `input`.
    pub(crate) fn handled(&mut self, now: Instant, input: AnyInput, held: Option<Held>) {
        let input =
            input.input().map(Received::from).or_else(|| input.quorum_input().map(Received::from));
        self.check(|monitor| monitor.handled(now, input.unwrap_or_default(), held));
    }

    /// Tells the monitor that the machine has returned `output`.
    pub(crate) fn polled(&mut self, output: AnyOutput, held: Option<Held>) {
        let output =
            output.output().map(Sent::from).or_else(|| output.quorum_output().map(Sent::from));
        self.check(|monitor| monitor.polled(output.unwrap_or_default(), held));
    }

    /// Runs `step` on the monitor and keeps its violation, unless there is one already.
    pub(crate) fn check(
        &mut self,
        step: impl FnOnce(&mut Monitor) -> Result<(), tenure_monitor::Violation>,
    ) {
        if let Ok(monitor) = &mut self.0
            && let Err(violation) = step(monitor)
        {
            self.0 = Err(violation);
        }
    }

    pub(crate) fn result(&self) -> Result<(), Violation> {
        let Err(violation) = &self.0 else { return Ok(()) };
        Err(Violation { invariant: "monitor", why: violation.to_string() })
    }
}
