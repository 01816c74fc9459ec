//! When the queue asks the store, with whose settings, and who gets the grant.

use std::{sync::Arc, task::Context, time::Duration};

use tenure_core::{Token, Wait};
use tokio::time::Instant;

use super::{
    caller::Caller,
    pause::Pause,
    waiters::{Used, Waiters},
};
use crate::{
    contention::{
        Epoch, Obstacle, Outcomes,
        holders::{self, Release, Releases},
        timeout_error,
    },
    context::{Contended, LockContext},
    driver::{Driver, Purpose},
    engine::Report,
    error::AcquireError,
    store_call,
};

/// How many grants are rushed after a caller has given up between its grant and its guard. A lasting
/// overload wastes one more each time.
const RUSHED_GRANTS: u8 = 20;

pub(super) struct LocalQueue {
    /// Any lock of this store and name.
    lock: Arc<LockContext>,
    waiters: Waiters,
    attempt: Option<Attempt>,
    outcomes: Outcomes,
    releases: Releases,
    /// A caller of this process that holds the lock, or is releasing it.
    holder: Option<Holder>,
    pause: Pause,
    /// The attempt timeout with which a request has timed out, and how long that request had.
    too_short: Option<(Duration, Duration)>,
    /// What is left of [`RUSHED_GRANTS`].
    rushed_grants: u8,
}

