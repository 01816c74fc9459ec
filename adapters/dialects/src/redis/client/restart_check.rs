//! Runs the [check for a restart](restart) before the first acquire on each socket.
//!
//! Its script is longer than the buffer, so it cannot be part of the handshake's pipeline.

use core::time::Duration;

use tenure_core::Instant;

use super::{
    error::{Error, HAS_RESTART_CHECK},
    reader::{Kind, Piece},
    request::encode_in,
};
use crate::redis::{
    Answer, Ask as _, Namespace,
    restart::{self, Check, Run, RunId},
    settings::Settings,
};

/// What a connection knows about restarts of its server. In firmware the array is empty, so it takes
/// no RAM, and the methods compile to nothing.
pub(super) struct RestartCheck([State; HAS_RESTART_CHECK as usize]);

#[derive(Clone, Copy)]
struct State {
    /// The check on the current socket.
    step: Step,
    /// The last run that a check has shown, on any socket.
    known: Option<RunId>,
    /// Whether that run followed a restart. A server that refuses writes cannot store the mark.
    is_restarted: bool,
}

#[derive(Clone, Copy)]
enum Step {
    Due,
    InFlight,
    /// The reply has just been read, and the time has yet to be noted.
    Answered(Run),
    Passed {
        run: Run,
        at: Instant,
    },
    /// The server hides its run, or does not allow the check.
    Skipped,
}

impl RestartCheck {
    pub(super) const fn new() -> Self {
        Self([State { step: Step::Due, known: None, is_restarted: false }; _])
    }

    pub(super) fn known_run(&self) -> Option<RunId> {
        self.0.first()?.known
    }

    pub(super) const fn remember(&mut self, run: RunId) {
        if let Some(state) = self.0.first_mut() {
            state.known = Some(run);
        }
    }

    /// Starts again for a new socket.
    pub(super) const fn reset(&mut self) {
        self.set_step(Step::Due);
    }

    /// Starts the check, unless this socket has had it.
    pub(super) const fn start_if_due(&mut self) {
        if let Some(Step::Due) = self.step() {
            self.set_step(Step::InFlight);
        }
    }

    pub(super) const fn is_in_flight(&self) -> bool {
        matches!(self.step(), Some(Step::InFlight))
    }

    /// See [`Setup::encode`](super::setup::Setup::encode).
    #[inline(never)] // A command needs a lot of stack.
    pub(super) fn encode(
        &self,
        namespace: Namespace<'_>,
        from: usize,
        buffer: &mut [u8],
    ) -> (usize, usize) {
        encode_in(namespace, &restart::command(self.known_run()), from, buffer).unwrap_or_default()
    }

    /// Takes the reply. As in the self-check, only a temporary error or a refused login is an error.
    pub(super) fn read(
        &mut self,
        piece: Piece,
        text: &[u8],
        settings: &Settings,
    ) -> Result<(), Error<'static>> {
        let run = match piece.kind {
            Kind::Text => Check.read(Answer::Text(text)).ok_or(Error::Garbled)?,
            Kind::Error if settings.read_error(text).is_ok() => None,
            Kind::Error => return Err(Error::server(text)),
            Kind::Truncated | Kind::Other => return Err(Error::Garbled),
        };

        match (run, self.0.first_mut()) {
            (Some(run), Some(state)) => state.record(run),
            _ => self.set_step(Step::Skipped),
        }
        Ok(())
    }

    /// Notes the time of a reply that has just been read. The server's uptime counts on from then.
    pub(super) const fn note_time(&mut self, now: Instant) {
        if let Some(Step::Answered(run)) = self.step() {
            self.set_step(Step::Passed { run, at: now });
        }
    }

    /// Returns how much longer to hold back an acquire for `ttl`, if at all.
    pub(super) fn hold_back(
        &self,
        now: Instant,
        settings: &Settings,
        ttl: Duration,
    ) -> Option<Duration> {
        let Step::Passed { run, at } = self.step()? else { return None };
        run.hold_back(settings, now.saturating_since(at), ttl)
    }

    const fn step(&self) -> Option<Step> {
        if let Some(state) = self.0.first() { Some(state.step) } else { None }
    }

    const fn set_step(&mut self, step: Step) {
        if let Some(state) = self.0.first_mut() {
            state.step = step;
        }
    }
}

impl State {
    fn record(&mut self, run: Run) {
        let was_restarted = self.is_restarted && self.known == Some(run.id);
        self.is_restarted = run.is_restarted || was_restarted;
        self.known = Some(run.id);
        self.step = Step::Answered(Run { is_restarted: self.is_restarted, ..run });
    }
}
