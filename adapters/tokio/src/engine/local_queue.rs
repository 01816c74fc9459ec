//! Keeps an engine's place among the waiters and holders of its process.

use std::{task::Context, time::Duration};

use tenure_core::{Input, Instant, Token, Wait, Waiting};

use super::{Engine, Phase, Step, metrics};
use crate::{
    local_queue::{Mode, Turn, Waiter, holders, report_release},
    status::Status,
};

/// What the local waiters know of an engine's lease.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Announced {
    /// They are told nothing, or nothing more.
    Never,
    NotYet,
    Held,
    Releasing,
}

impl Engine {
    /// Makes the acquire take turns with the others of its process, if the store is of a kind for that.
    /// A caller that cannot wait always asks the store. Call it before the first step.
    pub(crate) fn queue_locally(&mut self, mode: Mode, wait: Wait) {
        let waiting = self.context.config.waiting();
        let races = matches!(waiting, Waiting::Poll | Waiting::PollAndWatch)
            && mode != Mode::Reader
            && self.context.store.uses_background_thread();
        if races {
            self.announced = Announced::NotYet;
        }
        if (races || waiting == Waiting::Queue) && (wait == Wait::Forever || self.until().is_some())
        {
            self.joins_as = Some(mode);
        }
    }

    /// Returns the whole step if it is not this waiter's turn. The machine is then not polled, so it
    /// sends nothing.
    pub(super) fn wait_for_turn(&mut self, cx: &Context<'_>) -> Option<Step> {
        // Only now, so that one thread creates, uses and frees the queue.
        if let Some(mode) = self.joins_as.take() {
            self.history.get_or_insert_default().waiter = Some(Waiter::new(&self.context, mode));
        }
        let until = self.until();
        let waiter =
            self.history.as_mut()?.waiter.as_mut().filter(|_| self.phase == Phase::Active)?;
        let now = self.context.now();
        let time_left = until.map_or(Duration::MAX, |until| until.saturating_since(now));
        match waiter.turn(cx, time_left, self.in_flight.is_empty()) {
            Turn::Wait(delay) if self.in_flight.is_empty() => {
                self.adopt_obstacle();
                let due = now.checked_add(delay.min(time_left));
                // The machine ends the wait.
                (!time_left.is_zero())
                    .then(|| Step { sleep: self.plan_sleep(now, due), renewal: None })
            }
            Turn::AskNow => {
                self.machine.handle(now, Input::Hint);
                None
            }
            Turn::Ask | Turn::Wait(_) => None,
        }
    }

    /// Leaves the local queue as the holder.
    pub(super) fn announce_grant(&mut self, token: Token) {
        if self.announced == Announced::NotYet {
            self.announced = Announced::Held;
            holders::add(&self.context, token);
        }
        if let Some(queue) = self.take_waiter().and_then(Waiter::granted) {
            self.publisher.keep_until_end(queue);
        }
    }

    /// Tells the local waiters if the wait or the lease has ended.
    pub(super) fn announce_end(&mut self) {
        if !self.has_ended() {
            return;
        }
        let Some(token) = self.token else { return drop(self.take_waiter()) };
        if self.announced == Announced::Held {
            self.announced = Announced::Releasing;
            holders::remove(&self.context, token);
            report_release(&self.context, false);
        }
        if self.announced == Announced::Releasing
            && matches!(self.publisher.status(), Status::Lost { .. } | Status::Released)
        {
            self.announced = Announced::Never;
            report_release(&self.context, true);
        }
    }

    /// Takes what the store has told another waiter as this one's answer.
    fn adopt_obstacle(&mut self) {
        let Some((obstacle, is_new)) = self.waiter().and_then(Waiter::obstacle) else {
            return;
        };
        let history = self.history.get_or_insert_default();
        history.found_busy = obstacle.is_ok();
        match obstacle {
            Ok(contended) => {
                history.was_refused |= history.waiter.as_ref().is_some_and(Waiter::needs_turnstile);
                if history.contended.replace(contended).is_none() {
                    metrics::contended();
                }
                // With a queue in the store, the callback means that the waiter has its entry.
                if is_new && self.context.config.waiting() != Waiting::Queue {
                    self.context.notify_contended(contended);
                }
            }
            Err(error) => {
                let error = history.last_error.insert(error);
                if is_new {
                    self.context.notify_failure(error);
                }
            }
        }
    }

    pub(super) fn waiter(&mut self) -> Option<&mut Waiter> {
        self.history.as_mut()?.waiter.as_mut()
    }

    fn take_waiter(&mut self) -> Option<Waiter> {
        self.history.as_mut()?.waiter.take()
    }

    /// Returns when the caller's wait ends, if it has a timeout that had not passed at its start.
    pub(super) fn until(&self) -> Option<Instant> {
        self.history.as_ref()?.until
    }
}
