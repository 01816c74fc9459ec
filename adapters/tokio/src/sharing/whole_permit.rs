//! A permit as one lease, on stores that take the slot and the shared hold in one request.
//!
//! A long waiter also acquires the semaphore's *queue*, a separate lock. Other waiters leave the
//! last free slot to its holder. In the methods here, `first` is the slot to try first.

use std::sync::{Arc, Mutex, OnceLock};

use tenure_core::{Nonce, PermitLease, ReadToken, Reply, RequestKind, Role, Wait};
use tenure_store::{Call, Executing, Notices, Store, StoreError, forward_store};
use tenure_support::locked;
use tokio::{
    runtime::Handle,
    sync::Notify,
    time::{sleep, timeout},
};

use super::{holding::Part, lease};
use crate::{
    context::{LockContext, Options},
    error::AcquireError,
    guard::Guard,
    process::{fork::Generation, thread},
    store_call::is_permanent,
};

/// Acquires the permits of one semaphore.
pub(super) struct WholePermits {
    lock: Arc<LockContext>,
    /// Has the settings of a permit's lease, and remembers its tokens.
    shared: Arc<LockContext>,
    limit: u32,
}

/// What a request does with the last free slot while a waiter holds the semaphore's queue.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LastSlot {
    Take,
    Leave,
}

impl WholePermits {
    /// Returns `None` if the store has no such request.
    pub(super) fn new(
        lock: &Arc<LockContext>,
        shared: &Arc<LockContext>,
        limit: u32,
    ) -> Option<Self> {
        lock.store.permits()?;
        Some(Self { lock: Arc::clone(lock), shared: Arc::clone(shared), limit })
    }

    /// Asks once, for a caller that cannot wait. It takes any free slot, so that a dead waiter
    /// never makes it report a free semaphore as busy.
    pub(super) async fn try_once(&self, first: u32) -> Result<Part, AcquireError> {
        self.acquire(first, LastSlot::Take, Wait::Once).await
    }

    /// Asks once, for a caller that can wait.
    pub(super) async fn arrive(&self, first: u32) -> Result<Part, AcquireError> {
        self.acquire(first, LastSlot::Leave, Wait::Once).await
    }

    /// Waits without a timeout. A caller that has not won a slot after a moment also waits for the
    /// queue, whose holder gets the next slot. So no process is starved (L13).
    pub(super) async fn wait(&self, first: u32) -> Result<Part, AcquireError> {
        loop {
            let join_queue = async {
                sleep(lease::brief_wait(&self.lock)).await;
                self.take_queue().await
            };
            let queue_guard = tokio::select! {
                biased;
                permit = self.acquire(first, LastSlot::Leave, Wait::Forever) => return permit,
                queue_guard = join_queue => queue_guard?,
            };

            // This caller holds the queue, so it may take the last slot. If it loses the queue, it
            // starts again.
            tokio::select! {
                biased;
                permit = self.acquire(first, LastSlot::Take, Wait::Forever) => return permit,
                _ = queue_guard.lost() => {}
            }
        }
    }

    /// Acquires the semaphore's queue, with a longer TTL if a request fails with the shortest.
    async fn take_queue(&self) -> Result<Guard, AcquireError> {
        let lock = &self.lock;
        let failed = Arc::new(Notify::new());
        let queue = || {
            // The permit's own requests report the store's failures.
            let mut options = Options { on_contended: None, ..lock.options() };
            let failed = Arc::clone(&failed);
            options.on_failure = Some(Arc::new(move |_| failed.notify_one()));
            lease::for_ordering(lock, Role::Queue(self.limit), options)
        };

        let (shortest_ttl, _) = lock.store.profile().terms;
        let mut short_lived = queue();
        short_lived.config = lock.config.for_permit_queue(shortest_ttl);
        let short_lived = Arc::new(short_lived);
        let long_lived = Arc::new(queue());

        tokio::select! {
            biased;
            queue_guard = lease::acquire(&short_lived, Wait::Forever) => queue_guard,
            () = failed.notified(), if short_lived.config != long_lived.config => {
                lease::acquire(&long_lived, Wait::Forever).await
            }
        }
    }

