//! Runs a fenced transaction as one call, on the application's own client.
//!
//! The *block* is the caller's closure that runs inside the transaction. A *claim* is the name of a
//! fence and the lease's token for it. The calls of one lease wait for each other in a queue.

mod error;
mod transaction;

use std::{fmt, pin::pin, time::Duration};

pub use error::FencedError;
use tenure_core::LossReason;
use tenure_dialects::fenced::{
    self as dialect, Attempt, Call, Claim, Progress, Server, Stage, TransactionId,
};
use tenure_support::fenced_queue::{FencedQueue, Place, Turn};
use tokio_postgres::{Client, IsolationLevel, Transaction};

use self::transaction::{Next, begin, commit, exchange};

/// The lease of a [`Fenced`] transaction. `tenure`'s guards implement it.
#[doc(hidden)]
pub trait FencedLease: Sync {
    /// Returns the fences and their tokens in any order, or `None` if the lease includes a reader.
    fn claims(&self) -> Option<Vec<Claim<'_>>>;

    /// Returns the TTL.
    fn ttl(&self) -> Duration;

    /// Returns the queue in which this lease's fenced transactions wait. It is always the same one.
    fn queue(&self) -> FencedQueue;

    /// Reads the clock, and returns why the lease is lost, if it is.
    fn loss(&self) -> Option<LossReason>;
}

/// A block that the current task is running.
#[derive(Clone)]
struct OpenBlock {
    /// The queue of its lease, which identifies that lease.
    lease: FencedQueue,
    transaction: TransactionId,
    /// The queue of the calls inside it, which may be on other databases.
    inner: FencedQueue,
}

tokio::task_local! {
    /// The blocks that the current task is running, from the outermost to the innermost.
    static OPEN_BLOCKS: Vec<OpenBlock>;
}

/// A transaction that commits only if no later holder of the lock has written. A guard's
/// `build_fenced` creates it.
#[must_use = "nothing happens before `run`"]
pub struct Fenced<'a> {
    lease: &'a dyn FencedLease,
    isolation: Option<IsolationLevel>,
    timeout: Duration,
    idle_timeout: Option<Duration>,
    admission: Option<Admission>,
}

/// A call that has reached the front of its queue.
struct Admission {
    place: Place,
    turn: Turn,
    /// The transactions of the same lease whose blocks enclose the call.
    enclosing: Vec<TransactionId>,
}

impl<'a> Fenced<'a> {
    #[doc(hidden)]
    pub fn new(lease: &'a dyn FencedLease) -> Self {
        let timeout = lease.ttl().saturating_mul(dialect::DEFAULT_TIMEOUT_IN_TTLS);
        Self { lease, isolation: None, timeout, idle_timeout: None, admission: None }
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
        let claims = self.claims()?;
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
            self.check()?;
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
                    self.check()?;
                    turn.begin_block();
                    let output = OPEN_BLOCKS.scope(self.open(id), block(&mut transaction)).await?;

                    let step = attempt.after_block(&call);
                    exchange(&transaction, &call, &mut attempt, step).await?;
                    commit(transaction).await?;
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
        let claims = self.claims()?;

        let own_queue = self.lease.queue();
        let mut blocks = open_blocks();
        blocks.retain(|block| block.lease == own_queue);
        let enclosing = blocks.iter().map(|block| block.transaction).collect();
        let place = blocks.last().map_or(&own_queue, |block| &block.inner).join(self.timeout);

        let mut waiting = pin!(place.wait());
        loop {
            self.check()?;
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

    fn claims(&self) -> Result<Vec<Claim<'a>>, FencedError> {
        let refusal = || FencedError::Refused(dialect::READER.to_owned());
        let mut claims = self.lease.claims().ok_or_else(refusal)?;
        claims.sort_by_key(|claim| claim.name);
        Ok(claims)
    }

    fn first_stage(&self, call: &Call<'_>) -> Progress {
        if !call.enclosing.is_empty() {
            Stage::Probe.into()
        } else if self.lease.queue().has_installed() {
            Stage::Work.into()
        } else {
            Stage::Install.into()
        }
    }

    /// Returns the open blocks, together with this call's.
    fn open(&self, transaction: TransactionId) -> Vec<OpenBlock> {
        let mut blocks = open_blocks();
        let inner = FencedQueue::default();
        blocks.push(OpenBlock { lease: self.lease.queue(), transaction, inner });
        blocks
    }

    fn check(&self) -> Result<(), FencedError> {
        self.lease.loss().map_or(Ok(()), |reason| Err(FencedError::Lost(reason)))
    }
}

fn open_blocks() -> Vec<OpenBlock> {
    OPEN_BLOCKS.try_with(Vec::clone).unwrap_or_default()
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
