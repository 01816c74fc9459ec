//! A fenced transaction as one call. The dialect has its statements and retry rules.
//!
//! The *block* is the application's code, which runs in the transaction once the fence has admitted
//! the token.

use alloc::{
    string::{String, ToString as _},
    vec::Vec,
};
use core::{pin::pin, time::Duration};

use sqlx::{AssertSqlSafe, PgConnection, PgPool, PgTransaction, Row as _};
use tenure_core::Token;
use tenure_dialects::fenced::{
    self as dialect, Answer, Attempt, Call, Claim, Progress, Server, Stage, Statement, Step,
    TransactionId,
};
use tenure_store::LockName;
use tenure_support::{
    fenced_commits::Undecided,
    fenced_nesting::OpenBlock,
    fenced_queue::{FencedQueue, Place, Turn},
};

use super::{connection::state_of, fenced_error::FencedError};
use crate::{guard::Guard, host::Host};

const NESTED: &str = "fenced transactions of one lock cannot be nested, because the inner one \
    would wait for the outer one: use the outer transaction, or end it first";

/// Like [`Guard::fenced`], for a service that has received the `token` of the lock `name`. The calls
/// for one name run one at a time in this process, and each waits behind another transaction for at
/// most 60 s.
///
/// Accept a token only from a caller that you trust, because a huge one locks every holder out.
///
/// # Errors
///
/// The block's own error, after a rollback, or a [`FencedError`].
pub async fn fenced<T, E: From<FencedError>>(
    name: &str,
    token: Token,
    pool: &PgPool,
    block: impl AsyncFnOnce(&mut PgConnection) -> Result<T, E>,
) -> Result<T, E> {
    LockName::new(name).map_err(|error| FencedError::Refused(error.to_string()))?;

    let queue = FencedQueue::of_name(name.as_bytes());
    queue.note_token(token);

    let holder = Holder {
        claim: Claim { name: name.as_bytes(), token },
        queue,
        timeout: dialect::DEFAULT_TIMEOUT_WITHOUT_LEASE,
        has_ended: || false,
    };
    holder.run(pool, block).await
}

impl<H: Host> Guard<H> {
    /// Runs `block` in a transaction that commits only if no later holder has written, and returns
    /// `Ok` only if it has committed. The lock can be in any store; the pool's database needs
    /// Tenure's tables.
    ///
    /// The block runs at most once, at the session's isolation level. Only its own connection is
    /// fenced, so read the data again on it. The transactions of one lease run one at a time, and
    /// each waits behind another transaction for at most two TTLs.
    ///
    /// For one transaction under a lock, prefer [`Client::fenced`](crate::Client::fenced), which
    /// never reports a loss after a commit.
    ///
    /// # Errors
    ///
    /// The block's own error, after a rollback, or a [`FencedError`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future rolls the transaction back, unless it has sent the commit. In both
    /// cases, the next holder's block starts only after this transaction has ended.
    pub async fn fenced<T, E: From<FencedError>>(
        &self,
        pool: &PgPool,
        block: impl AsyncFnOnce(&mut PgConnection) -> Result<T, E>,
    ) -> Result<T, E> {
        let holder = Holder {
            claim: Claim { name: self.grant.name.as_bytes(), token: self.token() },
            queue: self.grant.fenced_queue(),
            timeout: self.grant.config.ttl().saturating_mul(dialect::DEFAULT_TIMEOUT_IN_TTLS),
            has_ended: || self.host.now() >= self.grant.deadline(),
        };
        holder.run(pool, block).await
    }
}

/// What a call needs to know about the lock's holder.
struct Holder<'a, F> {
    claim: Claim<'a>,
    queue: FencedQueue,
    timeout: Duration,
    /// Returns whether the lease is known to have ended.
    has_ended: F,
}

