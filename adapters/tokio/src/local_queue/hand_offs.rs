//! When the first local waiter asks a store that has no queue.

use std::{mem, task::Waker, time::Duration};

use tenure_core::LeaseConfig;
use tokio::time::Instant;

/// How a lock passes from one caller of a process to the next.
#[derive(Default)]
pub(super) struct HandOffs {
    /// Since when the lock has passed only among local callers.
    local_since: Option<Instant>,
    /// The start and the length of the time in which it is left to other processes (L13).
    pause: Option<(Instant, Duration)>,
    /// Since when one first waiter after another has waited for a local holder without asking the store.
    unchecked_since: Option<Instant>,
    /// When the store last refused, or the first waiter was told to ask.
    refreshed_at: Option<Instant>,
    first: First,
}

/// The state of the first waiter.
#[derive(Default)]
struct First {
    waker: Option<Waker>,
    /// Since when it has waited for a local holder without asking the store.
    behind_since: Option<Instant>,
    has_asked: bool,
    /// It should ask now instead of at its next poll.
    is_prompted: bool,
}

impl HandOffs {
    /// Returns whether the first waiter would ask without knowing of a local holder.
    pub(super) const fn is_about_to_ask(&self) -> bool {
        !self.first.has_asked && self.first.behind_since.is_none()
    }

    pub(super) fn wait_for_holder(&mut self) {
        self.first.behind_since = Some(Instant::now());
        self.unchecked_since = self.unchecked_since.or(self.first.behind_since);
    }

    /// Returns how much longer the first waiter sends nothing. A release wakes it earlier.
    pub(super) fn delay(
        &mut self,
        config: &LeaseConfig,
        (called, time_left): (Instant, Duration),
        is_alone: bool,
        waker: &Waker,
    ) -> Duration {
        let first = &mut self.first;
        first.waker.get_or_insert_with(|| waker.clone());
        // The holder's lease may have been broken, which only the store knows.
        let poll = first.behind_since.map(|since| {
            let unchecked = self.unchecked_since.unwrap_or(since).elapsed();
            let until_half = time_left.saturating_sub(since.elapsed()) / 2;
            config.poll_pause().1.saturating_sub(unchecked).min(until_half)
        });
        // In a long queue the first waiter never has much time left, so its whole timeout counts there.
        let pause = self.pause.map(|(start, length)| {
            let waited = if is_alone { called.max(start) } else { called }.elapsed();
            length.min(waited.saturating_add(time_left) / 2).saturating_sub(start.elapsed())
        });
        let delay = poll.max(pause).unwrap_or_default();
        if delay.is_zero() {
            (first.has_asked, first.behind_since, self.unchecked_since) = (true, None, None);
        }
        delay
    }

    /// Returns whether the first waiter should ask now instead of at its next poll.
    pub(super) fn take_prompt(&mut self) -> bool {
        mem::take(&mut self.first.is_prompted)
    }

    pub(super) fn refused(&mut self) {
        self.refreshed_at = Some(Instant::now());
    }

    /// Prompts a first waiter that polls, if it was not refused after `since`. Returns whom to wake.
    pub(super) fn refresh(&mut self, since: Instant) -> Option<Waker> {
        if !self.first.has_asked || self.refreshed_at >= Some(since) {
            return None;
        }
        (self.first.is_prompted, self.refreshed_at) = (true, Some(Instant::now()));
        self.first.waker.clone()
    }

    /// Records a grant, to a waiter that `follows` another local caller or not.
    pub(super) fn grant(&mut self, follows: bool) {
        self.local_since = follows.then(|| self.local_since.unwrap_or_else(Instant::now));
        self.pause = None;
    }

    pub(super) fn first_left(&mut self) {
        self.first = First::default();
    }

    /// Records the start or the end of a local holder's release, and returns whom to wake. A pause begins
    /// with both, because the store's wake-up may overtake its reply to the release.
    pub(super) fn release(&mut self, config: &LeaseConfig, has_ended: bool) -> Option<Waker> {
        let pause = self.local_since.and_then(|since| config.pause_for_others(since.elapsed()));
        if let Some(length) = pause {
            self.pause = Some((Instant::now(), length));
            self.local_since.take_if(|_| has_ended);
        }
        if !has_ended {
            return None;
        }
        (self.first.is_prompted, self.first.behind_since) = (true, None);
        self.unchecked_since = None;
        self.first.waker.clone()
    }
}
