//! A fenced transaction as one call. The crate `tenure-fenced` has its rules.
//!
//! The *block* is the application's code, which runs in the transaction once the fence has admitted
//! the token.

use alloc::{
    collections::VecDeque,
    string::{String, ToString as _},
    vec,
    vec::Vec,
};
use core::ptr;

use sqlx::{AssertSqlSafe, PgConnection, PgPool, PgTransaction, Row as _};
use tenure_core::Token;
use tenure_store::LockName;
use tenure_support::fenced::{
    Claim, FencedQueue, Holder, LeaseState, Query, Request, Row, Runner, Server, Transaction,
};

use super::{connection::state_of, fenced_error::FencedError};
use crate::{guard::Guard, host::Host};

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

    let request = request(Holder::Remote, Claim { name: name.as_bytes(), token }, pool);
    let runner = Runner::new(request, &FencedQueue::of_name(name.as_bytes()), || LeaseState::Held);
    run(runner, pool, block).await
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
        let queue = self.grant.fenced_queue();
        let claim = Claim { name: self.grant.name.as_bytes(), token: self.token() };
        let request = request(queue.lease(self.grant.config.ttl()), claim, pool);

        let lease = || {
            let is_held = self.host.now() < self.grant.deadline();
            if is_held { LeaseState::Held } else { LeaseState::Ended }
        };
        run(Runner::new(request, &queue, lease), pool, block).await
    }
}

fn request<'a>(holder: Holder, claim: Claim<'a>, pool: &PgPool) -> Request<'a> {
    // The clones of a pool share its options.
    let database = Some(ptr::from_ref(pool.options()).addr() as u64);
    Request { database, ..Request::new(holder, vec![claim], Server::Postgres) }
}

async fn run<T, E: From<FencedError>>(
    mut runner: Runner<'_, impl Fn() -> LeaseState>,
    pool: &PgPool,
    block: impl AsyncFnOnce(&mut PgConnection) -> Result<T, E>,
) -> Result<T, E> {
    // Between two transactions, the connection can serve a renewal.
    let mut open = loop {
        let begin = async { Ok(Some(Open(pool.begin().await?))) };
        if let Some(open) = runner.check(begin).await.map_err(FencedError::new)? {
            break open;
        }
    };
    let output = runner.scope(block(&mut open.0)).await?;
    runner.commit(open).await.map_err(FencedError::new)?;
    Ok(output)
}

struct Open(PgTransaction<'static>);

impl Transaction for Open {
    type Error = sqlx::Error;

    fn state_of(error: &sqlx::Error) -> String {
        state_of(error)
    }

    async fn send(&mut self, query: Query, _: Option<Query>) -> VecDeque<Row<sqlx::Error>> {
        [first_row(&mut self.0, query).await].into()
    }

    async fn commit(self) -> sqlx::Result<()> {
        self.0.commit().await
    }

    async fn roll_back(self) {
        _ = self.0.rollback().await;
    }
}

async fn first_row(connection: &mut PgConnection, statement: Query) -> sqlx::Result<Vec<String>> {
    // The text is the dialect's own, and names are parameters.
    let mut query = sqlx::query(AssertSqlSafe(statement.text));
    for value in statement.values {
        query = query.bind(value);
    }

    let rows = query.fetch_all(connection).await?;
    let Some(row) = rows.first() else { return Ok(Vec::new()) };
    (0..row.len()).map(|column| row.try_get(column)).collect()
}
