//! Executes the requests for advisory locks on the sessions of a [`Pool`].

use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Leader, ReadToken, Reply, RequestKind, StaleToken, Token};
use tenure_dialects::{
    postgres::{
        admin,
        advisory::{self, Observation},
        fence,
        leader::{self, Kind},
        prune,
    },
    sql::{AdminStatements, Answer, Conversation, Key, Statement, Step},
};
use tenure_store::{Call, Grant, Inspection, LeaderRecord, LockName, StoreError};
use tenure_support::{
    admission::{AcquireLimit, BackgroundLimit, ROW_TIMEOUT},
    session_wait::{SessionWait, before_timeout, unwatched_progress},
    sql::{Datum, PrunedBatch, Rows, Tables, from_dialect_error, unknown_state},
    timeouts,
};

use super::{
    acquire::{Acquire, granted, undone},
    connection::LockConnection,
    gates::Gates,
    pool::Pool,
    row_wait_connector::RowWaitConnector,
    state::{Attempt, Holding},
};
use crate::{
    errors::statement_failed,
    row_waits::{NO_WAIT, RowWaits},
};

/// The most non-blocking acquires in flight. Renewals use the same sessions, and a renewal that
/// times out behind too many acquires ends every lock of its session.
const MAX_TRIES: usize = 64;

/// The most fence checks, reads and holder records in flight on those sessions.
const MAX_BACKGROUND: usize = 32;

/// The advisory locks of one database.
pub(super) struct Backend {
    pool: Arc<Pool>,
    gates: Gates,
    tries: AcquireLimit,
    background: BackgroundLimit,
    pub(super) row_waits: RowWaits<RowWaitConnector>,
}

impl Backend {
    pub(super) fn new(pool: Arc<Pool>) -> Self {
        Self {
            row_waits: RowWaits::new(RowWaitConnector(Arc::clone(&pool))),
            pool,
            gates: Gates::default(),
            tries: AcquireLimit::new(MAX_TRIES),
            background: BackgroundLimit::new(MAX_BACKGROUND),
        }
    }

    /// Executes one request. `shared` selects a reader's lock instead of an exclusive one.
    pub(super) async fn execute(&self, call: Call<'_>, shared: bool) -> Result<Reply, StoreError> {
        let attempt =
            Attempt { key: Key::of(call.lock.as_bytes()), nonce: call.request.nonce(), shared };
        match call.request {
            RequestKind::Acquire { block, .. } => self.acquire(&call, attempt, block).await,
            RequestKind::Renew { term, .. } => self.renew(attempt, term).await,
            RequestKind::Release { .. } => self.release(attempt).await,
            RequestKind::Disconnect { .. } => {
                let limit = before_timeout(call.time_left.unwrap_or(timeouts::DEFAULT));
                self.pool.disconnect(attempt, limit.min(timeouts::DEFAULT)).await;
                Ok(Reply::Released)
            }
            RequestKind::Enqueue { .. }
            | RequestKind::Claim { .. }
            | RequestKind::Watch { .. }
            | RequestKind::Unwatch { .. }
            | _ => Err(StoreError::refused(
                "advisory locks support neither queues nor watches: configure the state machine \
                 from the store's profile",
            )),
        }
    }

    /// Runs a simple query that waits for no lock, on one of the sessions that hold locks.
    pub(super) async fn run_simple(&self, query: &str) -> Result<(), StoreError> {
        let _admitted = self.background.admit(self).await?;
        let session = &self.pool.any_session().await?.connection.session;
        let result = session.run_simple(query).await;
        result.map_err(|error| statement_failed(session.address(), &error))
    }

    async fn acquire(
        &self,
        call: &Call<'_>,
        attempt: Attempt,
        block: bool,
    ) -> Result<Reply, StoreError> {
        // A repeated acquire returns the grant of the first one, if it has one by now.
        let Some(acquire) = Acquire::begin(&self.pool, &self.tries, call, attempt) else {
            return match self.pool.holding(attempt) {
                Some(Holding { token, .. }) => Ok(granted(token, attempt)),
                None => Err(undone(&self.pool, "its first request is still in flight")),
            };
        };
        if !block {
            return acquire.send_try(!call.notices.ignores_holder()).await;
        }

        // Queue behind this store's other waiters for the lock, so that only one waits at the
        // server.
        let ticket = self.gates.ticket(attempt.key.number());
        let unwatched = unwatched_progress(call);
        let progress = call.notices.wait_progress().unwrap_or(&unwatched);
        let wait = SessionWait::new(&acquire, call, progress);
        // Boxed, or every request's future would be as large as that of a wait.
        Box::pin(wait.run(ticket.enter())).await
    }

    async fn renew(&self, attempt: Attempt, term: Duration) -> Result<Reply, StoreError> {
        let Some(holding) = self.pool.holding(attempt) else { return Ok(Reply::Gone) };
        self.pool.set_unanswered(attempt, true);
        let probed =
            holding.connection.session.converse(advisory::probe(holding.backend, term)).await?;
        self.pool.set_unanswered(attempt, false);
        if probed == Reply::Gone {
            self.pool.close(&holding.connection);
        }
        Ok(probed)
    }

