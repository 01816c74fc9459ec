//! The view of a store in which locks are shared.

use std::{sync::Arc, time::Duration};

use tenure_core::{Reply, RequestKind, Waiting};
use tenure_dialects::{readers::MAX_READERS, redis::shared};
use tenure_store::{Answer, Call, Executing, Profile, Store, StoreError, forward_store};

use crate::{client::Client, connection::Limits, queue};

#[derive(Clone, Debug)]
pub(crate) struct SharedView {
    /// The store itself.
    pub(crate) base: Arc<dyn Store>,
    pub(crate) client: Arc<Client>,
}

impl SharedView {
    async fn execute(&self, call: Call<'_>) -> Result<Answer, StoreError> {
        let Call { lock, request, .. } = call;
        let client = &*self.client;
        let lock = lock.as_bytes();
        if let RequestKind::Watch { .. } | RequestKind::Unwatch { .. } = request {
            return client.watch(&client.wakeups.expect_readers(lock), call).await;
        }

        let _admitted = client.admit(&call).await?;
        client.resubscribe();
        let queue = queue::key(lock);
        let start = || shared::start(client.layout, lock, &queue, request);
        let reply = client.run(start, Limits::of(&call)).await?;
        // The last reader's release frees the lock, so offer it to the first writer in the queue.
        if reply == Reply::Released && self.base.profile().waiting == Waiting::Queue {
            Box::pin(queue::hand_off(client, lock)).await;
        }
        Ok(reply.into())
    }
}

impl Store for SharedView {
    forward_store! {
        profile: own,
        guarantees: base,
        scope: base,
        execute: own,
        inspect: base,
        nodes: default,
        fences: base,
        // Leaders, renewals, permits and tickets work on exclusive leases.
        leaders: default,
        renewals: default,
        pruner: default,
        shared: own,
        permits: default,
        // Readers must not join the local queue of the store's writers.
        instance: default,
        admin: base,
        tickets: default,
        uses_background_thread: base,
        is_closed: base,
        lock_descriptor: default,
    }

    fn profile(&self) -> Profile {
        let mut profile = Profile::new(Waiting::PollAndWatch, Duration::from_millis(1));
        profile.max_readers = MAX_READERS.try_into().ok();
        profile
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        self.client.forgetting_holder(call, self.execute(call))
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        Some(Arc::new(self.clone()))
    }
}
