//! Keeps an engine's place among the waiters and holders of its process.

use std::{task::Context, time::Duration};

use tenure_core::{Input, Instant, Token, Wait, Waiting};

use super::{Engine, Phase, Step, Usage, metrics};
use crate::{
    contention::{
        Mode,
        holders::{self, Release},
    },
    status::Status,
    store_queue::{NextAction, Observation, StoreWaiter},
};

/// What this process's other waiters have been told about an engine's lease.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Announced {
    /// The lease is not announced, or its end has been announced.
    Never,
    /// The lease will be announced when it is granted.
    NotYet,
    /// The grant has been announced.
    Held,
    /// The start of the release has been announced, but not its end.
    Releasing,
}

impl Engine {
    /// Coordinates the acquire with the others of its process, if the store's kind of waiting
    /// allows it. A caller that cannot wait always asks the store. Call it before the first step.
    pub(crate) fn queue_locally(&mut self, mode: Mode, wait: Wait) {
        if mode.uses_local_queue(&self.context) {
            self.announced = Announced::NotYet;
        }

        let can_wait = wait == Wait::Forever || self.until().is_some();
        if self.context.config.waiting() == Waiting::Queue && can_wait {
            self.joins_as = Some(mode);
        }
    }

    /// If this waiter may not ask the store yet, returns a [`Step`] that only sleeps. The machine
    /// is then not polled, so it sends nothing.
    pub(super) fn wait_in_queue(&mut self, cx: &Context<'_>) -> Option<Step> {
        // The waiter joins in its first step, so that one thread creates, uses and frees the queue.
        if let Some(mode) = self.joins_as.take() {
            let outcomes = self.outcomes();
            self.history.get_or_insert_default().waiter =
                Some(StoreWaiter::new(&self.context, mode, outcomes));
        }
        if self.phase != Phase::Active {
            return None;
        }

        let until = self.until();
        let waiter = self.history.as_mut()?.waiter.as_mut()?;
        let now = self.context.now();
        let time_left = until.map_or(Duration::MAX, |until| until.saturating_since(now));

        match waiter.next_action(cx) {
            NextAction::Wait(delay) if self.in_flight.is_empty() => {
                self.adopt_obstacle();
                if time_left.is_zero() {
                    // The machine ends the wait.
                    return None;
                }

                let due = now.checked_add(delay.min(time_left));
                Some(Step { sleep: self.plan_sleep(now, due), renewal: None })
            }
            NextAction::AskNow => {
                self.machine.handle(now, Input::Hint);
                None
            }
            NextAction::Ask | NextAction::Wait(_) => None,
        }
    }

    /// Tells the local waiters that the lock is held.
    pub(super) fn announce_grant(&mut self, token: Token) {
        if self.announced == Announced::NotYet {
            self.announced = Announced::Held;
            holders::add(&self.context, token);
        }

        if let Some(waiter) = self.take_waiter() {
            waiter.granted();
        }
    }

    /// Tells the local waiters if the wait or the lease has ended.
    pub(super) fn announce_end(&mut self) {
        if !self.has_ended() {
            return;
        }
        let Some(token) = self.token else {
            drop(self.take_waiter());
            return;
        };

        if self.announced == Announced::Held {
            self.announced = Announced::Releasing;
            holders::remove(&self.context, token);
            let was_used = self.usage != Usage::Acquiring;
            holders::report(&self.context, Release::Begun { was_used });
        }

        let is_over = matches!(self.publisher.status(), Status::Lost { .. } | Status::Released);
        if self.announced == Announced::Releasing && is_over {
            self.announced = Announced::Never;
            holders::report(&self.context, Release::Ended);
        }
    }

    /// Uses the refusal or failure that another waiter got as this waiter's answer.
    fn adopt_obstacle(&mut self) {
        let Some(waiter) = self.waiter() else { return };
        let Some(Observation { obstacle, has_new_failure }) = waiter.observe() else { return };
        let needs_turnstile = waiter.needs_turnstile();

        let history = self.history.get_or_insert_default();
        match obstacle {
            // `on_contended` is not called. With a store's queue, that callback means that this
            // waiter has its own entry.
            Ok(contended) => {
                if needs_turnstile {
                    history.was_refused = true;
                }
                if history.contended.is_none() {
                    metrics::contended();
                }
                history.contended = Some(contended);
            }
            Err(error) => {
                let error = history.last_error.insert(error);
                if has_new_failure {
                    self.context.notify_failure(error);
                }
            }
        }
    }

    pub(super) fn waiter(&mut self) -> Option<&mut StoreWaiter> {
        self.history.as_mut()?.waiter.as_mut()
    }

    fn take_waiter(&mut self) -> Option<StoreWaiter> {
        self.history.as_mut()?.waiter.take()
    }

    /// Returns when the caller's wait ends, if it has a timeout that had not passed at its start.
    pub(super) fn until(&self) -> Option<Instant> {
        self.history.as_ref()?.until
    }
}