struct Attempt {
    driver: Driver,
    /// Whether it asks only once, in case the local holder's lease was broken.
    is_check: bool,
    /// Whether it began in place of an earlier waiter, whose requests timed out.
    overtakes: bool,
    was_refused: bool,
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
            outcomes: Outcomes::of(&lock),
            releases: Releases::of(&lock),
            holder: None,
            pause: Pause::default(),
            too_short: None,
            rushed_grants: 0,
            lock,
        }
    }

    pub(super) fn join(&mut self, caller: Arc<Caller>) {
        if !self.is_idle() {
            self.outcomes.queued();
        }
        self.waiters.add(caller);
    }

    /// Removes a waiter. The attempt goes on for as long as any waiter can use its grant.
    pub(super) fn leave(&mut self, id: Epoch) {
        self.waiters.remove(id);
        self.attempt.take_if(|attempt| self.waiters.receiver(attempt.lock()).is_none());
    }

    /// Returns whether the queue can be dropped. Two callers that alternate leave it empty at each grant,
    /// and must still pause.
    pub(super) fn is_idle(&self) -> bool {
        self.waiters.first().is_none() && !(self.holder.is_some() && self.pause.is_counting())
    }

    /// Does what can be done now, and returns when to step again at the latest.
    pub(super) fn step(&mut self, cx: &Context<'_>) -> Option<Instant> {
        let now = Instant::now();
        while let Some(caller) =
            self.waiters.first().filter(|_| self.lock.store.is_closed()).cloned()
        {
            self.fail(&caller, AcquireError::Failed(store_call::closed()));
        }
        for release in self.releases.take(cx) {
            self.released(release, now);
        }
        self.poll_attempt(cx, now);
        self.find_holder(now);
        let is_urgent = self.apply_timeouts(now);
        let due = self.ask(cx, now, is_urgent);
        due.into_iter().chain(self.waiters.next_alarm()).min()
    }

    fn fail(&mut self, caller: &Caller, error: AcquireError) {
        // First, so that a caller who then exits waits for the attempt's cleanup.
        self.leave(caller.since);
        caller.fail(error);
    }

    fn released(&mut self, release: Release, now: Instant) {
        // A request that is under way would take the lock during the pause.
        self.attempt.take_if(|_| self.pause.due().is_some());
        match release {
            Release::Begun { was_used } => {
                if !was_used {
                    self.rushed_grants = RUSHED_GRANTS;
                }
                self.holder = self.holder.map(|_| Holder { checked_at: now });
            }
            Release::Ended => {
                self.holder = None;
                self.pause.released();
                self.attempt.iter().for_each(|attempt| attempt.driver.hint());
            }
        }
    }

    fn poll_attempt(&mut self, cx: &Context<'_>, now: Instant) {
        let Some(mut attempt) = self.attempt.take() else { return };
        let (reports, decision) = attempt.driver.poll_attempt(cx);
        for report in reports {
            self.apply_report(&mut attempt, report);
        }
        match decision {
            None => self.attempt = Some(attempt),
            Some(Ok(token)) => {
                self.pause.granted(attempt.lock().config);
                self.holder = holders::find(&self.lock).map(|_| Holder { checked_at: now });
                self.hand_over(attempt.driver, token);
            }
            Some(Err(_)) if attempt.is_check => {}
            Some(Err(error)) => {
                if let Some(caller) = self.waiters.receiver(attempt.lock()).cloned() {
                    drop(attempt);
                    self.fail(&caller, error);
                }
            }
        }
    }

    fn apply_report(&mut self, attempt: &mut Attempt, report: Report) {
        let (obstacle, was_told) = match report {
            Report::Replied { took } => {
                self.too_short.take_if(|(_, allowed)| took < *allowed);
                return;
            }
            Report::TimedOut { after } => {
                let timeout = attempt.lock().config.attempt_timeout();
                self.too_short = self.too_short.max(Some((timeout, after)));
                return;
            }
            Report::Refused(holder) => {
                attempt.was_refused = !attempt.is_check;
                // Another process has had its turn. One node's answer does not show that.
                self.pause.follows_holder &= attempt.is_check || self.lock.store.nodes().is_some();
                (Ok(holder), self.waiters.notify_all(Ok(holder)))
            }
            Report::Failed { error, is_down } => {
                let was_told = is_down && self.waiters.notify_all(Err(error.clone()));
                (Err(error), was_told)
            }
        };
        if let Some(caller) = self.waiters.receiver(attempt.lock()).filter(|_| !was_told) {
            caller.notify(&obstacle);
        }
    }

    /// Gives the lease to the first waiter with its settings that has not been cancelled, or releases it.
    fn hand_over(&mut self, driver: Driver, token: Token) {
        let is_rushed = self.rushed_grants > 0;
        self.rushed_grants -= u8::from(is_rushed);
        let receiver = if is_rushed { Waiters::receiver_with_time } else { Waiters::receiver };
        let mut lease = Some(driver);
        while let Some(caller) =
            lease.as_ref().and_then(|it| receiver(&self.waiters, it.view().context())).cloned()
        {
            self.waiters.remove(caller.since);
            caller.finish(|| {
                let mut driver = lease.take()?;
                driver.hand_over(&caller.lock, caller.seen, is_rushed);
                Some(Ok((driver, token)))
            });
        }
    }

    fn find_holder(&mut self, now: Instant) {
        let Some(token) = self.waiters.first().and_then(|_| holders::find(&self.lock)) else {
            return;
        };
        self.holder.get_or_insert(Holder { checked_at: now });
        self.pause.follows_holder = true;
        self.outcomes.held(Contended { holder: Some(token), remaining: None });
        if let Some(holder @ Ok(_)) = self.outcomes.obstacle(Epoch::default()) {
            self.waiters.notify_all(holder);
        }
    }

    /// Ends the waits that have timed out. Returns whether the queue must ask at once, because a waiter
    /// has used half of its timeout, and nothing since its call shows that the lock was held (L16).
    fn apply_timeouts(&mut self, now: Instant) -> bool {
        let mut is_urgent = false;
        while let Some((caller, used)) = self.waiters.next_due(now) {
            let obstacle = self.outcomes.obstacle(caller.since);
            // The first waiter does not take a local holder's word for it.
            let doubts = self.holder.is_some()
                && self.waiters.first().is_some_and(|it| it.since == caller.since);
            match used {
                Used::Half => is_urgent |= doubts || !matches!(obstacle, Some(Ok(_))),
                Used::All => self.time_out(&caller, obstacle),
            }
        }
        is_urgent
    }

    /// Ends a wait. If it has met no obstacle, the caller is told why its request has no reply.
    fn time_out(&mut self, caller: &Caller, mut obstacle: Option<Obstacle>) {
        if obstacle.is_none() {
            let held_back = self.outcomes.held_back(caller.since);
            let cause = held_back.unwrap_or_else(|| Err(store_call::timed_out()));
            caller.notify(&cause);
            obstacle = Some(cause);
        }
        self.fail(caller, timeout_error(obstacle));
    }

    /// Starts an attempt if one is due, and otherwise returns when it will be.
    fn ask(&mut self, cx: &Context<'_>, now: Instant, is_urgent: bool) -> Option<Instant> {
        // While requests time out, the first waiter that allows them more time takes over.
        let too_short = self.too_short.map(|(timeout, _)| timeout);
        let suits = |lock: &LockContext| Some(lock.config.attempt_timeout()) > too_short;
        let caller = too_short
            .and_then(|timeout| self.waiters.first_with_more_than(timeout))
            .or_else(|| self.waiters.first())?;
        let caller = Arc::clone(caller);
        let overtakes = self.waiters.first()?.since != caller.since;
        self.attempt.take_if(|attempt| {
            let must_yield = if suits(attempt.lock()) {
                attempt.overtakes && attempt.was_refused
            } else {
                suits(&caller.lock)
            };
            must_yield && !caller.lock.has_settings_of(attempt.lock())
        });
        if let Some(attempt) = &self.attempt {
            if is_urgent {
                attempt.driver.hint();
            }
            if attempt.was_refused {
                self.waiters.hold_off_readers();
            }
            return None;
        }
        let check = self.holder.map(|it| it.checked_at + caller.lock.config.poll_pause().1);
        if let due @ Some(_) = check.or(self.pause.until).filter(|due| *due > now && !is_urgent) {
            return due;
        }
        (self.holder, self.pause.until) = (self.holder.map(|_| Holder { checked_at: now }), None);
        let wait = if check.is_some() { Wait::Once } else { Wait::Forever };
        match Driver::start(&caller.lock, wait, Purpose::Attempt(self.outcomes.clone())) {
            Ok(driver) => {
                self.attempt = Some(Attempt {
                    driver,
                    is_check: check.is_some(),
                    overtakes,
                    was_refused: false,
                });
                self.poll_attempt(cx, now);
                None
            }
            Err(error) => {
                self.fail(&caller, error);
                Some(now)
            }
        }
    }
}

impl Attempt {
    fn lock(&self) -> &LockContext {
        self.driver.view().context()
    }
}