    async fn acquire(
        &self,
        first: u32,
        last_slot: LastSlot,
        wait: Wait,
    ) -> Result<Part, AcquireError> {
        let store = Arc::new(PermitStore {
            store: Arc::clone(&self.lock.store),
            permit: Mutex::new(PermitLease::new(self.limit, first, last_slot == LastSlot::Take)),
            broken: OnceLock::new(),
        });

        let mut options = Options { parent: Some(Arc::clone(&self.lock)), ..self.lock.options() };
        let report = options.on_failure.take();
        let asked = Arc::clone(&store);
        options.on_failure = Some(Arc::new(move |error| {
            // After a permanent refusal, the slot and the shared hold are acquired separately.
            // Those acquires report their own failures.
            let falls_back = is_permanent(error) && locked(&asked.permit).slot().is_none();
            if !falls_back && let Some(report) = &report {
                report(error);
            }
        }));

        let lock = Arc::new(self.shared.derive(store.clone(), self.lock.name.clone(), options));
        if let Some(token) = self.shared.highest_token() {
            lock.remember(token);
        }

        let (driver, token) = lease::grant(&lock, wait).await?;
        self.shared.remember(token);

        let slot = locked(&store.permit).slot().unwrap_or_else(|| unreachable!("it was granted"));
        lock.set_slot(lease::derived_name(&lock.name, Role::Slot(slot.number)), slot.token);
        Ok(Part::Permit {
            number: slot.number,
            guard: Guard::new(driver, slot.token),
            read_token: ReadToken::from_grant(token),
            remains: Box::new(Remains { lock, store, generation: Generation::current() }),
        })
    }
}

/// A store as the lease of one permit uses it.
#[derive(Debug)]
struct PermitStore {
    store: Arc<dyn Store>,
    permit: Mutex<PermitLease>,
    /// The lease's nonce, if a renewal has found a part of it gone.
    broken: OnceLock<Nonce>,
}

impl Store for PermitStore {
    forward_store! {
        profile: store,
        guarantees: store,
        scope: store,
        execute: own,
        inspect: store,
        nodes: default,
        fences: store,
        leaders: default,
        // A batch would renew a plain lock of this name, and not the permit.
        renewals: default,
        pruner: default,
        shared: default,
        permits: default,
        // A permit must not count as this process's holder of the lock on its name.
        instance: default,
        admin: store,
        tickets: default,
        uses_background_thread: store,
        is_closed: store,
        lock_descriptor: default,
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        let request = locked(&self.permit).request(call.request);
        Box::pin(async move {
            let unsupported = || StoreError::unsupported("the store no longer has permits");
            let permits = self.store.permits().ok_or_else(unsupported)?;
            let reply = permits.execute_permit(call, request).await?;
            let reply = locked(&self.permit).reply(reply);
            if let (RequestKind::Renew { nonce, .. }, Reply::Gone) = (call.request, reply) {
                self.broken.get_or_init(|| nonce);
            }
            Ok(reply.into())
        })
    }
}

/// Releases what is left of a permit of which one part was broken, once the work has dropped its
/// guard (S39). The machine does not release a lease that the store reported gone.
struct Remains {
    lock: Arc<LockContext>,
    store: Arc<PermitStore>,
    generation: Generation,
}

impl Drop for Remains {
    fn drop(&mut self) {
        if self.generation.is_inherited() {
            return;
        }
        let Some(&nonce) = self.store.broken.get() else { return };

        let lock = Arc::clone(&self.lock);
        let release = async move {
            let request = RequestKind::Release { nonce };
            let limit = lock.config.attempt_timeout();
            let notices = &Notices::new(drop);
            let call = Call { lock: &lock.name, request, time_left: Some(limit), notices };
            // If it fails, the rest expires.
            drop(timeout(limit, lock.store.execute(call)).await);
        };

        if self.lock.background {
            drop(thread::run_to_end(release));
        } else if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(release);
        }
    }
}