    async fn release(&self, attempt: Attempt) -> Result<Reply, StoreError> {
        let Some(holding) = self.pool.holding(attempt) else {
            self.pool.undo(attempt, timeouts::DEFAULT).await;
            return Ok(Reply::Gone);
        };
        let release = if attempt.shared { advisory::release_shared } else { advisory::release };
        let releasing = holding.connection.session.converse(release(attempt.key, holding.token));
        let released = self.pool.timed(releasing).await?;
        self.pool.freed(attempt);
        Ok(released)
    }

    pub(super) async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        let (mut inspection, step) = advisory::inspect(lock.as_bytes());
        let rows = match step {
            Step::Send(statement) => self.rows(&statement).await?,
            Step::Done(result) => {
                return Err(result
                    .map_or_else(|error| from_dialect_error(self, error), |_| unknown_state()));
            }
        };

        let mut readers = Vec::new();
        for row in &rows {
            let cells: Vec<_> = row.iter().map(Datum::cell).collect();
            let Step::Done(Ok(Observation::Held { token, backend, shared, .. })) =
                inspection.next(Answer::Row(&cells))
            else {
                return Err(unknown_state());
            };
            let holder = Some(format!("the session of backend {backend}; see pg_stat_activity"));
            if !shared {
                return Ok(Inspection::Held { token, remaining: None, holder });
            }
            let mut reader = Grant::new(token, None);
            reader.holder = holder;
            readers.push(reader);
        }
        readers.sort_by_key(|reader| reader.token);
        Ok(if readers.is_empty() { Inspection::Free } else { Inspection::Shared { readers } })
    }

    /// Runs an operation that takes no advisory lock, and waits for no row.
    async fn run<'a, C: Conversation<'a>>(
        &self,
        operation: (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        let _admitted = self.background.admit(self).await?;
        self.pool.any_session().await?.connection.session.converse(operation).await
    }

    /// Runs an operation that may meet a locked row. `start` is told how long it may wait.
    async fn run_on_row<'a, C: Conversation<'a>>(
        &self,
        start: impl Fn(Duration) -> (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        let first_try = self.run(start(NO_WAIT)).await;
        let wait = |connection: Arc<LockConnection>| async move {
            connection.session.converse(start(ROW_TIMEOUT)).await
        };
        self.row_waits.wait_if_locked(first_try, wait).await
    }
}

impl Tables for Backend {
    async fn raise_fence(
        &self,
        resource: &[u8],
        token: Token,
    ) -> Result<Result<(), StaleToken>, StoreError> {
        self.run_on_row(|timeout| fence::install(resource, token, Some(timeout))).await
    }

    async fn install_read(
        &self,
        resource: &[u8],
        token: ReadToken,
    ) -> Result<Result<(), StaleToken>, StoreError> {
        self.run_on_row(|timeout| fence::install_read(resource, token, Some(timeout))).await
    }

    async fn admit_read(
        &self,
        resource: &[u8],
        token: ReadToken,
    ) -> Result<Result<(), StaleToken>, StoreError> {
        self.run(fence::admit_read(resource, token)).await
    }

    fn admin_statements(&self) -> &'static AdminStatements {
        &admin::ADVISORY
    }

    async fn rows(&self, statement: &Statement<'_>) -> Result<Rows, StoreError> {
        let _admitted = self.background.admit(self).await?;
        self.pool.any_session().await?.connection.session.all_rows(statement).await
    }

    async fn rows_with_wait(&self, statement: &Statement<'_>) -> Result<Rows, StoreError> {
        let send = |connection: Arc<LockConnection>| async move {
            connection.session.all_rows(statement).await
        };
        self.row_waits.send(send).await
    }

    async fn proclaim(
        &self,
        lock: &LockName,
        leader: Leader,
        value: &[u8],
    ) -> Result<bool, StoreError> {
        self.run_on_row(|timeout| {
            leader::proclaim(Kind::Advisory, lock.as_bytes(), leader, value, timeout)
        })
        .await
    }

    async fn leader(&self, lock: &LockName) -> Result<Option<LeaderRecord>, StoreError> {
        self.run(leader::look(Kind::Advisory, lock.as_bytes(), LeaderRecord::new)).await
    }

    async fn prune_batch(&self, after: Option<Key>) -> Result<PrunedBatch, StoreError> {
        let prune = |connection: Arc<LockConnection>| async move {
            connection.session.converse(prune::advisory(after)).await
        };
        let page = self.row_waits.send(prune).await?;
        Ok(PrunedBatch { removed: page.removed, next: page.next })
    }
}

impl fmt::Debug for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backend").field("pool", &self.pool).finish_non_exhaustive()
    }
}

impl fmt::Display for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.pool.address().fmt(f)
    }
}
