//! Adapts the core's machine for a lease on one server.

use std::task::Poll;

use tenure_core::{DetachError, Detached, Held, Input, Instant, Lease, LossReason, OpId, Token};
use tenure_store::Answer;

use super::interface::{Machine, Output, loss_after_tick};
use crate::store_call::{Request, Response};

impl Machine for Lease {
    fn handle(&mut self, now: Instant, input: Input) {
        Self::handle(self, now, input);
    }

    fn respond(&mut self, now: Instant, op: OpId, response: Response) {
        if let Response::Store(Answer { reply, as_of, .. }) = response {
            self.handle_reply_first(now, Input::Reply { op, reply, as_of });
        }
    }

    fn poll(&mut self) -> Output {
        lease_output(Self::poll(self))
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

    fn detach(&mut self, now: Instant) -> Poll<Result<Detached, DetachError>> {
        Self::detach(self, now)
    }

    fn renew_soon(&mut self) {
        Self::renew_soon(self);
    }

    fn lease(&mut self) -> Option<&mut Lease> {
        Some(self)
    }

    fn pending_loss(&self, now: Instant) -> Option<LossReason> {
        loss_after_tick(self.clone(), now)
    }
}

pub(super) const fn lease_output(output: tenure_core::Output) -> Output {
    match output {
        tenure_core::Output::Event { event, .. } => Output::Event(event),
        tenure_core::Output::Request { op, kind, respond_by } => {
            Output::Request { op, request: Request::Store(kind), respond_by }
        }
        tenure_core::Output::Wait(due) => Output::Wait(due),
    }
}
