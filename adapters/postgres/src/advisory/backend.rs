//! Executes the requests for advisory locks on the sessions of a [`Pool`].

use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Failure, Leader, Promise, ReadToken, Reply, RequestKind, StaleToken, Token};
use tenure_dialects::{
    postgres::{
        admin,
        advisory::{self, Locked, Observation},
        fence,
        leader::{self, Kind},
        prune,
    },
    sql::{AdminStatements, Answer, Conversation, Key, Statement, Step},
};
use tenure_store::{Call, Grant, Inspection, LeaderRecord, LockName, StoreError};
use tenure_support::{
    admission::ROW_TIMEOUT,
    sql::{Datum, PrunedBatch, Rows, Tables, from_dialect_error, unknown_state},
    timeouts,
};
use tokio::time::{Instant, timeout};

use super::{
    gates::Gates,
    pool::{Attempt, Holding, LockConnection, Mode, PendingAttempt, Pool},
};
use crate::acquire_limit::AcquireLimit;

/// The most non-blocking acquires in flight. Renewals use the same sessions, and a renewal that
/// times out behind too many acquires ends every lock of its session.
const MAX_TRIES: usize = 64;

/// The advisory locks of one database.
#[derive(Debug)]
pub(super) struct Backend {
    pool: Arc<Pool>,
    gates: Gates,
    tries: AcquireLimit,
}