impl<F: Fn() -> bool> Holder<'_, F> {
    async fn run<T, E: From<FencedError>>(
        &self,
        pool: &PgPool,
        block: impl AsyncFnOnce(&mut PgConnection) -> Result<T, E>,
    ) -> Result<T, E> {
        let names = [self.claim.name];
        self.queue.commits().record_call();
        if !OpenBlock::enclosing(&self.queue, &names).is_empty() {
            return Err(FencedError::Refused(NESTED.into()).into());
        }

        let place = self.queue.join(self.timeout);
        let turn = self.wait_for_turn(&place).await?;

        let call = Call {
            dialect: Server::Postgres.dialect(),
            claims: &[self.claim],
            isolation: None,
            idle_timeout: None,
            enclosing: &[],
            is_in_test_transaction: false,
        };
        let stage = if self.queue.has_installed() { Stage::Work } else { Stage::Install };
        let (mut admitted, id) = self.admit(pool, &call, stage, &place).await?;

        let outcome = self.queue.commits().begin_block();
        self.check_lease()?;
        turn.begin_block();
        let open = OpenBlock::new(self.queue.clone(), &names, id);
        let output = open.scope(block(&mut admitted.transaction)).await?;

        admitted.commit(&call, outcome).await?;
        Ok(output)
    }

    async fn wait_for_turn(&self, place: &Place) -> Result<Turn, FencedError> {
        let mut waiting = pin!(place.wait());
        loop {
            self.check_lease()?;
            let slice = place.remaining().min(dialect::WAIT_SLICE);
            if let Ok(turn) = tokio::time::timeout(slice, &mut waiting).await {
                return Ok(turn);
            }
            if place.remaining().is_zero() {
                return Err(FencedError::Timeout(place.timeout_message().into()));
            }
        }
    }

    /// Runs transactions until the fence admits one. Between them, the connection can serve a
    /// renewal.
    async fn admit(
        &self,
        pool: &PgPool,
        call: &Call<'_>,
        stage: Stage,
        place: &Place,
    ) -> Result<(Open, TransactionId), FencedError> {
        let mut progress = Progress::from(stage);
        loop {
            progress.newest_token = place.newest_token();
            let (attempt, step) = Attempt::start(call, progress, place.remaining());
            let mut open = Open { transaction: pool.begin().await?, attempt };
            let step = open.exchange(call, step).await?;
            self.check_lease()?;

            match step {
                Step::RunBlock(id) => return Ok((open, id)),
                Step::CommitAndContinue(next) => {
                    open.transaction.commit().await?;
                    progress = next;
                }
                Step::RollBackAndContinue(next) => {
                    open.transaction.rollback().await?;
                    progress = next;
                }
                Step::Send(_) | Step::Fail(_) | Step::Commit => {
                    unreachable!("the block comes first")
                }
            }
        }
    }

    fn check_lease(&self) -> Result<(), FencedError> {
        if (self.has_ended)() { Err(FencedError::Lost) } else { Ok(()) }
    }
}

/// A transaction, which is rolled back if it is dropped.
struct Open {
    transaction: PgTransaction<'static>,
    attempt: Attempt,
}

impl Open {
    /// Sends statements, from `step` on, and returns the first step of another kind.
    async fn exchange<'a>(
        &mut self,
        call: &Call<'a>,
        mut step: Step<'a>,
    ) -> Result<Step<'a>, FencedError> {
        let mut cause = None;
        while let Step::Send(statement) = step {
            step = match first_row(&mut self.transaction, statement).await {
                Ok(cells) => {
                    let row: Vec<&str> = cells.iter().map(String::as_str).collect();
                    self.attempt.next(call, Answer::Done { row: &row, is_autocommit: false })
                }
                Err(error) => {
                    let state = state_of(&error);
                    cause = Some(error);
                    self.attempt.next(call, Answer::Error(&state))
                }
            };
        }

        if let Step::Fail(error) = step { Err(FencedError::new(error, cause)) } else { Ok(step) }
    }

    /// Verifies that the block has left the transaction intact, and commits it.
    async fn commit(
        mut self,
        call: &Call<'_>,
        mut outcome: Undecided<'_>,
    ) -> Result<(), FencedError> {
        let step = self.attempt.after_block(call);
        self.exchange(call, step).await?;

        outcome.begin_commit();
        match self.transaction.commit().await {
            Ok(()) => {
                outcome.committed();
                Ok(())
            }
            Err(error) if dialect::leaves_commit_unknown(Server::Postgres, &state_of(&error)) => {
                Err(FencedError::CommitUnknown(error))
            }
            Err(error) => {
                outcome.refused();
                Err(FencedError::Database(error))
            }
        }
    }
}

async fn first_row(
    connection: &mut PgConnection,
    statement: Statement<'_>,
) -> sqlx::Result<Vec<String>> {
    // The text is the dialect's own, and names are parameters.
    let mut query = sqlx::query(AssertSqlSafe(statement.to_string()));
    for value in statement.values() {
        query = query.bind(value.to_string());
    }

    let rows = query.fetch_all(connection).await?;
    let Some(row) = rows.first() else { return Ok(Vec::new()) };
    (0..row.len()).map(|column| row.try_get(column)).collect()
}
