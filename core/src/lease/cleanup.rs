//! Removal of what a finished attempt or lease may have left in the store.

use super::request::RequestState;
use crate::{Failure, Instant, Nonce, micros::Micros};

/// The nonces that are no longer used, but may still have a grant or a queue entry in the store.
///
/// If the list is full, a new cleanup replaces an old one. This cannot cause two holders, because
/// the old nonce is never used again. Its grant stays until its TTL or its session ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Cleanups {
    /// If a cleanup's request is in flight, that cleanup is at index 0.
    entries: [Option<Cleanup>; 3],
}

/// A pending release or disconnect of one nonce.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Cleanup {
    pub(crate) nonce: Nonce,
    pub(crate) action: Action,
    /// Whether this is the application's own release, whose result is reported as `Released`.
    pub(crate) requested: bool,
    /// Whether a grant for this nonce arrived while the release was in flight. The store may have
    /// executed the release first, so it must be sent again.
    resend: bool,
    failures: u8,
    /// How many of its requests may have left the host.
    sends: u8,
    /// When to send the request. `NEVER` while it is in flight, and after a permanent refusal.
    retry_at: Instant,
    /// When to stop trying to release: one TTL after the first try. By then a lease has expired in
    /// the store. A session lock has not, so its cleanup becomes a `Disconnect`, which never
    /// expires.
    expires_at: Instant,
}

/// The request that a cleanup sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Action {
    Release,
    Disconnect,
}

