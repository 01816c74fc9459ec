//! Fences, elections and pruning, which are the same for SQL leases and SQL session locks.

use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Failure, Leader, ReadToken, StaleToken, Token};
use tenure_dialects::sql::{AdminStatements, Key, Statement};
use tenure_store::{
    AdminFuture, Admitting, ErrorKind, Fences, LeaderFuture, LeaderRecord, Leaders, LockName,
    Proclaiming, Pruner, Pruning, StoreError, period_fence, until_committed,
};
use tokio::time::sleep;

use super::channel::Rows;
use crate::timeouts;

/// How often a statement is tried while the server refuses it temporarily, as after a deadlock.
const ATTEMPTS: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// The statements of an SQL store that no state machine sends: fences, leaders, pruning, and those
/// for operators. It displays as the server's address, without secrets.
///
/// [`TableService`] limits each call to [`timeouts::DEFAULT`].
pub trait Tables: fmt::Display + Send + Sync + 'static {
    /// The longest value of a leader in bytes, if [`proclaim`](Self::proclaim) has a limit.
    #[doc(hidden)]
    const MAX_VALUE_LEN: Option<usize> = None;

    /// Tries once to raise the fence of `resource` to `token`.
    fn raise_fence(
        &self,
        resource: &[u8],
        token: Token,
    ) -> impl Future<Output = Result<Result<(), StaleToken>, StoreError>> + Send;

    /// Tries once to install a reader's token at the fence of `resource`.
    fn install_read(
        &self,
        resource: &[u8],
        token: ReadToken,
    ) -> impl Future<Output = Result<Result<(), StaleToken>, StoreError>> + Send;

    /// Tries once to check a reader's token at the fence of `resource`.
    fn admit_read(
        &self,
        resource: &[u8],
        token: ReadToken,
    ) -> impl Future<Output = Result<Result<(), StaleToken>, StoreError>> + Send;

    /// Returns the operators' statements for this kind of lock.
    fn admin_statements(&self) -> &'static AdminStatements;

    /// Sends one statement, and returns all its rows.
    fn rows(
        &self,
        statement: &Statement<'_>,
    ) -> impl Future<Output = Result<Rows, StoreError>> + Send;

    /// Like [`rows`](Self::rows), for a statement that may wait for a row. Like a fence check or a
    /// leader's value, it must not wait on a connection that renews leases.
    fn rows_with_wait(
        &self,
        statement: &Statement<'_>,
    ) -> impl Future<Output = Result<Rows, StoreError>> + Send {
        self.rows(statement)
    }

    /// Publishes a leader's value. Returns `false` if the caller is not the leader.
    fn proclaim(
        &self,
        lock: &LockName,
        leader: Leader,
        value: &[u8],
    ) -> impl Future<Output = Result<bool, StoreError>> + Send;

    /// Reads the current leader and its value.
    fn leader(
        &self,
        lock: &LockName,
    ) -> impl Future<Output = Result<Option<LeaderRecord>, StoreError>> + Send;

    /// Removes the free locks among a bounded number of rows, in key order. `after` is `None` at
    /// first, and then the [`next`](PrunedBatch::next) of the previous batch.
    fn prune_batch(
        &self,
        after: Option<Key>,
    ) -> impl Future<Output = Result<PrunedBatch, StoreError>> + Send;
}

/// The result of [`Tables::prune_batch`].
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "backends build it")]
pub struct PrunedBatch {
    /// The number of locks that were removed.
    pub removed: u64,
    /// The last key that was examined, or `None` at the end of the table.
    pub next: Option<Key>,
}

/// Implements [`Fences`], [`Leaders`] and [`Pruner`] on a backend's [`Tables`].
#[derive(Debug)]
pub struct TableService<B>(Arc<B>);

impl<B> TableService<B> {
    /// Wraps `backend`.
    pub const fn new(backend: Arc<B>) -> Self {
        Self(backend)
    }

    /// Returns the backend.
    #[must_use]
    pub const fn backend(&self) -> &Arc<B> {
        &self.0
    }
}

impl<B: Tables> Fences for TableService<B> {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        let attempt = move || async move {
            Ok(timeouts::reply(&*self.0, self.0.raise_fence(resource, token)).await??)
        };
        Box::pin(until_committed(attempt, sleep))
    }

    fn install_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        let attempt = move || async move {
            Ok(timeouts::reply(&*self.0, self.0.install_read(resource, token)).await??)
        };
        Box::pin(until_committed(attempt, sleep))
    }

    fn admit_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        let attempt = move || async move {
            Ok(timeouts::reply(&*self.0, self.0.admit_read(resource, token)).await??)
        };
        Box::pin(until_committed(attempt, sleep))
    }

    fn reset_period<'a>(
        &'a self,
        lock: &'a LockName,
        expected: Token,
        new: Token,
    ) -> AdminFuture<'a, bool> {
        let backend = &*self.0;
        let fence = Key::of(&period_fence(lock));
        let statement = backend.admin_statements().reset_fence(fence, expected, new);
        Box::pin(async move {
            Ok(!retry(backend, || backend.rows_with_wait(&statement)).await?.is_empty())
        })
    }
}

impl<B: Tables> Leaders for TableService<B> {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            let published = timeouts::reply(&*self.0, self.0.proclaim(lock, leader, value)).await?;
            if published { Ok(()) } else { Err(StoreError::deposed()) }
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        Box::pin(timeouts::reply(&*self.0, self.0.leader(lock)))
    }
}

impl<B: Tables> Pruner for TableService<B> {
    fn prune(&self) -> Pruning<'_> {
        Box::pin(async move {
            let backend = &*self.0;
            let mut removed = 0;
            let mut after = None;
            loop {
                let batch = retry(backend, || backend.prune_batch(after)).await?;
                let from = after.unwrap_or(Key::FLOOR);
                let to = batch.next.unwrap_or(Key::LAST);
                let holders = backend.admin_statements().prune_holders(from, to);
                optional(retry(backend, || backend.rows_with_wait(&holders)).await)?;
                removed += batch.removed;
                if batch.next.is_none() {
                    return Ok(removed);
                }
                after = batch.next;
            }
        })
    }
}

/// Treats the table of holder records as empty if it is missing, or the user has no right to it. Both
/// are normal in a database that an earlier release set up.
pub(super) fn optional(rows: Result<Rows, StoreError>) -> Result<Rows, StoreError> {
    rows.or_else(|error| {
        let absent = matches!(error.kind(), ErrorKind::NotInitialised | ErrorKind::Permission);
        if absent { Ok(Vec::new()) } else { Err(error) }
    })
}

/// Calls `attempt` again while the server refuses it temporarily.
pub(super) async fn retry<T, F: Future<Output = Result<T, StoreError>>>(
    backend: &impl Tables,
    attempt: impl Fn() -> F,
) -> Result<T, StoreError> {
    for _ in 1..ATTEMPTS {
        match timeouts::reply(backend, attempt()).await {
            Err(error) if matches!(error.failure(), Failure::Refused { permanent: false, .. }) => {
                sleep(RETRY_DELAY).await;
            }
            result => return result,
        }
    }
    timeouts::reply(backend, attempt()).await
}
