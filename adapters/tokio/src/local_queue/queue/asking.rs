//! Decides when the queue sends a request to the store, and with which waiter's settings.
//!
//! An *attempt* is the queue's acquire, and a *probe* is an extra one that does not wait. A *local
//! holder* is a caller of this process that has the lock. With `is_urgent`, a waiter's timeout
//! calls for an answer, so the queue asks at once.

use std::{sync::Arc, task::Context};

use tenure_core::Wait;
use tenure_store::{HolderUse, WaitNeeds};
use tokio::time::Instant;

use super::LocalQueue;
use crate::{
    contention::{Epoch, reports_progress, wait_needs},
    error::AcquireError,
    local_queue::{attempt::Attempt, caller::Caller},
};

impl LocalQueue {
    /// Starts an attempt if one is due, and otherwise returns when it will be.
    pub(super) fn ask(
        &mut self,
        cx: &Context<'_>,
        now: Instant,
        is_urgent: bool,
    ) -> Option<Instant> {
        let caller = Arc::clone(self.next_to_ask()?);
        if self.must_replace_attempt(&caller) {
            self.cancel_attempt();
        }

        let asked = if self.store_blocks() {
            self.ask_blocking_store(&caller, cx, now, is_urgent)
        } else {
            self.ask_polled_store(&caller, cx, now, is_urgent)
        };
        match asked {
            Ok(due) => due,
            Err(error) => {
                self.fail(&caller, error);
                Some(now)
            }
        }
    }

    /// Runs one attempt, except behind a local holder and during the pause for other processes.
    fn ask_polled_store(
        &mut self,
        caller: &Caller,
        cx: &Context<'_>,
        now: Instant,
        is_urgent: bool,
    ) -> Result<Option<Instant>, AcquireError> {
        if let Some(attempt) = &self.attempt {
            if is_urgent {
                attempt.driver.hint();
            }
            return Ok(None);
        }

        if let Some(due) = self.next_attempt_at(caller)
            && due > now
            && !is_urgent
        {
            return Ok(Some(due));
        }
        self.postpone_check(now);
        self.pause.until = None;

        // Behind a local holder, the queue makes a single try, in case that holder's lease was
        // broken.
        let wait = if self.holder.is_some() { Wait::Once } else { Wait::Forever };
        self.attempt = Some(self.start_attempt(caller, wait, None)?);
        self.poll_attempts(cx, now);
        Ok(None)
    }

    /// Keeps one attempt blocked in the store, and probes whenever the waiters need an answer.
    fn ask_blocking_store(
        &mut self,
        caller: &Caller,
        cx: &Context<'_>,
        now: Instant,
        is_urgent: bool,
    ) -> Result<Option<Instant>, AcquireError> {
        let must_wait = self.holder.is_some() || self.probe.has_finished_one();
        if self.attempt.is_none() && (must_wait || reports_progress(&caller.lock)) {
            let wait = self.blocking_wait(caller);
            let mut attempt = self.start_attempt(caller, wait, self.needs_of(caller))?;
            attempt.is_contended = must_wait;
            self.attempt = self.poll_attempt(attempt, cx, now);
        }

        let Some(due) = self.next_probe_at(caller, now, is_urgent) else { return Ok(None) };
        if due > now {
            return Ok(Some(due));
        }

        self.probe.started(self.start_attempt(caller, Wait::Once, None)?, now);
        self.poll_attempts(cx, now);
        Ok(None)
    }

    /// Returns how long the blocking request may wait. A lone waiter's timeout is passed on to the
    /// store, because cancelling the request would cost its connection.
    fn blocking_wait(&self, caller: &Caller) -> Wait {
        match caller.timeout {
            Some(timeout) if self.waiters.len() == 1 => Wait::Until(timeout.end),
            Some(_) | None => Wait::Forever,
        }
    }

    /// Returns what the store must find out for `caller`, if it reports the progress of a wait.
    fn needs_of(&self, caller: &Caller) -> Option<WaitNeeds> {
        if !reports_progress(&caller.lock) {
            return None;
        }
        // The waiters already know a local holder, and its token.
        if self.holder.is_some() {
            return Some(WaitNeeds::default());
        }

        let end = caller.timeout.map(|timeout| timeout.end);
        Some(wait_needs(&caller.lock, &self.outcomes, end))
    }

    /// Returns whether a new waiter wants to hear of a holder, but neither an earlier reply nor the
    /// running attempt will tell it soon.
    pub(super) fn needs_own_probe(&self, caller: &Caller) -> bool {
        let is_quiet = |needs: WaitNeeds| needs.holder == HolderUse::AtTimeout;
        self.attempt.as_ref().and_then(|attempt| attempt.needs).is_some_and(is_quiet)
            && self.outcomes.obstacle(Epoch::default()).is_none()
            && self.needs_of(caller).is_some_and(|needs| !is_quiet(needs))
    }

    fn next_probe_at(&self, caller: &Caller, now: Instant, is_urgent: bool) -> Option<Instant> {
        if self.probe.running.is_some() {
            return None;
        }
        if self.attempt.is_none() || is_urgent || self.probe.is_wanted {
            return Some(now);
        }

        // Only a reply ends an outage, and the blocked attempt gets none while the lock is held.
        let is_down = matches!(self.outcomes.obstacle(Epoch::default()), Some(Err(_)));
        let (_, longest_poll_pause) = caller.lock.config.poll_pause();
        is_down.then(|| self.probe.next_at(longest_poll_pause, now))
    }

    /// Returns the waiter whose settings the next attempt has. That is the first, or while requests
    /// time out, the first that allows them more time.
    fn next_to_ask(&self) -> Option<&Arc<Caller>> {
        if let Some(too_short) = self.slow_link.too_short()
            && let Some(caller) = self.waiters.first_with_more_than(too_short)
        {
            return Some(caller);
        }
        self.waiters.first()
    }

    /// Returns whether the running attempt must give way to one with the settings of `next`.
    fn must_replace_attempt(&self, next: &Caller) -> bool {
        let Some(attempt) = &self.attempt else { return false };
        if next.lock.has_settings_of(attempt.lock()) {
            return false;
        }

        if self.slow_link.suits(attempt.lock().config.attempt_timeout()) {
            // The store answers again, so the waiter that was overtaken gets its place back.
            attempt.overtakes && attempt.is_contended
        } else {
            self.slow_link.suits(next.lock.config.attempt_timeout())
        }
    }

    /// Returns when the local holder is to be checked, or else when the pause for others ends.
    fn next_attempt_at(&self, caller: &Caller) -> Option<Instant> {
        let Some(holder) = self.holder else { return self.pause.until };
        let (_, longest_poll_pause) = caller.lock.config.poll_pause();
        Some(holder.checked_at + longest_poll_pause)
    }

    fn start_attempt(
        &self,
        caller: &Caller,
        wait: Wait,
        needs: Option<WaitNeeds>,
    ) -> Result<Attempt, AcquireError> {
        let overtakes = !self.waiters.is_first(caller);
        Attempt::start(&caller.lock, wait, overtakes, self.outcomes.clone(), needs)
    }
}