impl Backend {
    pub(super) fn new(pool: Arc<Pool>) -> Self {
        Self { pool, gates: Gates::default(), tries: AcquireLimit::new(MAX_TRIES) }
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
                self.pool.disconnect(attempt, within(call.time_left, timeouts::DEFAULT)).await;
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

    async fn acquire(
        &self,
        call: &Call<'_>,
        attempt: Attempt,
        block: bool,
    ) -> Result<Reply, StoreError> {
        // A repeated acquire returns the grant of the first one, if it has one by now.
        let Some(pending) = self.pool.begin(attempt) else {
            return match self.pool.holding(attempt) {
                Some(Holding { token, .. }) => Ok(granted(token, attempt)),
                None => Err(self.undone("its first request is still in flight")),
            };
        };
        if !block {
            return self.send_acquire(call, attempt, &pending, Mode::Try).await;
        }

        // Queue behind this store's other waiters for the lock, so that only one waits at the
        // server.
        let begun = Instant::now();
        let ticket = self.gates.ticket(attempt.key.number());
        let limit = call.time_left.map(|time_left| within(Some(time_left), time_left));
        let _gate = match limit {
            None => ticket.enter().await,
            Some(limit) => match timeout(limit, ticket.enter()).await {
                Ok(gate) => gate,
                Err(_) => return Ok(Reply::Busy { retry_after: None, holder: None }),
            },
        };

        // If no session is ready for a wait, first try without waiting.
        if !self.pool.can_wait() {
            let tried = self.send_acquire(call, attempt, &pending, Mode::Try).await?;
            if !matches!(tried, Reply::Busy { .. }) {
                return Ok(tried);
            }
        }
        let time_left = call.time_left.map(|time_left| time_left.saturating_sub(begun.elapsed()));
        self.send_acquire(&Call { time_left, ..*call }, attempt, &pending, Mode::Wait).await
    }

    /// Sends an acquire on one of the pool's sessions, and records its outcome in `pending`.
    async fn send_acquire(
        &self,
        call: &Call<'_>,
        attempt: Attempt,
        pending: &PendingAttempt<'_>,
        mode: Mode,
    ) -> Result<Reply, StoreError> {
        let _permit = match mode {
            Mode::Try => Some(self.tries.admit(call, self).await?),
            Mode::Wait => None,
        };
        let Some(checkout) = pending.checkout(mode, call.notices.grace(), call.time_left).await?
        else {
            return Err(self.undone("it was cancelled"));
        };
        let connection = &checkout.connection;
        let lock = call.lock.as_bytes();
        let locked = match mode {
            Mode::Wait => wait(self, connection, lock, attempt.shared, call.time_left).await,
            Mode::Try => {
                let limit = within(call.time_left, ROW_TIMEOUT);
                let acquire =
                    if attempt.shared { advisory::acquire_shared } else { advisory::acquire };
                connection.session.converse(acquire(lock, false, Some(limit))).await
            }
        };

        match locked {
            Ok(Locked::Granted { token, backend, .. }) => {
                // The token may come from a range that an earlier request reserved, so that
                // request's commit must have been replicated too.
                connection.session.check_replicated()?;
                let connection = Arc::clone(connection);
                let notices = call.notices.clone();
                if pending.hold(Holding { connection, token, backend, notices, unanswered: false })
                {
                    Ok(granted(token, attempt))
                } else {
                    Err(self.undone("it was cancelled, or the session has ended"))
                }
            }
            Ok(busy) => {
                pending.not_granted(connection);
                Ok(busy.reply(attempt.nonce))
            }
            Err(error) => {
                if error.failure() != Failure::Unknown {
                    pending.not_granted(connection);
                }
                Err(error)
            }
        }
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
        let released =
            holding.connection.session.converse(release(attempt.key, holding.token)).await?;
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

    /// Runs an operation that takes no advisory lock.
    async fn run<'a, C: Conversation<'a>>(
        &self,
        operation: (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        self.pool.any_session().await?.connection.session.converse(operation).await
    }

    fn undone(&self, why: &str) -> StoreError {
        StoreError::unknown(format!("{self}: the acquire has no result: {why}"))
    }
}

/// Waits for `lock` in a series of short statements. Each has a timeout, because the wait may have
/// none, and would then never notice a silent server.
async fn wait(
    backend: &Backend,
    connection: &LockConnection,
    lock: &[u8],
    shared: bool,
    time_left: Option<Duration>,
) -> Result<Locked, StoreError> {
    let begun = Instant::now();
    let limit = time_left.map_or(Duration::MAX, |time_left| within(Some(time_left), time_left));
    let acquire = if shared { advisory::acquire_shared } else { advisory::acquire };
    let keep_waiting = if shared { advisory::keep_waiting_shared } else { advisory::keep_waiting };
    let mut operation = acquire(lock, true, Some(limit.min(connection.longest_wait)));
    loop {
        let locked = timeouts::reply(backend, connection.session.converse(operation)).await?;
        let left = limit.saturating_sub(begun.elapsed());
        if left.is_zero() || !matches!(locked, Locked::Busy { .. }) {
            return Ok(locked);
        }
        operation = keep_waiting(lock, left.min(connection.longest_wait));
    }
}

/// Returns a timeout that ends before the state machine's, by a tenth or at most 200 ms.
fn within(time_left: Option<Duration>, max: Duration) -> Duration {
    let time_left = time_left.unwrap_or(timeouts::DEFAULT);
    let margin = (time_left / 10).min(Duration::from_millis(200));
    (time_left - margin).min(max)
}

fn granted(token: Token, attempt: Attempt) -> Reply {
    Reply::Granted { nonce: attempt.nonce, token, promise: Promise::Session }
}

impl Tables for Backend {
    async fn raise_fence(
        &self,
        resource: &[u8],
        token: Token,
    ) -> Result<Result<(), StaleToken>, StoreError> {
        self.run(fence::install(resource, token, Some(ROW_TIMEOUT))).await
    }

    async fn install_read(
        &self,
        resource: &[u8],
        token: ReadToken,
    ) -> Result<Result<(), StaleToken>, StoreError> {
        self.run(fence::install_read(resource, token, Some(ROW_TIMEOUT))).await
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
        self.pool.any_session().await?.connection.session.all_rows(statement).await
    }

    async fn proclaim(
        &self,
        lock: &LockName,
        leader: Leader,
        value: &[u8],
    ) -> Result<bool, StoreError> {
        self.run(leader::proclaim(Kind::Advisory, lock.as_bytes(), leader, value, ROW_TIMEOUT))
            .await
    }

    async fn leader(&self, lock: &LockName) -> Result<Option<LeaderRecord>, StoreError> {
        self.run(leader::look(Kind::Advisory, lock.as_bytes(), LeaderRecord::new)).await
    }

    async fn prune_batch(&self, after: Option<Key>) -> Result<PrunedBatch, StoreError> {
        let page = self.run(prune::advisory(after)).await?;
        Ok(PrunedBatch { removed: page.removed, next: page.next })
    }
}

impl fmt::Display for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.pool.address().fmt(f)
    }
}
