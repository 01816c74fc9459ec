//! Executes the requests for leases. Exclusive requests go to a scheduler that batches them.
//! Requests for readers and watches are sent on their own.

use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{
    Leader, PermitReply, PermitRequest, ReadToken, Refusal, Reply, RequestKind, Role, StaleToken,
    Token, Waiting,
};
use tenure_dialects::{
    postgres::{
        admin, fence,
        leader::{self, Kind},
        lease::{self, Observation},
        permit, prune, reservation, shared,
    },
    sql::{AdminStatements, Conversation, Key, Statement, Step},
};
use tenure_store::{
    Answer, BreakOutcome, Call, DefaultRecords, JobAttempts, LeaderRecord, LockName, PermitFuture,
    Permits, Profile, Renewals, StoreError, Unanswered,
};
use tenure_support::{
    admission::{AcquireLimit, BackgroundLimit, LeaseConnection as _, ROW_TIMEOUT, Scheduler},
    reservations::{self, Reservable},
    sql::{LeaseBackend, PrunedBatch, Rows, Tables, admin::break_outcome},
    timeouts,
};

use super::{
    connection::{Connection, LeaseConnector, RowWaitConnector},
    wakeups::{Wait, Waiter, key_of},
};
use crate::{
    row_waits::{NO_WAIT, RowWaits},
    self_check::TokenCounter,
};

/// The most shared acquires in flight. Each takes a commit of its own, and renewals queue behind them
/// on the same connection.
const MAX_JOINS: usize = 4;

/// The most fence checks, reads and holder records in flight beside the renewals.
const MAX_BACKGROUND: usize = 32;

/// The same behind a pooler, where each of them takes a round trip of its own.
const MAX_POOLED_BACKGROUND: usize = 4;

/// The lease table of one schema.
pub(super) struct Backend {
    scheduler: Arc<Scheduler<LeaseConnector>>,
    joins: AcquireLimit,
    background: BackgroundLimit,
    pub(super) row_waits: RowWaits<RowWaitConnector>,
    pub(super) counter: TokenCounter,
}

impl Backend {
    pub(super) fn new(connector: LeaseConnector, first: Connection, counter: TokenCounter) -> Self {
        let background = if connector.pooled { MAX_POOLED_BACKGROUND } else { MAX_BACKGROUND };
        let row_waits = RowWaits::new(RowWaitConnector(connector.clone()));
        let scheduler = Scheduler::new(connector);
        scheduler.connection().set(first);
        Self {
            scheduler: Arc::new(scheduler),
            joins: AcquireLimit::new(MAX_JOINS),
            background: BackgroundLimit::new(background),
            row_waits,
            counter,
        }
    }

