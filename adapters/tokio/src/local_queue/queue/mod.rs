//! One lock's queue: what it does at each release, reply and timeout, and who gets the grant.

mod asking;

use std::{sync::Arc, task::Context};

use tenure_core::{SlowLink, TimedOut, Token, Wait, Waiting};
use tenure_store::StoreError;
use tokio::time::Instant;

use super::{
    attempt::Attempt,
    caller::Caller,
    last_tries::LastTries,
    pause::Pause,
    probe::Probe,
    waiters::{Used, Waiters},
};
use crate::{
    contention::{
        Demand, Epoch, Obstacle, Outcomes,
        holders::{self, Release, Releases},
        reports_progress, timeout_error,
    },
    context::{Contended, LockContext},
    driver::Driver,
    engine::Report,
    error::AcquireError,
    store_call,
    wakes::Wakes,
};

/// How many grants are rushed after a caller has given up between its grant and its guard, which is
/// a sign of overload (L15). A *rushed* grant does not wait for optional requests, and passes over
/// multi-locks that are short of time.
///
/// The rush must end so that those multi-locks are served again. A lasting overload therefore
/// wastes one grant after each rush.
const RUSHED_GRANTS: u8 = 20;

/// The waiters of this process for one lock, and the acquire that runs on their behalf.
pub(super) struct LocalQueue {
    /// Any lock of this store and name.
    lock: Arc<LockContext>,
    waiters: Waiters,
    attempt: Option<Attempt>,
    probe: Probe,
    outcomes: Outcomes,
    releases: Releases,
    /// A caller of this process that holds the lock, or is releasing it.
    holder: Option<Holder>,
    pause: Pause,
    slow_link: SlowLink,
    last_tries: LastTries,
    /// How many more grants are rushed. See [`RUSHED_GRANTS`].
    rushed_grants: u8,
}

/// When the queue learned of a local holder, or last checked it with the store.
#[derive(Clone, Copy)]
struct Holder {
    checked_at: Instant,
}

impl LocalQueue {
    pub(super) fn new(lock: Arc<LockContext>) -> Self {
        Self {
            waiters: Waiters::default(),
            attempt: None,
            probe: Probe::default(),
            outcomes: Outcomes::of(&lock),
            releases: Releases::of(&lock),
            holder: None,
            pause: Pause::default(),
            slow_link: SlowLink::default(),
            last_tries: LastTries::default(),
            rushed_grants: 0,
            lock,
        }
    }

    /// Creates the queue of a waiter whose `attempt` is already running.
    pub(super) fn with_attempt(caller: Arc<Caller>, attempt: Attempt) -> Self {
        let mut queue = Self::new(Arc::clone(&caller.lock));
        queue.join(caller);
        attempt.driver.report_to(queue.outcomes.clone());
        queue.attempt = Some(attempt);
        queue
    }

    pub(super) fn join(&mut self, caller: Arc<Caller>) {
        if !self.is_idle() {
            self.outcomes.queued();
        }
        if self.needs_own_probe(&caller) {
            self.probe.is_wanted = true;
        }
        self.waiters.add(caller);
    }

    /// Removes a waiter. The attempt goes on for as long as any waiter can use its grant.
    pub(super) fn leave(&mut self, id: Epoch) {
        self.waiters.remove(id);

        self.cancel_spare_attempts();
    }

    /// Returns whether the queue can be dropped.
    pub(super) fn is_idle(&self) -> bool {
        // Two callers that alternate leave the queue empty at each grant, and must still pause.
        let may_owe_pause = self.holder.is_some() && self.pause.has_streak();
        self.waiters.is_empty() && !may_owe_pause
    }

    /// Does what can be done now, and returns when to step again at the latest.
    pub(super) fn step(&mut self, cx: &Context<'_>) -> Option<Instant> {
        let now = Instant::now();
        if self.lock.store.is_closed() {
            while let Some(caller) = self.waiters.first().cloned() {
                self.fail(&caller, AcquireError::Failed(store_call::closed()));
            }
        }

        for release in self.releases.take(cx) {
            self.released(release, now);
        }
        self.poll_attempts(cx, now);
        self.find_holder(now);

        let is_urgent = self.apply_timeouts(now);
        let next_attempt = self.ask(cx, now, is_urgent);
        if self.attempt.as_ref().is_some_and(|attempt| attempt.is_contended) {
            self.waiters.hold_off_readers();
        }

        [next_attempt, self.waiters.next_alarm()].into_iter().flatten().min()
    }

