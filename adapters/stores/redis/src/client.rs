//! Executes the requests of locks without a queue.

use std::{fmt, sync::Arc};

use futures_util::future::join;
use tenure_core::{Reply, RequestKind};
use tenure_dialects::redis::{Ask, Layout, batch, reservation};
use tenure_store::{Answer, Call, Executing, LockName, StoreError, TicketScope};
use tenure_support::{
    admission::{AcquireLimit, Admitted},
    reservations::{self, Reservable},
    timeouts,
};
use tokio::{spawn, time::timeout};

use crate::{
    connection::Limits,
    conversation::{self, Route as _, Started},
    holders::HolderRecords,
    key_options::KeyOptions,
    nodes::Nodes,
    wakeups::Wakeups,
};

/// The most acquires in flight to one server, which executes them before a later renewal.
const MAX_ACQUIRES: usize = 1024;

/// What every request of a [`RedisStore`](crate::RedisStore) needs.
pub(crate) struct Client {
    pub(crate) nodes: Arc<Nodes>,
    pub(crate) layout: Layout,
    pub(crate) keys: KeyOptions,
    pub(crate) wakeups: Arc<Wakeups>,
    pub(crate) holders: HolderRecords<Nodes>,
    pub(crate) ticket_scope: TicketScope,
    pub(crate) acquires: AcquireLimit,
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("holders", &self.holders).finish_non_exhaustive()
    }
}

impl Client {
    /// Returns the limit for a store with `layout`. A cluster has none, because the requests to one
    /// silent node would use it up.
    pub(crate) fn acquire_limit(layout: Layout) -> AcquireLimit {
        AcquireLimit::new(if layout == Layout::Cluster { usize::MAX } else { MAX_ACQUIRES })
    }

    /// Waits until `call` may be sent.
    pub(crate) async fn admit(&self, call: &Call<'_>) -> Result<Admitted<'_>, StoreError> {
        self.acquires.admit(call, self.nodes.address()).await
    }

    /// Executes a request. That of a long waiter may also reserve the next grant.
    pub(crate) async fn execute(&self, call: Call<'_>) -> Result<Answer, StoreError> {
        let _admitted = self.admit(&call).await?;
        let Some(seniority) = reservations::long_waiter(&call) else {
            return self.send(call).await;
        };
        let waiters = &self.wakeups.releases;
        // Boxed, so that it does not enlarge the future of every request.
        let execute =
            Box::pin(reservations::execute(self, waiters, call.lock.as_bytes(), call, seniority));
        execute.await
    }

    /// Sends a request as a script call of its own, not in a batch.
    async fn send_alone(&self, call: Call<'_>) -> Result<Answer, StoreError> {
        let namespace = self.keys.namespace().unwrap_or_default();
        let lock = call.lock.as_bytes();
        let seniority = call.notices.seniority();
        let start = || reservation::start(namespace, self.layout, lock, call.request, seniority);
        let (reply, refusal) = self.run(start, Limits::of(&call)).await?;
        Ok(Answer::explained(reply, refusal))
    }

    /// Executes a `Watch` or an `Unwatch` for the waiter that is registered under `key`.
    pub(crate) async fn watch(&self, key: &[u8], call: Call<'_>) -> Result<Answer, StoreError> {
        self.resubscribe();
        let waiters = &self.wakeups.releases;
        let nonce = call.request.nonce();
        if let RequestKind::Unwatch { .. } = call.request {
            waiters.remove(key, nonce);
            return Ok(Reply::Released.into());
        }
        let waiter = waiters.add(key, nonce, call.notices);
        self.nodes.listen(&self.wakeups.channel_of(call.lock.as_bytes()), call.time_left).await?;
        waiter.keep();
        Ok(Reply::Watching.into())
    }

    /// Boxes `executing`. If it is the release of a holder that has a record, deletes that too.
    pub(crate) fn forgetting_holder<'a>(
        &'a self,
        call: Call<'a>,
        executing: impl Future<Output = Result<Answer, StoreError>> + Send + 'a,
    ) -> Executing<'a> {
        if let RequestKind::Release { nonce } = call.request
            && self.holders.stop(nonce)
        {
            let forgetting = self.holders.forget(call.lock.as_bytes(), nonce);
            return Box::pin(async { join(forgetting, executing).await.1 });
        }
        Box::pin(executing)
    }

    /// Restores the subscription in a cluster. There a waiter may poll one node and get wake-ups
    /// from another, so its own requests do not restore that connection.
    pub(crate) fn resubscribe(&self) {
        if self.layout == Layout::Cluster
            && self.wakeups.has_waiters()
            && self.nodes.needs_subscription()
        {
            let nodes = Arc::clone(&self.nodes);
            spawn(async move { timeout(timeouts::DEFAULT, nodes.restore_subscription()).await });
        }
    }

    pub(crate) fn run<'a, A: Ask>(
        &self,
        start: impl FnOnce() -> Started<'a, A>,
        limits: Limits,
    ) -> impl Future<Output = Result<A::Reply, StoreError>> {
        conversation::run(&*self.nodes, &self.keys, start, limits)
    }

    /// Runs a request outside of a lock attempt, with the default timeout.
    pub(crate) async fn run_once<A: Ask>(
        &self,
        started: Started<'_, A>,
    ) -> Result<A::Reply, StoreError> {
        conversation::run_within(&*self.nodes, &self.keys, started, timeouts::DEFAULT).await
    }
}

impl Reservable for Client {
    fn has_wake_ups(&self, lock: &LockName) -> bool {
        self.nodes.is_subscribed(&self.wakeups.channel_of(lock.as_bytes()))
    }

    async fn send(&self, call: Call<'_>) -> Result<Answer, StoreError> {
        // These futures are boxed, because they are several times as large as a batch's entry.
        let lock = call.lock.as_bytes();
        let send_alone = || Box::pin(self.send_alone(call));
        if let RequestKind::Watch { .. } | RequestKind::Unwatch { .. } = call.request {
            return Box::pin(self.watch(lock, call)).await;
        }

        self.resubscribe();
        if batch::accepts(lock, call.request)
            && let Some(connection) = self.nodes.only_connection()
            && let Some(batches) = connection.batches()
        {
            connection.admit(Limits::of(&call)).await?;
            return batches.execute(&self.keys, call, send_alone).await;
        }
        send_alone().await
    }

    async fn cancel(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        Ok(self.send_alone(call).await?.reply)
    }
}
