//! The generic store, which runs the record protocol's operations on a [`Backend`].

use std::{
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    time::Duration,
};

use tenure_core::{Detached, Instant, Nonce, Reply, Token};
use tenure_dialects::record::{self, Answer, DialectError, Operation, Seen, Step, Version, fence};
use tenure_store::{
    Admin, AdminFuture, Admitting, Call, Clock as _, ErrorKind, Executing, Fences, Guarantees,
    Inspecting, Inspection, Leaders, LockName, Profile, Store, StoreError, SystemClock,
    period_fence,
};
use tokio::{sync::Mutex, time::timeout};

use super::{
    backend::{Backend, Key, Stored, Write},
    cache::RecordCache,
    throttling::retry_throttled,
};
use crate::{admission::AcquireLimit, attempts::Attempts};

/// Acquires leave one of an HTTP client's four connections to renewals and releases.
const MAX_ACQUIRES: usize = 3;

/// The number of queues for fence checks. The checks of one resource always share a queue.
const FENCE_QUEUES: usize = 16;
const FENCE_QUEUE_TIMEOUT: Duration = Duration::from_secs(30);

/// A store that keeps each lock, fence and leader value as one record of a [`Backend`].
#[derive(Debug)]
pub struct RecordStore<B> {
    backend: B,
    guarantees: Guarantees,
    scope: String,
    cache: RecordCache,
    attempts: Attempts,
    acquires: AcquireLimit,
    fence_queues: [Mutex<()>; FENCE_QUEUES],
}

/// A lease that may still be valid.
pub(super) struct Lease {
    pub(super) token: Token,
    pub(super) nonce: Nonce,
    /// An upper bound on the time until it expires.
    pub(super) remaining: Duration,
    /// The value for [`Grant::lingers`](tenure_store::Grant::lingers).
    pub(super) lingers: Duration,
    pub(super) holder: Option<String>,
    pub(super) is_foreign: bool,
}

impl From<Lease> for Inspection {
    fn from(Lease { token, remaining, holder, .. }: Lease) -> Self {
        Self::Held { token: Some(token), remaining: Some(remaining), holder }
    }
}

impl<B: Backend> RecordStore<B> {
    /// Creates a store with the `guarantees` that its self-check found. `scope` is the text of
    /// [`Store::scope`].
    pub fn new(backend: B, guarantees: Guarantees, scope: String) -> Self {
        Self {
            backend,
            guarantees,
            scope,
            cache: RecordCache::default(),
            attempts: Attempts::default(),
            acquires: AcquireLimit::new(MAX_ACQUIRES),
            fence_queues: Default::default(),
        }
    }

    /// Returns the backend.
    pub const fn backend(&self) -> &B {
        &self.backend
    }

    /// Reads the lock's record, and returns its lease unless that has certainly expired.
    pub(super) async fn lease(&self, lock: &LockName) -> Result<Option<Lease>, StoreError> {
        let Some(stored) = self.backend.read(Key::Lock(lock.as_bytes())).await? else {
            return Ok(None);
        };
        self.cache.put(lock, stored.seen(), now());
        self.lease_in(lock, stored)
    }

    /// Returns the lease in a record that has just been read. It caches nothing.
    pub(super) fn lease_in(
        &self,
        lock: &LockName,
        stored: Stored,
    ) -> Result<Option<Lease>, StoreError> {
        let remaining = self.seen(lock, &stored).remaining(now());
        let lingers = if stored.age.is_zero() { self.backend.age_lag() } else { Duration::ZERO };
        let Stored { record, holder, is_foreign, .. } = stored;
        match (record.holder.zip(remaining), record.token) {
            (None, _) => Ok(None),
            (Some((grant, remaining)), Some(token)) => Ok(Some(Lease {
                token,
                nonce: grant.nonce,
                remaining,
                lingers,
                holder,
                is_foreign,
            })),
            (Some(_), None) => Err(self.error(DialectError::NoRecord)),
        }
    }

    /// Returns the state of a record that has just been read, timed from when it was first seen.
    pub(super) fn seen(&self, lock: &LockName, stored: &Stored) -> Seen {
        self.cache.get(lock).map_or_else(|| stored.seen(), |known| stored.seen().or_earlier(known))
    }

    async fn run(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let attempt = self.attempts.begin(call.request);
        let _admitted = self.acquires.admit(&call, &self.backend).await?;
        let started = record::start(call.request, self.cache.get(call.lock), now());
        self.converse(call.lock, started, || attempt.ensure_active()).await
    }

    /// Implements [`Tickets::extend_grant`](tenure_store::Tickets::extend_grant), for a backend that
    /// reports the age of every record.
    ///
    /// # Errors
    ///
    /// The backend's error.
    pub async fn extend(
        &self,
        lock: &LockName,
        grant: Detached,
        ttl: Duration,
    ) -> Result<Option<Duration>, StoreError> {
        let started = record::extend(&grant, ttl, self.cache.get(lock), now());
        let reply = self.converse(lock, started, || Ok(())).await?;
        Ok(if let Reply::Renewed { term } = reply { Some(term) } else { None })
    }

