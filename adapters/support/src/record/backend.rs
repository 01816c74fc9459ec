use std::{fmt, time::Duration};

use tenure_core::{Leader, Waiting};
use tenure_dialects::record::{Id, Record, Version, leader::Value};
use tenure_store::{Profile, StoreError};

use crate::timeouts;

/// A service that keeps records. It displays as its address, without secrets.
///
/// Each method sends its request at most once: a retry would take its own success for a conflict.
/// Errors must say whether the request may have been executed. Records must never expire or be
/// deleted, because they hold the tokens.
pub trait Backend: fmt::Debug + fmt::Display + Send + Sync + 'static {
    /// Reads a record, or returns `None` if it does not exist.
    ///
    /// # Errors
    ///
    /// The request failed, or the record is malformed.
    fn read(&self, key: Key<'_>)
    -> impl Future<Output = Result<Option<Stored>, StoreError>> + Send;

    /// Atomically replaces the record if it has the version `expected`, or creates it if `expected`
    /// is `None` and it does not exist. `value` is given for a [`Key::Leader`], and is part of the
    /// record.
    ///
    /// Returns the new version, or `None` if the condition was false and nothing was written.
    ///
    /// **Every write must produce a version that the record never had**, even if its content is
    /// unchanged. A renewal writes the same record, and waiters take over a lock whose version
    /// stays the same. Where the service derives the version from the content or skips such a
    /// write, the backend must add a field that always changes.
    ///
    /// # Errors
    ///
    /// The request failed.
    fn write(
        &self,
        key: Key<'_>,
        record: Record,
        value: Option<Value<'_>>,
        expected: Option<Version>,
    ) -> impl Future<Output = Result<Option<Version>, StoreError>> + Send;

    /// Runs requests that no state machine times, such as a fence check, with a timeout. A backend
    /// with few connections should also keep them from delaying renewals.
    ///
    /// # Errors
    ///
    /// The error of `requests`, or an `Unknown` error after the timeout.
    fn background<T: Send>(
        &self,
        requests: impl Future<Output = Result<T, StoreError>> + Send,
    ) -> impl Future<Output = Result<T, StoreError>> + Send {
        timeouts::reply(self, requests)
    }

    /// Returns the store's profile. Override it to limit the TTL; waiters must still poll.
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Poll, Duration::from_millis(1))
    }
}

/// Identifies a record. Different keys must never share a record. A name may be any bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "a backend must store every kind")]
pub enum Key<'a> {
    /// The record of the lock with this name.
    Lock(&'a [u8]),
    /// The fence of this resource.
    Fence(&'a [u8]),
    /// The leader's value for the lock with this name.
    Leader(&'a [u8]),
}

impl<'a> Key<'a> {
    /// Returns an id that needs no escaping in a path or in JSON. A backend whose service has
    /// stricter rules derives its own.
    #[must_use]
    pub fn id(self) -> Id<'a> {
        match self {
            Self::Lock(name) => Id::of_lock(name),
            Self::Fence(resource) => Id::of_fence(resource),
            Self::Leader(name) => Id::of_leader(name),
        }
    }
}

/// A record as it was read.
#[derive(Clone, Debug)]
pub struct Stored {
    pub(super) record: Record,
    pub(super) version: Version,
    pub(super) age: Duration,
    pub(super) value: Option<(Leader, Vec<u8>)>,
}

impl Stored {
    /// Creates a record of unknown age.
    #[must_use]
    pub const fn new(record: Record, version: Version) -> Self {
        Self { record, version, age: Duration::ZERO, value: None }
    }

    /// Sets a lower bound on the time since the record was written, by the service's own clocks.
    /// Without it, a client must watch an abandoned lock for a whole TTL before taking it.
    #[must_use]
    pub fn with_age(self, age: Duration) -> Self {
        Self { age, ..self }
    }

    /// Sets the value of a [`Key::Leader`] record.
    #[must_use]
    pub fn with_value(self, value: Option<Value<'_>>) -> Self {
        Self { value: value.map(|value| (value.leader, value.bytes.to_vec())), ..self }
    }
}
