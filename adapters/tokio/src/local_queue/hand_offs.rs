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
    first: First,
}

/// The state of the first waiter.
#[derive(Default)]
struct First {
    waker: Option<Waker>,
    /// Since when it has waited for a local holder without asking the store.
    behind_since: Option<Instant>,
    has_asked: bool,
    /// A local holder has released the lock since the waiter's last step.
    saw_release: bool,
}

impl HandOffs {
    /// Returns whether the first waiter would ask without knowing of a local holder.
    pub(super) const fn is_about_to_ask(&self) -> bool {
        !self.first.has_asked && self.first.behind_since.is_none()
    }

    pub(super) fn wait_for_holder(&mut self) {
        self.first.behind_since = Some(Instant::now());
    }

    /// Returns how much longer the first waiter sends nothing. A release wakes it earlier. No delay takes more
    /// than half of its timeout, so that the store decides the outcome.
    pub(super) fn delay(
        &mut self,
        config: &LeaseConfig,
        (waited, time_left): (Duration, Duration),
        waker: &Waker,
    ) -> Duration {
        let first = &mut self.first;
        first.waker.get_or_insert_with(|| waker.clone());
        // The holder's lease may have been broken, which only the store knows.
        let poll = first.behind_since.map(|since| {
            let timeout = since.elapsed().saturating_add(time_left);
            config.poll_pause().1.min(timeout / 2).saturating_sub(since.elapsed())
        });
        // By the whole timeout, because in a long queue the first waiter never has much of it left.
        let pause = self.pause.map(|(start, length)| {
            let timeout = waited.saturating_add(time_left);
            length.min(timeout / 2).saturating_sub(start.elapsed())
        });
        let delay = poll.max(pause).unwrap_or_default();
        if delay.is_zero() {
            (first.has_asked, first.behind_since) = (true, None);
        }
        delay
    }

    /// Returns whether the first waiter should ask now instead of at its next poll.
    pub(super) fn take_release(&mut self) -> bool {
        mem::take(&mut self.first.saw_release)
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
        (self.first.saw_release, self.first.behind_since) = (true, None);
        self.first.waker.clone()
    }
}
