//! Runs a fenced transaction as one call, on the application's own client.
//!
//! The *block* is the caller's closure that runs inside the transaction. A *claim* is the name of a
//! fence and the lease's token for it. The calls of one lease wait for each other in a queue.

mod error;
mod holder;
mod transaction;

use std::{fmt, time::Duration};

pub use error::FencedError;
pub use holder::FencedLease;
use tenure_core::Token;
use tenure_support::fenced::{Claim, Request, Runner};
use tokio_postgres::{Client, IsolationLevel, Transaction};

use self::{holder::Holder, transaction::begin};

/// Runs `block` in a transaction that commits only if no holder of the lock `name` with a higher
/// `token` has written. It is for a service that has received the token, or has a ticket.
///
/// Accept a token only from a caller that you trust, because a huge one locks every holder out.
/// [`Fenced::run`] has the details, and [`build_fenced`] the options.
///
/// # Errors
///
/// The block's own error, after a rollback, or a [`FencedError`].
pub async fn fenced<T, E: From<FencedError>>(
    name: &(impl AsRef<[u8]> + Sync + ?Sized),
    token: Token,
    client: &mut Client,
    block: impl AsyncFnOnce(&mut Transaction<'_>) -> Result<T, E>,
) -> Result<T, E> {
    build_fenced(name, token).run(client, block).await
}

/// Prepares a transaction like that of [`fenced()`], which has options or uses a pool. The calls for
/// one name run one at a time in this process, and their default timeout is 60 s.
pub fn build_fenced(name: &(impl AsRef<[u8]> + ?Sized), token: Token) -> Fenced<'_> {
    Fenced::of(Holder::Remote(Claim { name: name.as_ref(), token }))
}

/// A transaction that commits only if no later holder of the lock has written. A guard's
/// `build_fenced` creates it, as does [`build_fenced`].
#[must_use = "nothing happens before `run`"]
pub struct Fenced<'a> {
    holder: Holder<'a>,
    isolation: Option<IsolationLevel>,
    timeout: Option<Duration>,
    idle_timeout: Option<Duration>,
    can_stop_block: bool,
    /// The call, once it has reached the front of its queue.
    admitted: Option<Runner<'a, Holder<'a>>>,
}

impl<'a> Fenced<'a> {
    #[doc(hidden)]
    pub fn new(lease: &'a dyn FencedLease) -> Self {
        Self::of(Holder::Lease(lease))
    }

    const fn of(holder: Holder<'a>) -> Self {
        Self {
            holder,
            isolation: None,
            timeout: None,
            idle_timeout: None,
            can_stop_block: false,
            admitted: None,
        }
    }

    /// Says that the caller drops the block at the lease's time limit.
    #[doc(hidden)]
    pub const fn stopping_block(mut self) -> Self {
        self.can_stop_block = true;
        self
    }

    /// Sets the transaction's isolation level. The default is the session's.
    pub const fn isolation_level(mut self, level: IsolationLevel) -> Self {
        self.isolation = Some(level);
        self
    }

    /// Sets how long the call waits behind one other transaction. The default is two TTLs. It does not
    /// apply to the block's own statements.
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Makes the server end the session if the transaction sends nothing for this long, so that a
    /// paused holder does not block its successor. That also ends a healthy holder's slow block.
    pub const fn idle_timeout(mut self, timeout: Duration) -> Self {
        self.idle_timeout = Some(timeout);
        self
    }

    /// Waits for the lease's earlier fenced transactions, which [`run`](Self::run) would otherwise do.
    /// Call it after the setters and before you take a client from a pool, so that waiting calls do
    /// not exhaust the pool.
    ///
    /// # Errors
    ///
    /// [`FencedError::Lost`] or [`FencedError::Timeout`], and [`FencedError::Refused`] for a reader.
    pub async fn wait_for_turn(mut self) -> Result<Self, FencedError> {
        self.admitted = Some(self.admit().await?);
        Ok(self)
    }

    /// Installs the lease's token if necessary, begins a transaction, checks the token, runs `block`,
    /// and commits. It returns `Ok` only if the transaction has committed.
    ///
    /// The block runs at most once. Only its own transaction is fenced, so read the data again in it.
    ///
    /// # Errors
    ///
    /// The block's own error, after a rollback, or a [`FencedError`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future rolls the transaction back, unless it has sent the commit.
    pub async fn run<T, E: From<FencedError>>(
        mut self,
        client: &mut Client,
        block: impl AsyncFnOnce(&mut Transaction<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        let mut runner = self.admit().await?;
        runner.set_idle_timeout(self.idle_timeout);
        let explain = |failure| FencedError::new(failure, self.holder.loss());

        let mut open = loop {
            if let Some(open) =
                runner.check(begin(client, self.isolation)).await.map_err(explain)?
            {
                break open;
            }
        };
        let output = runner.scope(block(&mut open.0)).await?;
        runner.commit(open).await.map_err(explain)?;
        Ok(output)
    }

    async fn admit(&mut self) -> Result<Runner<'a, Holder<'a>>, FencedError> {
        if let Some(runner) = self.admitted.take() {
            return Ok(runner);
        }

        let Self { holder, timeout, can_stop_block, .. } = *self;
        let (request, queue) = holder.request()?;
        let request = Request { timeout, can_stop_block, ..request };

        let mut runner = Runner::new(request, &queue, holder);
        runner.wait_for_turn().await.map_err(|failure| FencedError::new(failure, holder.loss()))?;
        Ok(runner)
    }
}

impl fmt::Debug for Fenced<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fenced")
            .field("isolation", &self.isolation)
            .field("timeout", &self.timeout)
            .field("idle_timeout", &self.idle_timeout)
            .finish_non_exhaustive()
    }
}
