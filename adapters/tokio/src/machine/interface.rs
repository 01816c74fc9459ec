//! The trait through which the engine drives any of the core's machines.

use std::{sync::Arc, task::Poll};

use tenure_core::{
    Basis, DetachError, Detached, Event, Held, Input, Instant, Lease, LossReason, OpId, TimeLimit,
    Token,
};

use crate::store_call::{Request, Response};

/// The state machine of one acquire, from the first request to the release.
pub(crate) trait Machine: Send {
    /// Applies an input that is not a response.
    fn handle(&mut self, now: Instant, input: Input);

    /// Applies the response to one of this machine's requests.
    fn respond(&mut self, now: Instant, op: OpId, response: Response);

    fn poll(&mut self) -> Output;

    fn held(&self, now: Instant) -> Option<Held>;

    fn remember(&mut self, token: Token);

    /// See [`tenure_core::Lease::release_found_gone`].
    fn release_found_gone(&self) -> bool;

    /// Returns the loss that the machine would report if it were told the time `now`.
    fn pending_loss(&self, now: Instant) -> Option<LossReason>;

    /// Replaces the value that a leader publishes. Other machines have none.
    fn proclaim(&mut self, _now: Instant, _value: Arc<[u8]>) {}

    /// See [`tenure_core::Lease::detach`]. Callers refuse the other machines first.
    fn detach(&mut self, _now: Instant) -> Poll<Result<Detached, DetachError>> {
        Poll::Ready(Err(DetachError::NotHeld))
    }

    /// See [`tenure_core::Lease::renew_soon`]. A quorum outlasts the restart of a node.
    fn renew_soon(&mut self) {}

    /// Returns the lease of a lock on one server, to adjust its wait.
    fn lease(&mut self) -> Option<&mut Lease> {
        None
    }

    /// Returns the time limit, if the machine has one.
    fn time_limit(&mut self) -> Option<&mut TimeLimit> {
        None
    }

    /// Returns the deadline, if the lease is held and has one.
    fn deadline(&self, now: Instant) -> Option<Instant> {
        if let Basis::Term { until } = self.held(now)?.basis { Some(until) } else { None }
    }
}

pub(crate) enum Output {
    Event(Event),
    Request { op: OpId, request: Request, respond_by: Instant },
    Wait(Option<Instant>),
}

/// Implements [`Machine::pending_loss`] on a copy of the machine.
pub(super) fn loss_after_tick(mut copy: impl Machine, now: Instant) -> Option<LossReason> {
    copy.handle(now, Input::Tick);
    // A loss is reported before any other output.
    if let Output::Event(Event::Lost { reason }) = copy.poll() { Some(reason) } else { None }
}