    /// Sends the operations of `conversation` until it ends, and caches each record that it sees.
    async fn converse(
        &self,
        lock: &LockName,
        (mut conversation, mut step): (record::Conversation, Step),
        ensure_active: impl Fn() -> Result<(), StoreError>,
    ) -> Result<Reply, StoreError> {
        let error = loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(Ok(reply)) => return Ok(reply),
                Step::Done(Err(error)) => break self.error(error),
            };
            if let Err(cancelled) = ensure_active() {
                break cancelled;
            }
            let answer = match self.send(Key::Lock(lock.as_bytes()), operation).await {
                Ok(answer) => answer,
                Err(error) => break error,
            };
            let now = now();
            step = conversation.next(answer, now);
            // Cached before the next write is sent, so that a release that overtakes the write
            // knows which version it must invalidate.
            if let Some(seen) = conversation.seen() {
                self.cache.put(lock, seen, now);
            }
        };
        let failure = conversation.interrupted(error.failure());
        Err(error.with_failure(failure))
    }

    async fn send(&self, key: Key<'_>, operation: Operation) -> Result<Answer, StoreError> {
        let answer = send(&self.backend, key, operation).await?;
        // Waiters cannot see such a renewal, so it must not count.
        if let (Operation::Replace(_, old), Answer::Written(new)) = (operation, answer)
            && old == new
        {
            let text = format!("{}: a write did not change the record's version", self.backend);
            return Err(StoreError::unknown(text).with_kind(ErrorKind::UnsafeSettings));
        }
        Ok(answer)
    }

    /// Runs an operation on the fence of `resource`.
    async fn at_fence<T>(
        &self,
        resource: &[u8],
        mut step: Step<T>,
        mut next: impl FnMut(Answer) -> Step<T>,
    ) -> Result<T, StoreError> {
        // Queueing only avoids conflicts, so a check that waits too long goes ahead.
        let _guard = timeout(FENCE_QUEUE_TIMEOUT, self.fence_queue(resource).lock()).await;
        loop {
            step = match step {
                Step::Send(operation) => {
                    let request = || self.send(Key::Fence(resource), operation);
                    next(retry_throttled(|| self.backend.background(request())).await?)
                }
                Step::Done(result) => return result.map_err(|it| self.error(it)),
            };
        }
    }

    fn fence_queue(&self, resource: &[u8]) -> &Mutex<()> {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(resource);
        &self.fence_queues[hash as usize % FENCE_QUEUES]
    }

    /// Converts an error that the protocol found. The backend reports the service's errors.
    fn error(&self, error: DialectError) -> StoreError {
        let contended = error == DialectError::Contended;
        let kind = if contended { ErrorKind::Overloaded } else { ErrorKind::Other };
        StoreError::new(error.failure(), format!("{}: {error}", self.backend)).with_kind(kind)
    }
}

/// Executes one operation of the dialect.
pub(super) async fn send(
    backend: &impl Backend,
    key: Key<'_>,
    operation: Operation,
) -> Result<Answer, StoreError> {
    let (record, expected) = match operation {
        Operation::Read => {
            let found = backend.read(key).await?;
            let found = found.map(|it| Answer::Found(it.record, it.version, it.age));
            return Ok(found.unwrap_or(Answer::Missing));
        }
        Operation::Create(record) => (record, None),
        Operation::Replace(record, version) => (record, Some(version)),
    };
    let version = backend.write(Write { key, record, value: None, expected }).await?;
    let written = |version: Version| Answer::Written(version.with_writes(operation.writes()));
    Ok(version.map_or(Answer::Changed, written))
}

impl Stored {
    fn seen(&self) -> Seen {
        Seen::at(now(), self.record, self.version, self.age)
    }
}

pub(super) fn now() -> Instant {
    SystemClock::default().now()
}

impl<B: Backend> Store for RecordStore<B> {
    fn profile(&self) -> Profile {
        self.backend.profile()
    }

    fn guarantees(&self) -> &Guarantees {
        &self.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.scope)
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { self.run(call).await.map(Into::into) })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(async move {
            let lease = self.backend.background(self.lease(lock)).await?;
            Ok(lease.map_or(Inspection::Free, Into::into))
        })
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self)
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(self)
    }
}

impl<B: Backend> Fences for RecordStore<B> {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        let (mut check, step) = fence::install(token);
        Box::pin(
            async move { Ok(self.at_fence(resource, step, |answer| check.next(answer)).await??) },
        )
    }

    fn reset_period<'a>(
        &'a self,
        lock: &'a LockName,
        expected: Token,
        new: Token,
    ) -> AdminFuture<'a, bool> {
        let resource = period_fence(lock);
        let (reset, step) = fence::reset(expected, new);
        Box::pin(async move { self.at_fence(&resource, step, |answer| reset.next(answer)).await })
    }
}
