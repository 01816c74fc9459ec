//! Executes the requests of locks without a queue.

use std::{sync::Arc, time::Duration};

use tenure_core::{Reply, RequestKind};
use tenure_dialects::redis::{self as dialect, Ask, Layout};
use tenure_store::{Answer, Call, StoreError};
use tenure_support::timeouts;
use tokio::{spawn, time::timeout};

use crate::{
    conversation::{self, Started},
    key_options::KeyOptions,
    nodes::Nodes,
    wakeups::Wakeups,
};

/// What every request of a [`RedisStore`](crate::RedisStore) needs.
pub(crate) struct Client {
    pub(crate) nodes: Arc<Nodes>,
    pub(crate) layout: Layout,
    pub(crate) keys: KeyOptions,
    pub(crate) wakeups: Arc<Wakeups>,
}

impl Client {
    pub(crate) async fn execute(&self, call: Call<'_>) -> Result<Answer, StoreError> {
        self.resubscribe();
        let (lock, waiters) = (call.lock.as_bytes(), &self.wakeups.waiters);
        if let RequestKind::Watch { nonce } = call.request {
            let waiter = waiters.add(lock, nonce, call.notices);
            self.nodes.listen(call.time_left).await?;
            waiter.keep();
            return Ok(Reply::Watching.into());
        }
        if let RequestKind::Unwatch { nonce } = call.request {
            waiters.remove(lock, nonce);
        }
        let start = || dialect::start(self.layout, lock, call.request);
        Ok(self.run(start, call.time_left).await?.into())
    }

    /// In a cluster a waiter may poll one node and get wake-ups from another, so its own requests do
    /// not restore that connection.
    pub(crate) fn resubscribe(&self) {
        if self.layout == Layout::Cluster
            && !self.wakeups.waiters.is_empty()
            && self.nodes.needs_subscription()
        {
            let nodes = Arc::clone(&self.nodes);
            spawn(async move { timeout(timeouts::DEFAULT, nodes.listen(None)).await });
        }
    }

    pub(crate) fn run<'a, A: Ask>(
        &self,
        start: impl FnOnce() -> Started<'a, A>,
        time_left: Option<Duration>,
    ) -> impl Future<Output = Result<A::Reply, StoreError>> {
        conversation::run(&*self.nodes, &self.keys, start, time_left)
    }

    /// Runs a request that no state machine times.
    pub(crate) async fn run_once<A: Ask>(
        &self,
        started: Started<'_, A>,
    ) -> Result<A::Reply, StoreError> {
        conversation::run_within(&*self.nodes, &self.keys, started, timeouts::DEFAULT).await
    }
}
