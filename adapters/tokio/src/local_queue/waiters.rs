//! A local queue's waiters in the order of their calls, with their timeouts and notifications.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use tokio::time::Instant;

use super::caller::Caller;
use crate::{
    contention::{Epoch, Mode, Obstacle},
    context::LockContext,
    sleep::MAX_SLEEP,
};

#[derive(Default)]
pub(super) struct Waiters {
    /// The waiters, by the start of their calls, which also serves as their ID.
    by_call: BTreeMap<Epoch, LocalWaiter>,
    /// The IDs of the waiters that may need the turnstile.
    writers: BTreeSet<Epoch>,
    /// When to look at the timeout of each waiter that has one.
    alarms: BTreeSet<(Instant, Epoch)>,
    /// An upper bound on the waiters' attempt timeouts.
    longest_timeout: Duration,
    /// The last obstacle that was reported to all waiters.
    obstacle: Option<Obstacle>,
}

struct LocalWaiter {
    caller: Arc<Caller>,
    alarm: Option<Instant>,
    is_past_half: bool,
    /// Whether it is a writer that was told to take the turnstile.
    holds_off_readers: bool,
}

/// How much of its timeout a waiter has used.
pub(super) enum Used {
    Half,
    All,
}

impl Waiters {
    pub(super) fn add(&mut self, caller: Arc<Caller>) {
        if let Some(obstacle) = &self.obstacle {
            caller.notify(obstacle);
        }

        let id = caller.since;
        if caller.mode != Mode::Plain {
            self.writers.insert(id);
        }
        self.longest_timeout = self.longest_timeout.max(caller.lock.config.attempt_timeout());

        // The first alarm is due at once. `next_due` then reads the lock's own clock, and sets the
        // next.
        let alarm = caller.timeout.is_some().then(Instant::now);
        if let Some(alarm) = alarm {
            self.alarms.insert((alarm, id));
        }

        let waiter = LocalWaiter { caller, alarm, is_past_half: false, holds_off_readers: false };
        self.by_call.insert(id, waiter);
    }

    pub(super) fn remove(&mut self, id: Epoch) {
        let Some(waiter) = self.by_call.remove(&id) else { return };
        if let Some(alarm) = waiter.alarm {
            self.alarms.remove(&(alarm, id));
        }
        self.writers.remove(&id);

        if self.is_empty() {
            self.obstacle = None;
        }
    }

    pub(super) fn len(&self) -> usize {
        self.by_call.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_call.is_empty()
    }

    pub(super) fn is_first(&self, caller: &Caller) -> bool {
        self.first().is_some_and(|first| first.since == caller.since)
    }

    pub(super) fn first(&self) -> Option<&Arc<Caller>> {
        self.iter().next()
    }

    /// Returns the first waiter whose attempt timeout is longer than `timeout`.
    pub(super) fn first_with_more_than(&self, timeout: Duration) -> Option<&Arc<Caller>> {
        if self.longest_timeout <= timeout {
            return None;
        }
        self.iter().find(|caller| caller.lock.config.attempt_timeout() > timeout)
    }

    /// Returns the waiter that a lease with the settings of `lock` goes to.
    pub(super) fn receiver(&self, lock: &LockContext) -> Option<&Arc<Caller>> {
        self.iter().find(|caller| caller.lock.has_settings_of(lock))
    }

    /// Like [`receiver`](Self::receiver), but passes over the multi-locks that have used half of
    /// their timeouts. Under overload, the first of them would have no time left for its other
    /// members, and the grant would be wasted (L15).
    pub(super) fn receiver_with_time(&self, lock: &LockContext) -> Option<&Arc<Caller>> {
        for LocalWaiter { caller, is_past_half, .. } in self.by_call.values() {
            let is_late = caller.needs_more && *is_past_half;
            if !is_late && caller.lock.has_settings_of(lock) {
                return Some(caller);
            }
        }
        self.receiver(lock)
    }

    /// Tells all waiters of `obstacle`, unless it is a holder and they already know of one. Returns
    /// whether they were told.
    pub(super) fn notify_all(&mut self, obstacle: Obstacle) -> bool {
        let knows_of_holder = matches!(self.obstacle, Some(Ok(_)));
        let is_new = obstacle.is_err() || !knows_of_holder;
        if is_new {
            for caller in self.iter() {
                caller.notify(&obstacle);
            }
        }

        self.obstacle = Some(obstacle);
        is_new
    }

    /// Tells the first writer to take the turnstile, so that readers starve neither it nor the
    /// writers behind it (L10).
    pub(super) fn hold_off_readers(&mut self) {
        if let Some(id) = self.writers.first()
            && let Some(writer) = self.by_call.get_mut(id)
            && !writer.holds_off_readers
        {
            writer.holds_off_readers = true;
            writer.caller.take_turnstile();
        }
    }

    pub(super) fn next_alarm(&self) -> Option<Instant> {
        self.alarms.first().map(|(alarm, _)| *alarm)
    }

    /// Returns a waiter that has reached the middle of its timeout, or one that must be removed.
    pub(super) fn next_due(&mut self, now: Instant) -> Option<(Arc<Caller>, Used)> {
        while let Some(&(alarm, id)) = self.alarms.first()
            && alarm <= now
        {
            let waiter = self.by_call.get_mut(&id)?;
            let timeout = waiter.caller.timeout?;
            let lock_time = waiter.caller.lock.now();
            if lock_time >= timeout.end {
                return Some((Arc::clone(&waiter.caller), Used::All));
            }

            let is_past_half = lock_time >= timeout.half;
            let next_event = if is_past_half { timeout.end } else { timeout.half };
            let next_alarm = now + next_event.saturating_since(lock_time).min(MAX_SLEEP);
            self.alarms.pop_first();
            self.alarms.insert((next_alarm, id));
            waiter.alarm = Some(next_alarm);

            if is_past_half && !waiter.is_past_half {
                waiter.is_past_half = true;
                return Some((Arc::clone(&waiter.caller), Used::Half));
            }
        }
        None
    }

    fn iter(&self) -> impl Iterator<Item = &Arc<Caller>> {
        self.by_call.values().map(|waiter| &waiter.caller)
    }
}
