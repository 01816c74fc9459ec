//! The waiters in the order of their calls, with their timeouts and what they have been told.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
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
    by_call: BTreeMap<Epoch, LocalWaiter>,
    /// Whether each writer was told to hold off readers.
    writers: BTreeMap<Epoch, bool>,
    alarms: BTreeSet<(Instant, Epoch)>,
    /// No waiter has a longer attempt timeout.
    longest_timeout: Duration,
    /// What all were told last.
    obstacle: Option<Obstacle>,
}

struct LocalWaiter {
    caller: Arc<Caller>,
    alarm: Option<Instant>,
    is_past_half: bool,
}

/// How much of its timeout a waiter has used.
pub(super) enum Used {
    Half,
    All,
}

impl Waiters {
    pub(super) fn add(&mut self, caller: Arc<Caller>) {
        self.obstacle.iter().for_each(|obstacle| caller.notify(obstacle));
        let (id, alarm) = (caller.since, caller.timeout.map(|_| Instant::now()));
        self.alarms.extend(alarm.map(|alarm| (alarm, id)));
        self.writers.extend((caller.mode != Mode::Plain).then_some((id, false)));
        self.longest_timeout = self.longest_timeout.max(caller.lock.config.attempt_timeout());
        self.by_call.insert(id, LocalWaiter { caller, alarm, is_past_half: false });
    }

    pub(super) fn remove(&mut self, id: Epoch) {
        if let Some(LocalWaiter { alarm: Some(alarm), .. }) = self.by_call.remove(&id) {
            self.alarms.remove(&(alarm, id));
        }
        self.writers.remove(&id);
        self.obstacle.take_if(|_| self.by_call.is_empty());
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Arc<Caller>> {
        self.by_call.values().map(|waiter| &waiter.caller)
    }

    pub(super) fn first(&self) -> Option<&Arc<Caller>> {
        self.iter().next()
    }

    /// Returns the first waiter whose attempt timeout is longer than `timeout`.
    pub(super) fn first_with_more_than(&self, timeout: Duration) -> Option<&Arc<Caller>> {
        let mut callers = self.iter().take_while(|_| self.longest_timeout > timeout);
        callers.find(|caller| caller.lock.config.attempt_timeout() > timeout)
    }

    /// Returns the waiter that a lease with the settings of `lock` goes to.
    pub(super) fn receiver(&self, lock: &LockContext) -> Option<&Arc<Caller>> {
        self.iter().find(|caller| caller.lock.has_settings_of(lock))
    }

    /// Like [`receiver`](Self::receiver), but passes over the multi-locks that have used half of their
    /// timeouts. Under overload, the first one never has time left for its other members (L15).
    pub(super) fn receiver_with_time(&self, lock: &LockContext) -> Option<&Arc<Caller>> {
        let has_time = |it: &&LocalWaiter| !(it.caller.needs_more && it.is_past_half);
        let mut callers = self.by_call.values().filter(has_time).map(|waiter| &waiter.caller);
        callers.find(|caller| caller.lock.has_settings_of(lock)).or_else(|| self.receiver(lock))
    }

    /// Tells all waiters of each failure, and of the first of many holders. Returns whether it did.
    pub(super) fn notify_all(&mut self, obstacle: Obstacle) -> bool {
        let is_new = obstacle.is_err() || !matches!(self.obstacle, Some(Ok(_)));
        self.iter().take_while(|_| is_new).for_each(|caller| caller.notify(&obstacle));
        self.obstacle = Some(obstacle);
        is_new
    }

    /// Has the first writer hold off readers, which serves the lazy writers behind it too (L10).
    pub(super) fn hold_off_readers(&mut self) {
        if let Some((id, was_told)) = self.writers.iter_mut().next()
            && !mem::replace(was_told, true)
        {
            self.by_call[id].caller.take_turnstile();
        }
    }

    pub(super) fn next_alarm(&self) -> Option<Instant> {
        self.alarms.first().map(|(alarm, _)| *alarm)
    }

    /// Returns a waiter that has reached the middle of its timeout, or one that must be removed.
    pub(super) fn next_due(&mut self, now: Instant) -> Option<(Arc<Caller>, Used)> {
        loop {
            let &(_, id) = self.alarms.first().filter(|(alarm, _)| *alarm <= now)?;
            let LocalWaiter { caller, alarm, is_past_half } = self.by_call.get_mut(&id)?;
            let ((half, end), time) = (caller.timeout?, caller.lock.now());
            if time >= end {
                return Some((Arc::clone(caller), Used::All));
            }
            let delay = if time < half { half } else { end }.saturating_since(time);
            self.alarms.pop_first();
            self.alarms.insert((*alarm.insert(now + delay.min(MAX_SLEEP)), id));
            if time >= half && !mem::replace(is_past_half, true) {
                return Some((Arc::clone(caller), Used::Half));
            }
        }
    }
}
