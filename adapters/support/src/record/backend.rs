//! The interface between the generic record store and a service that can compare and swap.

use std::{fmt, time::Duration};

use tenure_core::{Leader, Waiting};
use tenure_dialects::record::{Document, Id, Operation, Record, Version, leader::Value};
use tenure_store::{Excerpt, LockName, Profile, StoreError};

use crate::timeouts;

/// A service that keeps records. It displays as its address, without secrets.
///
/// Each method sends its request at most once: a repeated write would fail its condition because
/// the first had succeeded, and report a conflict.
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

    /// Atomically replaces the record if it has the version [`Write::expected`], or creates it if
    /// that is `None` and the record does not exist.
    ///
    /// Returns the new version, or `None` if the condition was false and nothing was written.
    ///
    /// **Every write must produce a version that the record never had**, because waiters reclaim
    /// a lock whose version stays the same. So store [`Write::writes`] in the record, and return it
    /// from `read` with [`Version::with_writes`].
    ///
    /// # Errors
    ///
    /// The request failed.
    fn write(
        &self,
        write: Write<'_>,
    ) -> impl Future<Output = Result<Option<Version>, StoreError>> + Send;

    /// Returns a bounded page of the locks' records. It may include free locks, and names without
    /// `prefix`. Each request needs its own timeout. By default the backend cannot list.
    ///
    /// # Errors
    ///
    /// A request failed.
    fn list(
        &self,
        _prefix: &[u8],
        _cursor: Option<&str>,
    ) -> impl Future<Output = Result<Listed, StoreError>> + Send {
        let reason = format!("{self} cannot list its locks: ask for the status of each by name");
        async { Err(StoreError::unsupported(reason)) }
    }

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

    /// Switches to another way of sending [`Write::expected`], and returns whether one was left. The
    /// [`probe`](super::probe()) calls it if the service refuses the current version, and starts again.
    fn switch_version_form(&self) -> bool {
        false
    }

    /// Returns the greatest real age of a record for which the backend still reports an age of zero
    /// to [`Stored::with_age`]. It is [`Duration::MAX`] if the age is never known.
    fn age_lag(&self) -> Duration {
        Duration::ZERO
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
    /// The description of the holder of the lock with this name.
    Holder(&'a [u8]),
    /// The scratch record of [`probe`](super::probe()).
    Probe,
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
            Self::Holder(name) => Id::of_holder(name),
            Self::Probe => Id::of_probe(),
        }
    }
}

/// Says what the record is for, such as `the lock "nightly"`, because its id may be a hash.
impl fmt::Display for Key<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (role, name) = match *self {
            Self::Lock(name) => ("the lock", name),
            Self::Fence(resource) => ("the fence", resource),
            Self::Leader(name) => ("the leader's value of", name),
            Self::Holder(name) => ("the holder's description of", name),
            Self::Probe => return f.write_str("the self-check"),
        };
        if name.len() > Excerpt::MAX_LEN {
            return write!(f, "{role} \"{}\"", Excerpt::of(name));
        }
        write!(f, "{role} {:?}", String::from_utf8_lossy(name))
    }
}

/// A conditional write of one record.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Write<'a> {
    /// Which record.
    pub key: Key<'a>,
    /// Its new state.
    pub record: Record,
    /// The value of a [`Key::Leader`] or [`Key::Holder`], which is part of the record.
    pub value: Option<Value<'a>>,
    /// The version to replace, or `None` to create the record.
    pub expected: Option<Version>,
}

impl<'a> Write<'a> {
    /// Returns the dialect's operation.
    #[must_use]
    pub const fn operation(&self) -> Operation {
        match self.expected {
            Some(version) => Operation::Replace(self.record, version),
            None => Operation::Create(self.record),
        }
    }

    /// Returns the write counter to store.
    #[must_use]
    pub fn writes(&self) -> u64 {
        self.operation().writes()
    }

    /// Returns the whole record as JSON, for a service that stores any bytes.
    #[must_use]
    pub fn document(&self) -> Document<'a> {
        // A hashed id does not reveal the lock's name, so the document records it.
        let name = match self.key {
            Key::Lock(name) if self.key.id().is_hashed() => Some(name),
            Key::Lock(_) | Key::Fence(_) | Key::Leader(_) | Key::Holder(_) | Key::Probe => None,
        };
        Document { record: self.record, writes: self.writes(), name, value: self.value }
    }
}

/// One page of [`Backend::list`].
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Listed {
    /// The locks and their records.
    pub locks: Vec<(LockName, Stored)>,
    /// The cursor of the next page, or `None` after the last.
    pub next: Option<String>,
}

impl Listed {
    /// Adds the lock whose [`Id`] is `id` and whose record is the JSON `document`.
    pub fn push_document(&mut self, id: &str, document: &[u8], stored: Stored) {
        let mut buffer = vec![0; document.len()];
        let name = Document::read_name(document, &mut buffer).unwrap_or(id.as_bytes());
        if Id::of_lock(name).to_string() == id
            && let Ok(name) = LockName::new(name)
        {
            self.locks.push((name, stored));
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
    pub(super) holder: Option<String>,
    pub(super) is_foreign: bool,
}

impl Stored {
    /// Creates a record of unknown age.
    #[must_use]
    pub const fn new(record: Record, version: Version) -> Self {
        Self { record, version, age: Duration::ZERO, value: None, holder: None, is_foreign: false }
    }

    /// Sets a lower bound on the time since the record was written, by the service's own clocks.
    /// Without it, a client must watch an abandoned lock for a whole TTL before taking it.
    #[must_use]
    pub fn with_age(self, age: Duration) -> Self {
        Self { age, ..self }
    }

    /// Sets what the service itself says about a lock's holder. A holder that `is_foreign` does not
    /// use Tenure, and this text stands in for its leader's value.
    #[must_use]
    pub fn with_holder(self, holder: String, is_foreign: bool) -> Self {
        Self { holder: Some(holder), is_foreign, ..self }
    }

    /// Sets the value from the record's JSON `document`, if it has one.
    #[must_use]
    pub fn with_value_of(self, document: &[u8]) -> Self {
        self.with_value(Value::read(document, &mut vec![0; document.len()]))
    }

    /// Sets the value of a [`Key::Leader`] or [`Key::Holder`] record.
    #[must_use]
    pub fn with_value(self, value: Option<Value<'_>>) -> Self {
        Self { value: value.map(|value| (value.leader, value.bytes.to_vec())), ..self }
    }
}
