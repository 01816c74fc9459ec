use crate::{Failure, Instant, Nonce, micros::Micros};

/// What may still lie in the store under a nonce that is of no use any more. Overflow is safe: nobody
/// renews a ghost, so it lapses by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Cleanups {
    /// The first is the one whose release is under way, if one is.
    entries: [Option<Cleanup>; 3],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Cleanup {
    pub(crate) nonce: Nonce,
    pub(crate) action: Action,
    /// The application asked for it, and is told how it ended.
    pub(crate) requested: bool,
    /// A grant came in while the release was under way: it may have come after it.
    resend: bool,
    failures: u8,
    /// How many of its requests may have left the host.
    sends: u8,
    retry_at: Instant,
    /// One term after the first release was sent: the store has freed a lease by itself, while a
    /// session is to be closed then. `Disconnect` never lapses.
    expires_at: Instant,
}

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

    /// Adds a debt, or makes the one of the same nonce due again. `paying`: the first debt's release
    /// is under way.
    pub(crate) fn add(&mut self, nonce: Nonce, action: Action, in_flight: bool) {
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

    /// Adds the release that the application asked for, before all others.
    pub(crate) fn add_requested(&mut self, nonce: Nonce) {
        self.drop_nonce(nonce);
        let free = self.entries.iter().position(Option::is_none);
        let last = self.entries.len().saturating_sub(1);
        if let Some(shifted) = self.entries.get_mut(..=free.unwrap_or(last)) {
            rotate_right(shifted);
        }
        if let Some(first) = self.entries.first_mut() {
            *first = Some(Cleanup { requested: true, ..Cleanup::new(nonce, Action::Release) });
        }
    }

    /// The debt to pay next, moved to the front and marked as sent: the application's own, then the
    /// least tried.
    #[inline]
    pub(crate) fn start_next(
        &mut self,
        now: Instant,
        lifetime: impl FnOnce() -> Micros,
    ) -> Option<Cleanup> {
        if self.is_empty() {
            return None;
        }
        let due = |entry: &Option<Cleanup>| entry.filter(|cleanup| cleanup.retry_at <= now);
        let (_, due) = self
            .entries
            .iter()
            .enumerate()
            .filter_map(|(index, entry)| {
                due(entry).map(|cleanup| ((!cleanup.requested, cleanup.failures), index))
            })
            .min()?;
        rotate_right(self.entries.get_mut(..=due)?);
        let cleanup = self.entries.first_mut()?.as_mut()?;
        cleanup.retry_at = Instant::NEVER;
        cleanup.sends = cleanup.sends.saturating_add(1);
        if cleanup.action == Action::Release {
            cleanup.expires_at = cleanup.expires_at.min(now.timer_after(lifetime()));
        }
        Some(*cleanup)
    }

    /// Returns the debt being paid, if its request is a release and no earlier one can have reached
    /// the store. A repeated release may find nothing because the first one was executed.
    pub(crate) fn sent_once(&self) -> Option<Cleanup> {
        self.entries
            .first()?
            .filter(|cleanup| cleanup.action == Action::Release && cleanup.sends == 1)
    }

    /// The release under way was acknowledged. Returns the debt if that settles it.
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

    /// The release under way brought no answer.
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
            // Nothing but an answer ends a `Disconnect`: no pause that a stranger chose holds it up.
            Failure::Refused { .. } | Failure::Unknown | Failure::NotSent => now.timer_after(pause),
        };
    }

    /// The release under way is given up for a more urgent one; it is sent again later.
    pub(crate) fn interrupt(&mut self) {
        if let Some(cleanup) = self.entries.first_mut().and_then(Option::as_mut) {
            cleanup.retry_at = Instant::ZERO;
        }
    }

    /// Drops every debt whose lease the store has freed by itself, and closes the session of one
    /// that cannot be released. Returns whether the first was among them (its request is of no use
    /// any more), and whether the application's was dropped.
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

    /// Drops the debt of a nonce whose session has ended. Returns the same as [`lapse`](Self::lapse).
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

    /// The clock went back: nothing that was noted by it counts.
    pub(crate) fn restart(&mut self, now: Instant, lifetime: Micros) {
        for cleanup in self.entries.iter_mut().flatten() {
            cleanup.retry_at = Instant::ZERO;
            if cleanup.expires_at != Instant::NEVER {
                cleanup.expires_at = now.timer_after(lifetime);
            }
        }
    }

    /// The next retry after `now`, or lapse.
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

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Dropped {
    pub(crate) first: bool,
    pub(crate) requested: bool,
}

/// `rotate_right(1)`, which the compiler cannot see never to panic.
fn rotate_right(entries: &mut [Option<Cleanup>]) {
    if let [first, rest @ ..] = entries {
        rest.iter_mut().for_each(|entry| core::mem::swap(first, entry));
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