    /// Runs an operation that is not a lease's request, and waits for no row.
    pub(super) async fn run<'a, C: Conversation<'a>>(
        &self,
        operation: (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        self.beside_renewals(|connection| async move { connection.converse(operation).await }).await
    }

    /// Sends a query that has no parameters, returns no rows and waits for no lock.
    pub(super) async fn run_simple(&self, query: &str) -> Result<(), StoreError> {
        let run = async {
            let _admitted = self.background.admit(self).await?;
            self.scheduler.connection().get(None).await?.run_simple(query).await
        };
        timeouts::reply(self, run).await
    }

    /// Runs an operation that may meet a locked row. `start` is told how long it may wait.
    async fn run_on_row<'a, C: Conversation<'a>>(
        &self,
        start: impl Fn(Duration) -> (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        let start = &start;
        let first_try = self.beside_renewals(|connection| async move {
            connection.try_converse(start(NO_WAIT)).await
        });
        let wait = |connection: Arc<Connection>| async move {
            connection.converse(start(ROW_TIMEOUT)).await
        };
        self.row_waits.wait_if_locked(first_try.await?, wait).await
    }

    /// Sends a request that has no deadline of its own, on the connection that renews.
    async fn beside_renewals<T, F: Future<Output = Result<T, StoreError>>>(
        &self,
        request: impl FnOnce(Arc<Connection>) -> F,
    ) -> Result<T, StoreError> {
        let _admitted = self.background.admit(self).await?;
        let connection = self.scheduler.connection().get(None).await?;

        // The session is discarded if no reply comes in time. `over` records that one has come.
        let unanswered = Unanswered::new(timeouts::DEFAULT, || connection.discard());
        let reply = request(Arc::clone(&connection)).await;
        unanswered.over();
        reply
    }

    fn connector(&self) -> &LeaseConnector {
        self.scheduler.connection().connector()
    }

    /// Executes a request of a reader or a writer.
    async fn execute_as(&self, waiter: Waiter, call: Call<'_>) -> Result<Reply, StoreError> {
        let lock = call.lock.as_bytes();
        // These futures are boxed, so that they do not enlarge that of an exclusive request.
        if self.is_watch(call.request) {
            return Box::pin(self.watch(&[(Key::of(lock), waiter)], call)).await;
        }
        let reply = if waiter == Waiter::Reader {
            let start = |row_timeout| shared::start(lock, call.request, row_timeout);
            Box::pin(self.send_unbatched(call, start)).await
        } else {
            self.scheduler.execute(call).await
        };

        if let RequestKind::Release { .. } = call.request {
            self.connector().wakeups.released(call.lock, Role::Lock);
        }
        reply
    }

    /// Sends a request that locks the row of a reader list or of a reservation.
    async fn send_unbatched<'a, C: Conversation<'a>>(
        &self,
        call: Call<'_>,
        start: impl FnOnce(Duration) -> (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        let time_left = call.time_left.unwrap_or(timeouts::DEFAULT);
        let _admitted = self.joins.admit(&call, self).await?;
        let connection = self.scheduler.connection().get(call.time_left).await?;
        let unanswered = Unanswered::new(time_left, || connection.discard());

        // The server gives up on a locked row early enough for its error to arrive in time.
        let row_timeout = time_left.mul_f32(0.8).min(ROW_TIMEOUT);
        let reply = connection.converse(start(row_timeout)).await;
        unanswered.over();
        reply
    }

    /// Sends a permit's request, and repeats it until it has a reply.
    async fn send_permit(
        &self,
        call: Call<'_>,
        request: PermitRequest,
    ) -> Result<PermitReply, StoreError> {
        let mut repeats = 0;
        loop {
            let start = |timeout| permit::start(call.lock.as_bytes(), request, timeout, repeats);
            match self.send_unbatched(call, start).await? {
                Some(reply) => return Ok(reply),
                None => repeats += 1,
            }
        }
    }

    /// Returns whether `request` starts or ends wake-ups. Behind a pooler, none can be started.
    fn is_watch(&self, request: RequestKind) -> bool {
        matches!(request, RequestKind::Unwatch { .. })
            || matches!(request, RequestKind::Watch { .. }) && !self.connector().pooled
    }

    /// Executes a `Watch` or an `Unwatch` for a waiter that the release of any of `keys` wakes.
    async fn watch(&self, keys: &[(Key, Waiter)], call: Call<'_>) -> Result<Reply, StoreError> {
        let wakeups = &self.connector().wakeups;
        let wait = Wait { lock: call.lock, keys, nonce: call.request.nonce() };
        if let RequestKind::Unwatch { .. } = call.request {
            wakeups.remove(wait);
            return Ok(Reply::Released);
        }

        // If the session is silent, the waiter's next poll finds that out.
        let added = wakeups.add(wait, &call);
        self.scheduler.connection().get(call.time_left).await?.listen(wakeups).await?;
        added.keep();
        Ok(Reply::Watching)
    }
}

impl LeaseBackend for Backend {
    fn profile(&self) -> Profile {
        let waiting = if self.connector().pooled { Waiting::Poll } else { Waiting::PollAndWatch };
        Profile::new(waiting, Duration::from_micros(1))
    }

    async fn execute(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let Some(seniority) = reservations::long_waiter(&call) else {
            return self.execute_as(Waiter::Writer, call).await;
        };
        let key = (Key::of(call.lock.as_bytes()), Waiter::Writer);
        let waiters = &self.connector().wakeups.by_key;
        let execute = reservations::execute(self, waiters, &key, call, seniority);
        Ok(Box::pin(execute).await?.reply)
    }

    fn refusal(&self, reply: Reply) -> Refusal {
        reservation::refusal(reply)
    }

    async fn execute_shared(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        self.execute_as(Waiter::Reader, call).await
    }

    fn permits(&self) -> Option<&dyn Permits> {
        Some(self)
    }

    async fn break_reader(
        &self,
        lock: &LockName,
        token: Token,
    ) -> Result<BreakOutcome, StoreError> {
        let statement = shared::break_reader(Key::of(lock.as_bytes()), token, ROW_TIMEOUT);
        Ok(break_outcome(&self.rows_with_wait(&statement).await?))
    }

    async fn inspect(&self, lock: &LockName) -> Result<Observation, StoreError> {
        self.run(lease::inspect(lock.as_bytes())).await
    }

    fn default_records(&self) -> Option<&dyn DefaultRecords> {
        Some(self)
    }

    fn job_attempts(&self) -> Option<&dyn JobAttempts> {
        Some(self)
    }

    fn renewals(self: &Arc<Self>) -> Option<Arc<dyn Renewals>> {
        Some(Arc::clone(&self.scheduler) as _)
    }
}

impl Reservable for Backend {
    fn has_wake_ups(&self, _: &LockName) -> bool {
        self.scheduler.connection().current().is_some_and(|open| open.is_listening())
    }

    async fn send(&self, call: Call<'_>) -> Result<Answer, StoreError> {
        Ok(self.execute_as(Waiter::Writer, call).await?.into())
    }

    async fn cancel(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let lock = call.lock.as_bytes();
        let seniority = call.notices.seniority();
        let buffer = &mut reservation::Buffer::default();
        let _admitted = self.background.admit(self).await?;
        self.send_unbatched(call, |timeout| {
            reservation::start(lock, call.request, seniority, timeout, buffer)
        })
        .await
    }
}

impl Permits for Backend {
    fn execute_permit<'a>(&'a self, call: Call<'a>, request: PermitRequest) -> PermitFuture<'a> {
        Box::pin(async move {
            if self.is_watch(call.request) {
                let others = [Role::Lock, Role::Turnstile, Role::Queue(request.limit)];
                let roles = (0..request.limit).map(Role::Slot).chain(others);
                let keys: Vec<_> =
                    roles.map(|role| (key_of(call.lock, role), Waiter::Reader)).collect();
                return self.watch(&keys, call).await.map(Into::into);
            }

            let reply = self.send_permit(call, request).await;
            if let RequestKind::Release { .. } = call.request {
                let wakeups = &self.connector().wakeups;
                wakeups.released(call.lock, Role::Lock);
                wakeups.released(call.lock, Role::Slot(request.first));
            }
            reply
        })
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
        &admin::LEASES
    }

    async fn rows(&self, statement: &Statement<'_>) -> Result<Rows, StoreError> {
        self.beside_renewals(|connection| async move { connection.all_rows(statement).await }).await
    }

    async fn rows_with_wait(&self, statement: &Statement<'_>) -> Result<Rows, StoreError> {
        self.row_waits.send(|connection| async move { connection.all_rows(statement).await }).await
    }

    async fn proclaim(
        &self,
        lock: &LockName,
        leader: Leader,
        value: &[u8],
    ) -> Result<bool, StoreError> {
        self.run_on_row(|timeout| {
            leader::proclaim(Kind::Lease, lock.as_bytes(), leader, value, timeout)
        })
        .await
    }

    async fn leader(&self, lock: &LockName) -> Result<Option<LeaderRecord>, StoreError> {
        self.run(leader::look(Kind::Lease, lock.as_bytes(), LeaderRecord::new)).await
    }

    async fn prune_batch(&self, after: Option<Key>) -> Result<PrunedBatch, StoreError> {
        let prune = |connection: Arc<Connection>| async move {
            connection.converse(prune::leases(after)).await
        };
        let page = self.row_waits.send(prune).await?;
        Ok(PrunedBatch { removed: page.removed, next: page.next })
    }
}

impl fmt::Display for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.connector().fmt(f)
    }
}
