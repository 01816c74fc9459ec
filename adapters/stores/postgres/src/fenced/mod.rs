//! Runs a fenced transaction as one call, on the application's own client.
//!
//! The *block* is the caller's closure that runs inside the transaction. A *claim* is the name of a
//! fence and the lease's token for it. The calls of one lease wait for each other in a queue.

mod error;
mod holder;
mod transaction;

use std::{fmt, pin::pin, time::Duration};

pub use error::FencedError;
pub use holder::FencedLease;
use tenure_core::Token;
use tenure_dialects::fenced::{
    self as dialect, Attempt, Call, Claim, Progress, Server, Stage, TransactionId,
};
use tenure_support::{
    fenced_nesting::OpenBlock,
    fenced_queue::{FencedQueue, Place, Turn},
};
use tokio_postgres::{Client, IsolationLevel, Transaction};

use self::{
    holder::Holder,
    transaction::{Next, begin, commit, exchange},
};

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
    queue: FencedQueue,
    isolation: Option<IsolationLevel>,
    timeout: Duration,
    idle_timeout: Option<Duration>,
    admission: Option<Admission>,
}

/// A call that has reached the front of its queue.
struct Admission {
    place: Place,
    turn: Turn,
    /// The transactions whose blocks enclose the call, and may have locked its fences.
    enclosing: Vec<TransactionId>,
}

impl<'a> Fenced<'a> {
    #[doc(hidden)]
    pub fn new(lease: &'a dyn FencedLease) -> Self {
        Self::of(Holder::Lease(lease))
    }

    fn of(holder: Holder<'a>) -> Self {
        let queue = holder.queue();
        queue.commits().record_call();

        let timeout = holder.default_timeout();
        Self { holder, queue, isolation: None, timeout, idle_timeout: None, admission: None }
    }

    /// Sets the transaction's isolation level. The default is the session's.
    pub const fn isolation_level(mut self, level: IsolationLevel) -> Self {
        self.isolation = Some(level);
        self
    }

    /// Sets how long the call waits behind one other transaction. The default is two TTLs. It does not
    /// apply to the block's own statements.
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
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
        self.admission = Some(self.admit().await?);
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
        let Admission { place, turn, enclosing } = self.admit().await?;
        let claims = self.holder.claims()?;
        let call = Call {
            dialect: Server::Postgres.dialect(),
            claims: &claims,
            isolation: None,
            idle_timeout: self.idle_timeout,
            enclosing: &enclosing,
            is_in_test_transaction: false,
        };

        // Each pass is one transaction. Earlier ones install the token or are rolled back and
        // retried, and the last one runs the block.
        let mut progress = self.first_stage(&call);
        loop {
            self.holder.check()?;
            progress.newest_token = place.newest_token();
            let (mut attempt, step) = Attempt::start(&call, progress, place.remaining());
            let mut transaction = begin(client, self.isolation, &call).await?;

            match exchange(&transaction, &call, &mut attempt, step).await? {
                Next::CommitAndContinue(next) => {
                    transaction.commit().await.map_err(FencedError::Database)?;
                    progress = next;
                }
                Next::RollBackAndContinue(next) => {
                    transaction.rollback().await.map_err(FencedError::Database)?;
                    progress = next;
                }
                Next::RunBlock(id) => {
                    let outcome = self.queue.commits().begin_block();
                    self.holder.check()?;
                    turn.begin_block();
                    let open = OpenBlock::new(self.queue.clone(), &names(&claims), id);
                    let output = open.scope(block(&mut transaction)).await?;

                    let step = attempt.after_block(&call);
                    exchange(&transaction, &call, &mut attempt, step).await?;
                    commit(transaction, outcome).await?;
                    return Ok(output);
                }
                Next::Commit => unreachable!("the block comes first"),
            }
        }
    }

    async fn admit(&mut self) -> Result<Admission, FencedError> {
        if let Some(admission) = self.admission.take() {
            return Ok(admission);
        }
        let claims = self.holder.claims()?;

        let blocks = OpenBlock::enclosing(&self.queue, &names(&claims));
        let enclosing = blocks.iter().map(|block| block.transaction).collect();
        let place = blocks.last().map_or(&self.queue, |block| &block.inner).join(self.timeout);

        let mut waiting = pin!(place.wait());
        loop {
            self.holder.check()?;
            let slice = place.remaining().min(dialect::WAIT_SLICE);
            if let Ok(turn) = tokio::time::timeout(slice, &mut waiting).await {
                return Ok(Admission { place, turn, enclosing });
            }
            if place.remaining().is_zero() {
                let text = error::about(claims.first(), place.timeout_message());
                return Err(FencedError::Timeout(text));
            }
        }
    }

    fn first_stage(&self, call: &Call<'_>) -> Progress {
        if !call.enclosing.is_empty() {
            Stage::Probe.into()
        } else if self.queue.has_installed() {
            Stage::Work.into()
        } else {
            Stage::Install.into()
        }
    }
}

fn names<'a>(claims: &[Claim<'a>]) -> Vec<&'a [u8]> {
    claims.iter().map(|claim| claim.name).collect()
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
