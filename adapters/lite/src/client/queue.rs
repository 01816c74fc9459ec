//! The local queue of the callers of one lock.
//!
//! Only the first caller sends requests to the store, until its call has ended. If the lock passes
//! among these callers for too long, the queue pauses, so that other processes can acquire it.

use alloc::{collections::BTreeMap, string::String};
use core::{task::Waker, time::Duration};

use tenure_core::{DenyReason, Failure, Instant, LeaseConfig, Streak};

use crate::{alarm::after, error::Error};

pub(super) struct Queue {
    /// Each caller's waker by its number. The numbers rise in the order of arrival.
    callers: BTreeMap<u64, Option<Waker>>,
    /// When the first caller loses its place, so that a future that is never polled cannot block
    /// the others.
    first_expires_at: Instant,
    store: StoreState,
    /// How long the last acquire took.
    round_trip: Duration,
    /// When this client began to wait: at the end of its last lease, or else when the first caller
    /// arrived. It is kept when a caller times out.
    waiting_since: Instant,
    streak: Streak,
    /// The settings of the first caller, if it has had its grant.
    holder: Option<LeaseConfig>,
    /// The end of the pause that lets other processes acquire the lock (L13).
    pause_end: Instant,
}

/// What the last request has shown about the store.
enum StoreState {
    Unknown,
    Replies,
    Fails(Option<String>),
}

impl Queue {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            callers: BTreeMap::new(),
            first_expires_at: Instant::NEVER,
            store: StoreState::Unknown,
            round_trip: Duration::ZERO,
            waiting_since: now,
            streak: Streak::default(),
            holder: None,
            pause_end: Instant::ZERO,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.callers.is_empty()
    }

    pub(super) fn is_first(&self, caller: u64) -> bool {
        self.callers.keys().next() == Some(&caller)
    }

    pub(super) const fn waiting_since(&self) -> Instant {
        self.waiting_since
    }

    pub(super) const fn round_trip(&self) -> Duration {
        self.round_trip
    }

    /// Adds a caller, or sets its waker.
    pub(super) fn insert(&mut self, caller: u64, waker: Option<Waker>) {
        self.callers.insert(caller, waker);
    }

    pub(super) fn take_waker(&mut self, caller: u64) -> Option<Waker> {
        self.callers.get_mut(&caller)?.take()
    }

    /// Returns when `caller` may ask the store. If it is second in the queue and the first caller's
    /// place has expired, this also removes the first caller.
    pub(super) fn admission_time(&mut self, caller: u64, now: Instant) -> Instant {
        if self.callers.keys().nth(1) == Some(&caller) {
            if now < self.first_expires_at {
                return self.first_expires_at;
            }
            self.remove_first(now);
        }

        if self.is_first(caller) { self.pause_end } else { Instant::NEVER }
    }

    /// Removes a caller, and returns the waker of the one that becomes the first.
    pub(super) fn remove(&mut self, caller: u64, now: Instant) -> Option<Waker> {
        if !self.is_first(caller) {
            self.callers.remove(&caller);
            return None;
        }

        self.remove_first(now);
        self.callers.values_mut().next()?.take()
    }

    /// Removes the first caller, and begins a pause if this client has had the lock for too long.
    fn remove_first(&mut self, now: Instant) {
        self.callers.pop_first();
        self.first_expires_at = Instant::NEVER;

        let Some(config) = self.holder.take() else { return };
        self.waiting_since = now;

        if let Some(pause) = self.streak.released(now, &config) {
            self.pause_end = after(now, pause);
            self.waiting_since = self.pause_end;
        }
        self.streak.found_own_holder();
    }

    /// Makes the first caller lose its place after `remaining`. The second caller needs no wake-up
    /// for this, because it is polled at least once a second.
    pub(super) fn expire_first_after(&mut self, now: Instant, remaining: Duration) {
        self.first_expires_at = after(now, remaining);
    }

    /// Records a grant or a renewal.
    pub(super) fn record_lease(&mut self, now: Instant, config: LeaseConfig) {
        if self.holder.replace(config).is_none() {
            self.streak.granted(now);
        }
        self.store = StoreState::Replies;
        self.expire_first_after(now, config.ttl());
    }

    /// Records the reply to an acquire.
    pub(super) fn replied(&mut self, round_trip: Duration) {
        self.store = StoreState::Replies;
        self.round_trip = round_trip;
    }

    /// Records that another process holds the lock, which ends the streak.
    pub(super) fn found_busy(&mut self, round_trip: Duration) {
        self.streak.found_other_holder();
        self.replied(round_trip);
    }

    /// Records a failed request, or with `None` a wait that ended without a reply.
    pub(super) fn failed(&mut self, cause: Option<&str>) {
        if cause.is_some() || !matches!(self.store, StoreState::Fails(_)) {
            self.store = StoreState::Fails(cause.map(String::from));
        }
    }

    /// Returns the error of a caller that was never admitted. An outage must not look like a
    /// holder.
    pub(super) fn refusal(&self, has_waited: bool) -> Error {
        let reason = DenyReason::Failed(Failure::NotSent);
        match &self.store {
            StoreState::Fails(cause) => Error::Denied { reason, cause: cause.clone() },
            StoreState::Unknown if has_waited => Error::Denied { reason, cause: None },
            StoreState::Unknown | StoreState::Replies => Error::Busy,
        }
    }
}
