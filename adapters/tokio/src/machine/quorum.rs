//! Adapts the core's machine for a lease on a quorum of servers.

use tenure_core::{
    Held, Input, Instant, LossReason, OpId, Quorum, QuorumInput, QuorumOutput, Token,
};

use super::interface::{Machine, Output, loss_after_tick};
use crate::store_call::{Request, Response};

impl<const N: usize> Machine for Quorum<N> {
    fn handle(&mut self, now: Instant, input: Input) {
        self.handle_reply_first(now, quorum_input(input));
    }

    fn respond(&mut self, now: Instant, op: OpId, response: Response) {
        if let Response::Node(reply) = response {
            self.handle_reply_first(now, QuorumInput::Reply { op, reply });
        }
    }

    fn poll(&mut self) -> Output {
        quorum_output(Self::poll(self))
    }

    fn held(&self, now: Instant) -> Option<Held> {
        Self::held(self, now)
    }

    fn remember(&mut self, token: Token) {
        Self::remember(self, token);
    }

    fn release_found_gone(&self) -> bool {
        Self::release_found_gone(self)
    }

    fn pending_loss(&self, now: Instant) -> Option<LossReason> {
        loss_after_tick(self.clone(), now)
    }
}

pub(super) const fn quorum_input(input: Input) -> QuorumInput {
    match input {
        Input::Acquire { entropy, wait } => QuorumInput::Acquire { entropy, wait },
        Input::Release => QuorumInput::Release,
        Input::Cancel => QuorumInput::Cancel,
        Input::Hint => QuorumInput::Hint,
        Input::Failed { op, failure } => QuorumInput::Failed { op, failure },
        // Nodes have no sessions, and their replies arrive through `respond`.
        Input::SessionLost { .. } | Input::Reply { .. } | Input::Tick => QuorumInput::Tick,
    }
}

pub(super) const fn quorum_output(output: QuorumOutput) -> Output {
    match output {
        QuorumOutput::Event { event, .. } => Output::Event(event),
        QuorumOutput::Request { node, op, kind, respond_by } => {
            Output::Request { op, request: Request::Node { node, kind }, respond_by }
        }
        QuorumOutput::Wait(due) => Output::Wait(due),
    }
}
