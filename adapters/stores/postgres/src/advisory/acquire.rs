//! The requests of one acquire: its tries, its wait at the server, and reading the holder.

use std::{sync::Arc, time::Duration};

use tenure_core::{Failure, Promise, Reply, RequestKind, Token};
use tenure_dialects::postgres::advisory::{self, Locked, Observation};
use tenure_store::{Call, StoreError, WaitProgress};
use tenure_support::{
    admission::{AcquireLimit, ROW_TIMEOUT},
    session_wait::{SessionLock, before_timeout},
    timeouts,
};
use tokio::time::Instant;

use super::{
    connection::LockConnection,
    pool::{Checkout, PendingAttempt, Pool},
    state::{Attempt, Holding, Mode},
};

/// An acquire in progress. It is undone if it is dropped before it holds the lock.
pub(super) struct Acquire<'a> {
    pool: &'a Pool,
    tries: &'a AcquireLimit,
    call: &'a Call<'a>,
    began: Instant,
    attempt: Attempt,
    pending: PendingAttempt<'a>,
}

pub(super) const fn granted(token: Token, attempt: Attempt) -> Reply {
    Reply::Granted { nonce: attempt.nonce, token, promise: Promise::Session }
}

pub(super) fn undone(pool: &Pool, why: &str) -> StoreError {
    StoreError::unknown(format!("{}: the acquire has no result: {why}", pool.address()))
}

impl<'a> Acquire<'a> {
    /// Begins `attempt`. Returns `None` if it has already begun.
    pub(super) fn begin(
        pool: &'a Pool,
        tries: &'a AcquireLimit,
        call: &'a Call<'a>,
        attempt: Attempt,
    ) -> Option<Self> {
        let pending = pool.begin(attempt)?;
        Some(Self { pool, tries, call, began: Instant::now(), attempt, pending })
    }

    /// Asks for the lock without waiting. With `reads_holder`, a refusal names the holder.
    pub(super) async fn send_try(&self, reads_holder: bool) -> Result<Reply, StoreError> {
        let call = Call { time_left: self.time_left(), ..*self.call };
        let _admitted = self.tries.admit(&call, self.pool.address()).await?;
        let checkout = self.checkout(Mode::Try).await?;
        let session = &checkout.connection.session;

        let lock = call.lock.as_bytes();
        let shared = self.attempt.shared;
        let limit = before_timeout(call.time_left.unwrap_or(timeouts::DEFAULT)).min(ROW_TIMEOUT);
        let trying = async {
            if reads_holder {
                let acquire = if shared { advisory::acquire_shared } else { advisory::acquire };
                return session.converse(acquire(lock, false, Some(limit))).await;
            }
            let operation = advisory::try_without_holder(lock, shared, limit);
            self.pool.timed(session.converse(operation)).await
        };

        // The state machine gives a blocking acquire all of the caller's time, which may be unlimited.
        let locked = if matches!(call.request, RequestKind::Acquire { block: true, .. }) {
            timeouts::reply(self.pool.address(), trying).await
        } else {
            trying.await
        };
        self.record(&checkout.connection, locked)
    }

    fn time_left(&self) -> Option<Duration> {
        Some(self.call.time_left?.saturating_sub(self.began.elapsed()))
    }

    async fn checkout(&self, mode: Mode) -> Result<Checkout<'_>, StoreError> {
        let grace = self.call.notices.grace();
        let checkout = self.pending.checkout(mode, grace, self.time_left()).await?;
        checkout.ok_or_else(|| undone(self.pool, "it was cancelled"))
    }

    /// Waits in a series of short statements. Each has a timeout, because the wait may have none,
    /// and would then never notice a silent server.
    async fn wait_on(
        &self,
        connection: &LockConnection,
        limit: Duration,
        progress: &WaitProgress,
    ) -> Result<Locked, StoreError> {
        let begun = Instant::now();
        let lock = self.call.lock.as_bytes();
        let shared = self.attempt.shared;
        let acquire = if shared { advisory::acquire_shared } else { advisory::acquire };
        let keep_waiting =
            if shared { advisory::keep_waiting_shared } else { advisory::keep_waiting };

        let mut operation = acquire(lock, true, Some(limit.min(connection.longest_wait)));
        loop {
            let waiting = connection.session.converse(operation);
            let locked = timeouts::reply(self.pool.address(), waiting).await?;
            let left = limit.saturating_sub(begun.elapsed());
            if left.is_zero() || !matches!(locked, Locked::Busy { .. }) {
                return Ok(locked);
            }

            progress.refused();
            operation = keep_waiting(lock, left.min(connection.longest_wait));
        }
    }

    /// Records the outcome of a request on `connection`, and returns the reply.
    fn record(
        &self,
        connection: &Arc<LockConnection>,
        locked: Result<Locked, StoreError>,
    ) -> Result<Reply, StoreError> {
        match locked {
            Ok(Locked::Granted { token, backend, .. }) => {
                // The token may come from a range that an earlier request reserved, so that
                // request's commit must have been replicated too.
                connection.session.check_replicated()?;
                let connection = Arc::clone(connection);
                let notices = self.call.notices.clone();
                let holding = Holding { connection, token, backend, notices, unanswered: false };
                if self.pending.hold(holding) {
                    Ok(granted(token, self.attempt))
                } else {
                    Err(undone(self.pool, "it was cancelled, or the session has ended"))
                }
            }
            Ok(busy) => {
                self.pending.not_granted(connection);
                Ok(busy.reply(self.attempt.nonce))
            }
            Err(error) => {
                if error.failure() != Failure::Unknown {
                    self.pending.not_granted(connection);
                }
                Err(error)
            }
        }
    }

    async fn observe(&self) -> Result<Observation, StoreError> {
        let checkout = self.pool.any_session().await?;
        let inspect = advisory::inspect(self.call.lock.as_bytes());
        timeouts::reply(self.pool.address(), checkout.connection.session.converse(inspect)).await
    }
}

impl SessionLock for Acquire<'_> {
    fn round_trip(&self) -> Duration {
        self.pool.round_trip()
    }

    fn has_idle_session(&self) -> bool {
        self.pool.can_wait()
    }

    async fn open_session(&self, and_spare: bool) -> Result<(), StoreError> {
        self.pool.prepare_wait(and_spare).await
    }

    async fn try_once(&self) -> Result<Reply, StoreError> {
        self.send_try(false).await
    }

    async fn block(
        &self,
        limit: Option<Duration>,
        progress: &WaitProgress,
    ) -> Result<Reply, StoreError> {
        let checkout = self.checkout(Mode::Wait).await?;
        let limit = limit.unwrap_or(Duration::MAX);
        let locked = self.wait_on(&checkout.connection, limit, progress).await;
        self.record(&checkout.connection, locked)
    }

    async fn read_holder(&self, progress: &WaitProgress) {
        let Ok(Observation::Held { token, backend, shared, .. }) = self.observe().await else {
            return;
        };

        // This acquire's own grant may be on its way, and one reader is no obstacle to another.
        let is_own = self.pending.backend() == Some(backend);
        let is_fellow_reader = shared && self.attempt.shared;
        if !is_own && !is_fellow_reader {
            progress.held_by(token);
        }
    }
}
