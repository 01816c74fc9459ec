use std::sync::Arc;

use tenure_core::{Event, Held, Input, Instant, Lease, LossReason, OpId, TimeLimit, Token};

use super::interface::{Machine, Output};
use crate::store_call::Response;

/// Applies the core's [`TimeLimit`] to any machine.
pub(super) struct TimeLimited {
    inner: Box<dyn Machine>,
    limit: TimeLimit,
    now: Instant,
    unreported_loss: Option<Event>,
}

impl TimeLimited {
    pub(super) fn new(inner: Box<dyn Machine>, limit: TimeLimit) -> Self {
        Self { inner, limit, now: Instant::ZERO, unreported_loss: None }
    }

    /// Ends the lease at the limit, before the inner machine can send another renewal.
    fn advance(&mut self, now: Instant) {
        self.now = now;
        if now >= self.limit.end()
            && let Some(loss) = self.limit.poll(now)
        {
            // If the lease has expired as well, the inner machine reports that.
            let is_still_held = self.inner.held(now).is_some();
            self.unreported_loss = is_still_held.then_some(loss);
            self.inner.handle(now, Input::Release);
        }
    }
}

impl Machine for TimeLimited {
    fn handle(&mut self, now: Instant, input: Input) {
        self.advance(now);
        if input == Input::Release {
            self.limit.cancel();
        }
        self.inner.handle(now, input);
    }

    fn respond(&mut self, now: Instant, op: OpId, response: Response) {
        self.advance(now);
        self.inner.respond(now, op, response);
    }

    fn poll(&mut self) -> Output {
        if let Some(loss) = self.unreported_loss.take() {
            return Output::Event(loss);
        }
        loop {
            match self.inner.poll() {
                Output::Event(event) => {
                    if let Some(event) = self.limit.filter(self.now, event) {
                        return Output::Event(event);
                    }
                }
                Output::Wait(due) => {
                    if let Some(event) = self.limit.poll(self.now) {
                        return Output::Event(event);
                    }
                    return Output::Wait([due, self.limit.due()].into_iter().flatten().min());
                }
                request @ Output::Request { .. } => return request,
            }
        }
    }

    fn held(&self, now: Instant) -> Option<Held> {
        let mut held = self.inner.held(now)?;
        if now >= self.limit.end() {
            return None;
        }

        held.basis = self.limit.cap(held.basis);
        Some(held)
    }

    fn remember(&mut self, token: Token) {
        self.inner.remember(token);
    }

    fn release_found_gone(&self) -> bool {
        self.inner.release_found_gone()
    }

    fn renew_soon(&mut self) {
        self.inner.renew_soon();
    }

    fn lease(&mut self) -> Option<&mut Lease> {
        self.inner.lease()
    }

    fn pending_loss(&self, now: Instant) -> Option<LossReason> {
        let unhandled = self.limit.due().is_some() && now >= self.limit.end();
        let reached = self.unreported_loss.is_some() || unhandled;
        self.inner.pending_loss(now).or_else(|| reached.then_some(LossReason::TimeLimit))
    }

    fn proclaim(&mut self, now: Instant, value: Arc<[u8]>) {
        self.advance(now);
        self.inner.proclaim(now, value);
    }

    fn time_limit(&mut self) -> Option<&mut TimeLimit> {
        Some(&mut self.limit)
    }

    fn deadline(&self, now: Instant) -> Option<Instant> {
        self.held(now)?;
        let deadline = self.inner.deadline(now).unwrap_or(Instant::NEVER).min(self.limit.end());
        (deadline != Instant::NEVER).then_some(deadline)
    }
}