    fn fail(&mut self, caller: &Caller, error: AcquireError) {
        // The caller leaves before it is told, so that if it then exits, the exit waits for the
        // attempt's cleanup.
        self.leave(caller.since);
        caller.fail(error);
    }

    /// Cancels each attempt whose grant no waiter could use.
    fn cancel_spare_attempts(&mut self) {
        for running in [&mut self.attempt, &mut self.probe.running] {
            if let Some(attempt) = running
                && self.waiters.receiver(attempt.lock()).is_none()
            {
                *running = None;
            }
        }
    }

    fn store_blocks(&self) -> bool {
        self.lock.config.waiting() == Waiting::Block
    }

    fn cancel_attempt(&mut self) {
        self.attempt = None;
    }

    /// Starts the interval until the next check of the local holder, if there is one.
    const fn postpone_check(&mut self, now: Instant) {
        if let Some(holder) = &mut self.holder {
            holder.checked_at = now;
        }
    }

    fn released(&mut self, release: Release, now: Instant) {
        // A request that is under way would take the lock during the pause.
        if self.pause.due().is_some() {
            self.cancel_attempt();
        }

        match release {
            Release::Begun { was_used } => {
                if !was_used {
                    self.rushed_grants = RUSHED_GRANTS;
                }
                self.postpone_check(now);
            }
            Release::Ended => {
                self.holder = None;
                self.pause.released();
                if let Some(attempt) = &self.attempt {
                    attempt.driver.hint();
                }
            }
        }
    }

    fn poll_attempts(&mut self, cx: &Context<'_>, now: Instant) {
        if let Some(probe) = self.probe.running.take() {
            self.probe.running = self.poll_attempt(probe, cx, now);
        }
        if let Some(attempt) = self.attempt.take() {
            self.attempt = self.poll_attempt(attempt, cx, now);
        }
    }

    /// Acts on what the attempt reports, and returns it unless it has ended.
    fn poll_attempt(
        &mut self,
        mut attempt: Attempt,
        cx: &Context<'_>,
        now: Instant,
    ) -> Option<Attempt> {
        let (reports, decision) = attempt.driver.poll_attempt(cx);

        for report in reports {
            match report {
                Report::Replied { took } => self.slow_link.replied(took),
                Report::TimedOut { after } => {
                    let limit = attempt.lock().config.attempt_timeout();
                    self.slow_link.timed_out(TimedOut { limit, after });
                }
                Report::Refused(holder) => self.refused(&mut attempt, holder),
                Report::Stalled => attempt.is_contended = true,
                Report::Cause { sent, refusal } => self.last_tries.refused(sent, refusal),
                Report::Failed { error, is_down } => self.request_failed(&attempt, error, is_down),
            }
        }

        match decision {
            None => return Some(attempt),
            Some(Ok(token)) => self.granted(attempt, token, now),
            Some(Err(error)) => self.denied(attempt, error),
        }
        None
    }

    fn refused(&mut self, attempt: &mut Attempt, holder: Contended) {
        if attempt.wait != Wait::Once {
            attempt.is_contended = true;

            // Another process has held the lock. One node's answer does not show that.
            let is_quorum = self.lock.store.nodes().is_some();
            if !is_quorum {
                self.pause.streak.found_other_holder();
            }
        }

        let all_were_told = self.waiters.notify_all(Ok(holder));
        if !all_were_told {
            self.notify_receiver(attempt, &Ok(holder));
        }
    }

    fn request_failed(&mut self, attempt: &Attempt, error: StoreError, is_down: bool) {
        if is_down {
            self.waiters.notify_all(Err(error));
        } else {
            self.notify_receiver(attempt, &Err(error));
        }
    }

    fn notify_receiver(&self, attempt: &Attempt, obstacle: &Obstacle) {
        if let Some(caller) = self.waiters.receiver(attempt.lock()) {
            caller.notify(obstacle);
        }
    }

    fn granted(&mut self, attempt: Attempt, token: Token, now: Instant) {
        // If a probe has found the lock free, the attempt beside it is stuck or backing off.
        self.cancel_attempt();

        // In a store that blocks, other processes already wait for the release, and need no pause.
        if !self.store_blocks() {
            self.pause.granted(attempt.lock().config);
        }

        let is_still_held = holders::find(&self.lock).is_some();
        self.holder = is_still_held.then_some(Holder { checked_at: now });

        self.pass_grant(attempt.driver, token);
        self.rushed_grants = self.rushed_grants.saturating_sub(1);
    }

