use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Failure, Leader, StaleToken, Token};
use tenure_dialects::sql::Key;
use tenure_store::{
    Admitting, Fences, Leaders, LockName, Looking, Proclaiming, Pruner, Pruning, Shown, StoreError,
    until_committed,
};
use tokio::time::sleep;

use crate::timeouts;

/// How often a batch is tried while the server refuses it temporarily, as after a deadlock.
const PRUNE_ATTEMPTS: u32 = 5;
const PRUNE_RETRY_DELAY: Duration = Duration::from_millis(50);

/// The statements of an SQL store that no state machine sends: fences, leaders and pruning. It
/// displays as the server's address, without secrets.
///
/// [`TableService`] limits each call to [`timeouts::DEFAULT`].
pub trait Tables: fmt::Display + Send + Sync + 'static {
    /// Tries once to raise the fence of `resource` to `token`.
    fn raise_fence(
        &self,
        resource: &[u8],
        token: Token,
    ) -> impl Future<Output = Result<Result<(), StaleToken>, StoreError>> + Send;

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
    ) -> impl Future<Output = Result<Option<Shown>, StoreError>> + Send;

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
            published.then_some(()).ok_or_else(StoreError::deposed)
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> Looking<'a> {
        Box::pin(timeouts::reply(&*self.0, self.0.leader(lock)))
    }
}

impl<B: Tables> TableService<B> {
    async fn prune_batch(&self, after: Option<Key>) -> Result<PrunedBatch, StoreError> {
        let attempt = || timeouts::reply(&*self.0, self.0.prune_batch(after));
        for _ in 1..PRUNE_ATTEMPTS {
            match attempt().await {
                Err(error)
                    if matches!(error.failure(), Failure::Refused { permanent: false, .. }) =>
                {
                    sleep(PRUNE_RETRY_DELAY).await;
                }
                result => return result,
            }
        }
        attempt().await
    }
}

impl<B: Tables> Pruner for TableService<B> {
    fn prune(&self) -> Pruning<'_> {
        Box::pin(async move {
            let (mut removed, mut after) = (0, None);
            loop {
                let batch = self.prune_batch(after).await?;
                removed += batch.removed;
                if batch.next.is_none() {
                    return Ok(removed);
                }
                after = batch.next;
            }
        })
    }
}
