//! How a shared hold is acquired.

use std::{sync::Arc, time::Duration};

use tenure_core::{Access, Failure, Reply, RequestKind, Role, Wait};
use tenure_store::{Call, Executing, LockName, Sharing, Store, forward_store};
use tokio::time::{Instant, sleep};

use super::{lease, permit_queue::PermitQueue};
use crate::{
    context::LockContext,
    error::{AcquireError, LockError},
    guard::Guard,
    store_call::is_permanent,
};

/// Returns the lock whose leases are shared grants of `lock`, or `None` if the store has no
/// readers.
pub(super) fn shared(
    lock: &LockContext,
    behind_turnstile: bool,
) -> Option<Result<Arc<LockContext>, LockError>> {
    let view = lock.store.shared()?;
    if lock.store.guarantees().sharing == Sharing::None {
        return None;
    }

    let profile = view.profile();
    let config = match lease::reconfigured(&lock.config, profile, profile.waiting) {
        Ok(config) => config,
        Err(error) => return Some(Err(error)),
    };

    let turnstile = behind_turnstile.then(|| lease::derived_name(&lock.name, Role::Turnstile));
    let store = Arc::new(Readers { store: Arc::clone(&lock.store), view, turnstile });
    let mut shared = lock.derive(store, lock.name.clone(), lock.options());
    shared.config = config;
    if let Some(token) = lock.highest_token() {
        shared.remember(token);
    }
    Some(Ok(Arc::new(shared)))
}

/// Returns the queue for the readers of `lock`, if the store limits their number.
pub(super) fn permit_queue(lock: &LockContext) -> Option<PermitQueue> {
    let limit = lock.store.shared()?.profile().max_readers?;
    Some(PermitQueue::new(lock, Access::Shared, limit))
}

/// Acquires `shared`, once fewer readers of this process than the store's limit hold it or ask for
/// it.
pub(super) async fn acquire(
    lock: &LockContext,
    shared: &Arc<LockContext>,
    queue: &PermitQueue,
    wait: Wait,
) -> Result<Guard, AcquireError> {
    let place = queue.enter(lock, wait).await?;

    let guard = if place.waited() {
        let acquire = async {
            // Readers have no queue in the store, so this pause keeps one process from starving the
            // others (L13).
            let (shortest_poll_pause, _) = lock.config.poll_pause();
            sleep(shortest_poll_pause).await;
            lease::acquire(shared, Wait::Forever).await
        };
        place.within(lock, wait, acquire).await??
    } else {
        lease::acquire(shared, wait).await?
    };

    place.keep_for(&guard, None);
    Ok(guard)
}

/// A store as the readers of one lock use it: its shared view, behind the writers' turnstile.
///
/// It needs no state. If an earlier request with an unknown outcome was granted, the machine
/// releases that grant after it gets `Busy`.
#[derive(Debug)]
struct Readers {
    store: Arc<dyn Store>,
    view: Arc<dyn Store>,
    turnstile: Option<LockName>,
}

impl Store for Readers {
    forward_store! {
        profile: view,
        guarantees: store,
        scope: store,
        execute: own,
        inspect: store,
        nodes: default,
        fences: store,
        // A reader neither leads, nor shares a renewal or a ticket with exclusive leases.
        leaders: default,
        renewals: default,
        pruner: default,
        shared: default,
        permits: default,
        instance: store,
        admin: store,
        tickets: default,
        uses_background_thread: store,
        is_closed: store,
        lock_descriptor: view,
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        let (Some(turnstile), RequestKind::Acquire { block, .. }) = (&self.turnstile, call.request)
        else {
            return self.view.execute(call);
        };

        Box::pin(async move {
            let began = Instant::now();
            match lease::is_taken(&*self.store, turnstile).await {
                Ok(true) => Ok(Reply::Busy { retry_after: None, holder: None }.into()),
                // The acquire was not sent, whatever became of the inspection.
                Err(error) if !is_permanent(&error) => Err(error.with_failure(Failure::NotSent)),
                // A store that refuses the turnstile's name refuses it to writers as well.
                Ok(false) | Err(_) => {
                    // A request that blocks uses all of its time, so it must know what is left.
                    let spent = if block { began.elapsed() } else { Duration::ZERO };
                    let time_left = call.time_left.map(|time| time.saturating_sub(spent));
                    self.view.execute(Call { time_left, ..call }).await
                }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use tenure_memory::MemoryStore;

    use super::*;
    use crate::{Lock, connect_with};

    /// Otherwise the readers in a store's queue wake at needless deadlines, and all ask the store if
    /// those ahead of them stall for half a TTL.
    #[tokio::test]
    async fn readers_know_that_a_client_drives_them_in_the_background() {
        let client = connect_with(|| async { Ok(MemoryStore::new()) }).await.unwrap();
        let lock = Lock::builder(client, "orders").build().unwrap();
        let readers = shared(lock.context(), true).unwrap().unwrap();
        assert!(readers.store.uses_background_thread());
    }
}
