//! The state that all clients of a run share: the servers, the resource and the checks.

use std::{
    fmt,
    sync::{Arc, Mutex},
};

use tenure_support::locked;

use crate::{
    ledger::Ledger,
    report::Report,
    resource::Resource,
    servers::Servers,
    time::{Micros, RealTime},
};

/// A shared handle to the run's time and [`State`].
#[derive(Clone, Debug)]
pub(crate) struct World {
    time: RealTime,
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
pub(crate) struct State {
    pub(crate) servers: Servers,
    pub(crate) resource: Resource,
    pub(crate) ledger: Ledger,
    pub(crate) report: Report,
}

impl World {
    pub(crate) fn new(time: RealTime, state: State) -> Self {
        Self { time, state: Arc::new(Mutex::new(state)) }
    }

    /// Returns a number that no other run has at the same time.
    pub(crate) fn address(&self) -> usize {
        Arc::as_ptr(&self.state).addr()
    }

    /// Adds a line to the trace.
    pub(crate) fn note(&self, line: fmt::Arguments<'_>) {
        let report = &mut locked(&self.state).report;
        report.now = self.time.now();
        report.note(line);
    }

    /// Runs one atomic step, and then checks every valid holder against the server.
    pub(crate) fn step<T>(&self, step: impl FnOnce(&mut State, Micros) -> T) -> T {
        let state = &mut *locked(&self.state);
        let now = self.time.now();
        state.report.now = now;
        let result = step(state, now);
        state.ledger.check_cover(&state.servers, &mut state.report);
        result
    }
}