    /// Fails the waiter that would have got the grant. A try, or an attempt that has run out of
    /// time, fails nobody: the next attempt meets the same error if that lasts.
    fn denied(&mut self, attempt: Attempt, error: AcquireError) {
        if !attempt.lock().can_wait(attempt.wait) {
            return;
        }

        if let Some(caller) = self.waiters.receiver(attempt.lock()).cloned() {
            drop(attempt);
            self.fail(&caller, error);
        }
    }

    /// Gives the lease to the first waiter with its settings that has not been cancelled, or
    /// releases it.
    fn pass_grant(&mut self, mut driver: Driver, token: Token) {
        loop {
            let lock = driver.view().context();
            let receiver = if self.is_rushing() {
                self.waiters.receiver_with_time(lock)
            } else {
                self.waiters.receiver(lock)
            };
            let Some(caller) = receiver.cloned() else { return };

            self.leave(caller.since);
            match caller.grant(driver, token, self.demand(), &mut Wakes::default()) {
                Ok(()) => return,
                Err(unused) => driver = unused,
            }
        }
    }

    const fn is_rushing(&self) -> bool {
        self.rushed_grants > 0
    }

    fn demand(&self) -> Demand {
        if self.is_rushing() {
            Demand::Overload
        } else if self.waiters.is_empty() {
            Demand::Alone
        } else {
            Demand::OthersWait
        }
    }

    /// Tells the waiters of a holder in this process, which need not have come through the queue.
    fn find_holder(&mut self, now: Instant) {
        if self.waiters.is_empty() {
            return;
        }
        let Some(token) = holders::find(&self.lock) else { return };

        if self.holder.is_none() {
            self.holder = Some(Holder { checked_at: now });
        }
        self.pause.streak.found_own_holder();
        self.last_tries.held_locally();

        self.outcomes.held(Contended { holder: Some(token), ..Contended::default() });
        if let Some(Ok(holder)) = self.outcomes.obstacle(Epoch::default()) {
            self.waiters.notify_all(Ok(holder));
        }
    }

    /// Ends the waits that have timed out. Returns whether the queue must ask at once, because a
    /// waiter has used half of its timeout and still needs an answer.
    fn apply_timeouts(&mut self, now: Instant) -> bool {
        let mut is_urgent = false;
        while let Some((caller, used)) = self.waiters.next_due(now) {
            match used {
                Used::Half if self.needs_answer(&caller) => is_urgent = true,
                Used::Half => {}
                Used::All => self.time_out(&caller),
            }
        }
        is_urgent
    }

    /// Returns whether the store must be asked before the caller can be told that the lock is busy
    /// (L16).
    fn needs_answer(&self, caller: &Caller) -> bool {
        let has_met_holder = matches!(self.outcomes.obstacle(caller.since), Some(Ok(_)));
        // A local holder's lease may have been broken, and the first waiter could then have the
        // lock.
        let doubts_holder = self.holder.is_some() && self.waiters.is_first(caller);
        !has_met_holder || doubts_holder || self.lacks_holders_token(caller)
    }

    /// Returns whether the caller's error would name no holder. A store that reports the progress
    /// of a wait reads the holder in time only for the first waiter.
    fn lacks_holders_token(&self, caller: &Caller) -> bool {
        let obstacle = self.outcomes.obstacle(caller.since);
        matches!(obstacle, Some(Ok(Contended { holder: None, .. })))
            && reports_progress(&caller.lock)
            && !self.waiters.is_first(caller)
    }

    /// Ends a wait. If it has met no obstacle, the caller is told why its request has no reply.
    fn time_out(&mut self, caller: &Caller) {
        let mut obstacle = self.outcomes.obstacle(caller.since);
        if obstacle.is_none() {
            let held_back = self.outcomes.held_back(caller.since);
            let cause = held_back.unwrap_or_else(|| Err(store_call::timed_out()));
            caller.notify(&cause);
            obstacle = Some(cause);
        }

        let is_busy = matches!(obstacle, Some(Ok(_)));
        if is_busy && self.last_tries.timed_out(caller.since) {
            caller.allow_last_try();
        }
        self.fail(caller, timeout_error(obstacle));
    }
}
