//! A lock's record, and a client's cached copy of it.

use core::time::Duration;

use tenure_core::{Drift, Instant, Nonce, Token};

use super::Version;

/// The resolution of the clocks that measure TTLs.
const QUANTUM: Duration = Duration::from_millis(1);

/// The stored state of a lock, or of a fence, which has no holder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a driver must store every field")]
pub struct Record {
    /// The highest token so far; `None` if there was none yet.
    pub token: Option<Token>,
    /// The current holder, if any.
    pub holder: Option<Holder>,
}

/// The holder of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a driver must store every field")]
pub struct Holder {
    /// The nonce of the holder's attempt.
    pub nonce: Nonce,
    /// The TTL, counted from when the record was written.
    pub term: Duration,
}

/// The last state of a record that a client read or wrote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seen {
    pub(super) record: Record,
    pub(super) version: Version,
    /// When the holder's lease has certainly expired.
    until: Instant,
}

impl Seen {
    /// Creates the state of a record that was read at `now` and was at least `age` old.
    #[must_use]
    pub fn at(now: Instant, record: Record, version: Version, age: Duration) -> Self {
        let term = record.holder.map_or(Duration::ZERO, |holder| holder.term);
        let wait = term.saturating_add(Drift::DEFAULT.of(term)).saturating_add(QUANTUM);
        let until = now.checked_add(wait.saturating_sub(age)).unwrap_or(Instant::NEVER);
        Self { record, version, until }
    }

    /// Returns the record.
    #[must_use]
    pub const fn record(&self) -> Record {
        self.record
    }

    /// Returns the record's version.
    #[must_use]
    pub const fn version(&self) -> Version {
        self.version
    }

    /// Returns an upper bound on the holder's remaining time, or `None` if the lock is free. It
    /// counts from when this version was first seen, less the record's known age.
    #[must_use]
    pub fn remaining(&self, now: Instant) -> Option<Duration> {
        self.record.holder?;
        let left = self.until.saturating_since(now);
        (!left.is_zero()).then_some(left)
    }

    /// Returns `other` if it has the same version and content and expires earlier, and `self`
    /// otherwise.
    #[must_use]
    pub fn or_earlier(self, other: Self) -> Self {
        let is_same = other.version == self.version && other.record == self.record;
        if is_same && other.until < self.until { other } else { self }
    }

    /// Returns the record that frees the grant with this `token` and keeps the counter, or `None`
    /// if that grant has ended. Write it on condition of [`version`](Self::version).
    #[must_use]
    pub fn broken(&self, token: Token, now: Instant) -> Option<Record> {
        self.remaining(now)?;
        (self.record.token == Some(token)).then_some(Record { token: Some(token), holder: None })
    }

    /// Like [`remaining`](Self::remaining), without a waiter's allowance for drift, which would add
    /// up over repeated renewals.
    pub(super) fn ttl_left(&self, now: Instant) -> Option<Duration> {
        let term = self.record.holder?.term;
        let allowance = Drift::DEFAULT.of(term).saturating_add(QUANTUM);
        self.remaining(now)?.checked_sub(allowance).filter(|left| !left.is_zero())
    }

    /// Returns whether the record names `nonce` as its holder.
    pub(super) fn is_of(&self, nonce: Nonce) -> bool {
        self.record.holder.is_some_and(|holder| holder.nonce == nonce)
    }
}