impl Cleanups {
    pub(crate) const NONE: Self = Self { entries: [None; 3] };

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.iter().all(Option::is_none)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.entries.iter().all(Option::is_some)
    }

    /// Returns whether the application's release of `nonce` is unfinished.
    pub(crate) fn is_requested(&self, nonce: Nonce) -> bool {
        self.entries.iter().flatten().any(|cleanup| cleanup.requested && cleanup.nonce == nonce)
    }

    /// Returns whether only retries remain.
    pub(crate) fn all_failed(&self) -> bool {
        self.entries.iter().flatten().all(|cleanup| cleanup.failures > 0)
    }

    /// Adds a cleanup, or makes the existing one for `nonce` due again. `in_flight` says whether
    /// the request of the first cleanup is in flight.
    pub(crate) fn add(&mut self, nonce: Nonce, action: Action, in_flight: bool) {
        // Only the first cleanup's request can be in flight.
        let mut first = in_flight;
        for cleanup in self.entries.iter_mut().flatten() {
            if cleanup.nonce == nonce {
                if first {
                    cleanup.resend = true;
                } else {
                    cleanup.retry_at = Instant::ZERO;
                }
                if action == Action::Disconnect && !first {
                    cleanup.disconnect();
                }
                return;
            }
            first = false;
        }

        // Use a free entry. If there is none, replace the cleanup that has failed most often.
        let cleanup = Cleanup::new(nonce, action);
        if let Some(free) = self.entries.iter_mut().find(|entry| entry.is_none()) {
            *free = Some(cleanup);
        } else if let Some(most_failed) = self
            .entries
            .iter_mut()
            .skip(usize::from(in_flight))
            .flatten()
            .filter(|cleanup| !cleanup.requested)
            .max_by_key(|cleanup| cleanup.failures)
        {
            *most_failed = cleanup;
        }
    }

    /// Adds the release that the application asked for, before all others. If another cleanup's
    /// `request` is in flight, it is abandoned, and sent again later.
    pub(crate) fn add_requested(&mut self, nonce: Nonce, request: &mut RequestState) {
        if request.is_in_flight() {
            self.interrupt();
        }
        *request = RequestState::Idle;
        self.drop_nonce(nonce);

        // A quorum's node may still have the release of an earlier generation.
        for cleanup in self.entries.iter_mut().flatten() {
            cleanup.requested = false;
        }

        // Make room at the front. If the list is full, the last cleanup is dropped.
        let free = self.entries.iter().position(Option::is_none);
        let last = self.entries.len().saturating_sub(1);
        if let Some(shifted) = self.entries.get_mut(..=free.unwrap_or(last)) {
            rotate_right(shifted);
        }
        if let Some(first) = self.entries.first_mut() {
            *first = Some(Cleanup { requested: true, ..Cleanup::new(nonce, Action::Release) });
        }
    }

    /// Selects a cleanup that is due, moves it to the front, and marks it as sent. The
    /// application's release has priority, then the cleanup with the fewest failures.
    #[inline]
    pub(crate) fn start_next(
        &mut self,
        now: Instant,
        lifetime: impl FnOnce() -> Micros,
    ) -> Option<Cleanup> {
        if self.is_empty() {
            return None;
        }

        // The lowest key wins, and `false` sorts before `true`.
        let due = |entry: &Option<Cleanup>| entry.filter(|cleanup| cleanup.retry_at <= now);
        let (_key, index) = self
            .entries
            .iter()
            .enumerate()
            .filter_map(|(index, entry)| {
                due(entry).map(|cleanup| ((!cleanup.requested, cleanup.failures), index))
            })
            .min()?;
        rotate_right(self.entries.get_mut(..=index)?);

        let cleanup = self.entries.first_mut()?.as_mut()?;
        cleanup.retry_at = Instant::NEVER;
        cleanup.sends = cleanup.sends.saturating_add(1);
        if cleanup.action == Action::Release {
            cleanup.expires_at = cleanup.expires_at.min(now.timer_after(lifetime()));
        }
        Some(*cleanup)
    }

    /// Returns the cleanup in flight, if it is a release and no earlier copy can have reached the
    /// store. Only then does `Gone` show a loss: a repeated release also gets `Gone` if the first
    /// one worked.
    pub(crate) fn sent_once(&self) -> Option<Cleanup> {
        self.entries
            .first()?
            .filter(|cleanup| cleanup.action == Action::Release && cleanup.sends == 1)
    }

    /// Handles the reply to the request in flight. Returns the cleanup if it is finished.
    pub(crate) fn acknowledged(&mut self) -> Option<Cleanup> {
        let first = self.entries.first_mut()?;
        let cleanup = first.as_mut()?;
        if cleanup.resend {
            cleanup.resend = false;
            cleanup.retry_at = Instant::ZERO;
            return None;
        }
        first.take()
    }

    /// Handles the failure of the request in flight.
    pub(crate) fn failed(
        &mut self,
        failure: Failure,
        session: bool,
        now: Instant,
        pause: impl FnOnce(u32) -> Micros,
    ) {
        let Some(cleanup) = self.entries.first_mut().and_then(Option::as_mut) else { return };
        let pause = pause(u32::from(cleanup.failures));
        cleanup.failures = cleanup.failures.saturating_add(1);
        if failure == Failure::NotSent {
            cleanup.sends = cleanup.sends.saturating_sub(1);
        }

        // If the release of a session lock may never work, closing the session frees the lock.
        let is_permanent = matches!(failure, Failure::Refused { permanent: true, .. });
        if session
            && cleanup.action == Action::Release
            && (is_permanent || failure == Failure::Unknown)
        {
            cleanup.disconnect();
            return;
        }

        cleanup.retry_at = match failure {
            Failure::Refused { permanent: true, .. } if cleanup.action == Action::Release => {
                Instant::NEVER
            }
            Failure::Refused { retry_after, .. } if cleanup.action == Action::Release => {
                now.timer_after(pause.max(retry_after.map_or(Micros::ZERO, Micros::of)))
            }
            // A `Disconnect` ignores the store's `retry_after`. It never expires, so a huge value
            // would keep the machine from closing.
            Failure::Refused { .. } | Failure::Unknown | Failure::NotSent => now.timer_after(pause),
        };
    }

    /// Drops the cleanup whose request was sent last.
    pub(crate) const fn give_up(&mut self) {
        let [first, ..] = &mut self.entries;
        *first = None;
    }

    /// Makes the cleanup in flight due again, because its request was abandoned.
    fn interrupt(&mut self) {
        if let Some(cleanup) = self.entries.first_mut().and_then(Option::as_mut) {
            cleanup.retry_at = Instant::ZERO;
        }
    }

    /// Drops the cleanups that have reached `expires_at`. For a session, it turns them into a
    /// `Disconnect` instead.
    pub(crate) fn expire(&mut self, now: Instant, session: bool) -> Dropped {
        let mut dropped = Dropped::default();
        for (index, entry) in self.entries.iter_mut().enumerate() {
            let Some(cleanup) = entry.as_mut().filter(|cleanup| cleanup.expires_at <= now) else {
                continue;
            };
            dropped.first |= index == 0;
            if session {
                cleanup.disconnect();
            } else {
                dropped.requested |= cleanup.requested;
                *entry = None;
            }
        }
        dropped
    }

    /// Drops the cleanup of `nonce`, for example because its session has ended.
    pub(crate) fn drop_nonce(&mut self, nonce: Nonce) -> Dropped {
        let mut dropped = Dropped::default();
        for (index, entry) in self.entries.iter_mut().enumerate() {
            if let Some(cleanup) = entry
                && cleanup.nonce == nonce
            {
                dropped.first |= index == 0;
                dropped.requested |= cleanup.requested;
                *entry = None;
            }
        }
        dropped
    }

    /// Makes every cleanup due and restarts its expiry, because the clock went backwards.
    pub(crate) fn restart(&mut self, now: Instant, lifetime: Micros) {
        for cleanup in self.entries.iter_mut().flatten() {
            cleanup.retry_at = Instant::ZERO;
            if cleanup.expires_at != Instant::NEVER {
                cleanup.expires_at = now.timer_after(lifetime);
            }
        }
    }

    /// Returns the time of the next retry or expiry.
    pub(crate) fn next_timer(&self, now: Instant) -> Instant {
        self.entries
            .iter()
            .flatten()
            .map(|cleanup| {
                let retry = if cleanup.retry_at > now { cleanup.retry_at } else { Instant::NEVER };
                retry.min(cleanup.expires_at)
            })
            .min()
            .unwrap_or(Instant::NEVER)
    }

    pub(crate) fn shift(&mut self, shift: impl Fn(Instant) -> Instant) {
        for cleanup in self.entries.iter_mut().flatten() {
            cleanup.retry_at = shift(cleanup.retry_at);
            cleanup.expires_at = shift(cleanup.expires_at);
        }
    }
}

/// Which cleanups were dropped without a reply.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Dropped {
    /// Whether the cleanup at index 0 was dropped, so that the request in flight is obsolete.
    pub(crate) first: bool,
    /// Whether the application's release was dropped. It is then reported as unconfirmed.
    pub(crate) requested: bool,
}

/// Equivalent to `entries.rotate_right(1)`, whose panic path the compiler does not remove.
fn rotate_right(entries: &mut [Option<Cleanup>]) {
    if let [first, rest @ ..] = entries {
        for entry in rest {
            core::mem::swap(first, entry);
        }
    }
}

impl Cleanup {
    const fn disconnect(&mut self) {
        self.action = Action::Disconnect;
        self.retry_at = Instant::ZERO;
        self.expires_at = Instant::NEVER;
    }

    const fn new(nonce: Nonce, action: Action) -> Self {
        Self {
            nonce,
            action,
            requested: false,
            resend: false,
            failures: 0,
            sends: 0,
            retry_at: Instant::ZERO,
            expires_at: Instant::NEVER,
        }
    }
}
