use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Leader, Reply, RequestKind, StaleToken, Token, Waiting};
use tenure_dialects::{
    postgres::{
        fence,
        leader::{self, Kind},
        lease::{self, Sight},
        prune,
    },
    sql::{Conversation, Key, Step},
};
use tenure_store::{Call, LockName, Profile, Renewals, Shown, StoreError, Unanswered};
use tenure_support::{
    admission::{ROW_TIMEOUT, Scheduler},
    sql::{LeaseBackend, PrunedBatch, Tables},
    timeouts,
};

use super::connection::LeaseConnector;
use crate::{address::Address, self_check::TokenCounter};

/// The lease table of one schema.
pub(super) struct Backend {
    scheduler: Arc<Scheduler<LeaseConnector>>,
    pub(super) counter: TokenCounter,
}

impl Backend {
    pub(super) async fn connect(
        address: Address,
        pooled: bool,
        counter: TokenCounter,
    ) -> Result<Self, StoreError> {
        let scheduler = Scheduler::new(LeaseConnector { address, pooled, waiters: Arc::default() });
        scheduler.connection().get(None).await?;
        Ok(Self { scheduler: Arc::new(scheduler), counter })
    }

    /// Runs an operation that no state machine waits for.
    pub(super) async fn run<'a, C: Conversation<'a>>(
        &self,
        operation: (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        let connection = self.scheduler.connection().get(None).await?;
        let unanswered = Unanswered::new(timeouts::DEFAULT, || connection.session.discard());
        let reply = connection.session.converse(operation).await;
        unanswered.over();
        reply
    }

    fn connector(&self) -> &LeaseConnector {
        self.scheduler.connection().connector()
    }

    async fn watch(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let key = Key::of(call.lock.as_bytes());
        let waiter = self.connector().waiters.add(&key, call.request.nonce(), call.notices);
        let connection = self.scheduler.connection().get(call.time_left).await?;
        let time_left = call.time_left.unwrap_or(timeouts::DEFAULT);
        let unanswered = Unanswered::new(time_left, || connection.session.discard());
        connection.listen().await?;
        unanswered.over();
        waiter.keep();
        Ok(Reply::Watching)
    }
}

impl LeaseBackend for Backend {
    fn profile(&self) -> Profile {
        let waiting = if self.connector().pooled { Waiting::Poll } else { Waiting::PollAndWatch };
        Profile::new(waiting, Duration::from_micros(1))
    }

    async fn execute(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        if let RequestKind::Unwatch { nonce } = call.request {
            self.connector().waiters.remove(&Key::of(call.lock.as_bytes()), nonce);
            Ok(Reply::Released)
        } else if matches!(call.request, RequestKind::Watch { .. }) && !self.connector().pooled {
            self.watch(call).await
        } else {
            self.scheduler.execute(call).await
        }
    }

    async fn inspect(&self, lock: &LockName) -> Result<Sight, StoreError> {
        self.run(lease::inspect(lock.as_bytes())).await
    }

    fn renewals(self: &Arc<Self>) -> Option<Arc<dyn Renewals>> {
        Some(Arc::clone(&self.scheduler) as _)
    }
}

impl Tables for Backend {
    async fn raise_fence(
        &self,
        resource: &[u8],
        token: Token,
    ) -> Result<Result<(), StaleToken>, StoreError> {
        self.run(fence::install(resource, token, Some(ROW_TIMEOUT))).await
    }

    async fn proclaim(
        &self,
        lock: &LockName,
        leader: Leader,
        value: &[u8],
    ) -> Result<bool, StoreError> {
        self.run(leader::proclaim(Kind::Lease, lock.as_bytes(), leader, value, ROW_TIMEOUT)).await
    }

    async fn leader(&self, lock: &LockName) -> Result<Option<Shown>, StoreError> {
        self.run(leader::look(Kind::Lease, lock.as_bytes(), Shown::new)).await
    }

    async fn prune_batch(&self, after: Option<Key>) -> Result<PrunedBatch, StoreError> {
        // Pruning waits for other sessions, and renewals must not wait with it.
        let page = self.connector().open().await?.session.converse(prune::leases(after)).await?;
        Ok(PrunedBatch { removed: page.removed, next: page.next })
    }
}

impl fmt::Display for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.connector().fmt(f)
    }
}
