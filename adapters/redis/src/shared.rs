//! The view of a store in which locks are shared.

use std::{sync::Arc, time::Duration};

use tenure_core::{Reply, RequestKind, Waiting};
use tenure_dialects::{readers::MAX_READERS, redis::shared};
use tenure_store::{
    Admin, Answer, Call, Executing, Fences, Guarantees, Inspecting, LockName, Profile, Store,
    StoreError,
};

use crate::{client::Client, queue};

#[derive(Clone, Debug)]
pub(crate) struct SharedView {
    /// The store itself.
    pub(crate) base: Arc<dyn Store>,
    pub(crate) client: Arc<Client>,
}

impl SharedView {
    async fn execute(&self, call: Call<'_>) -> Result<Answer, StoreError> {
        let Call { lock, request, time_left, .. } = call;
        let client = &*self.client;
        let lock = lock.as_bytes();
        if let RequestKind::Watch { .. } | RequestKind::Unwatch { .. } = request {
            return client.watch(&client.wakeups.expect_readers(lock), call).await;
        }

        client.resubscribe();
        let queue = queue::key(lock);
        let start = || shared::start(client.layout, lock, &queue, request);
        let reply = client.run(start, time_left).await?;
        // The last reader's release frees the lock, so offer it to the first writer in the queue.
        if reply == Reply::Released && self.base.profile().waiting == Waiting::Queue {
            Box::pin(queue::hand_off(client, lock)).await;
        }
        Ok(reply.into())
    }
}

impl Store for SharedView {
    fn profile(&self) -> Profile {
        let mut profile = Profile::new(Waiting::PollAndWatch, Duration::from_millis(1));
        profile.max_readers = MAX_READERS.try_into().ok();
        profile
    }

    fn guarantees(&self) -> &Guarantees {
        self.base.guarantees()
    }

    fn scope(&self) -> Option<&str> {
        self.base.scope()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        self.client.forgetting_holder(call, self.execute(call))
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        self.base.inspect(lock)
    }

    fn fences(&self) -> Option<&dyn Fences> {
        self.base.fences()
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        Some(Arc::new(self.clone()))
    }

    fn admin(&self) -> Option<&dyn Admin> {
        self.base.admin()
    }
}
