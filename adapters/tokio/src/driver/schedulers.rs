//! Finds the scheduler of a runtime, and the leases of a store on all of them.

use std::{
    cell::RefCell,
    sync::{Arc, Mutex, OnceLock, Weak},
};

use tenure_store::StoreError;
use tenure_support::{locked, reconnections};
use tokio::runtime::{Handle, Id};

use super::{scheduler::Scheduler, task::LeaseTask};
use crate::process::{fork::PerProcess, thread};

type LeaseScheduler = Scheduler<LeaseTask>;
type ByRuntime = Vec<(Id, Weak<LeaseScheduler>)>;

static BACKGROUND: PerProcess<OnceLock<Arc<LeaseScheduler>>> = PerProcess::new();
static BY_RUNTIME: PerProcess<Mutex<ByRuntime>> = PerProcess::new();

/// Returns the scheduler of Tenure's thread.
pub(super) fn background() -> Result<Arc<LeaseScheduler>, StoreError> {
    if let Some(runtime) = thread::simulated() {
        return Ok(of(runtime));
    }
    let runtime = thread::runtime()?;
    Ok(Arc::clone(BACKGROUND.get().get_or_init(|| create(runtime))))
}

/// Returns the scheduler of one of the application's runtimes.
pub(super) fn of(runtime: &Handle) -> Arc<LeaseScheduler> {
    thread_local! {
        /// Keeps the scheduler and its alarm between leases. A new alarm costs a system call.
        static LAST: RefCell<Option<Arc<LeaseScheduler>>> = const { RefCell::new(None) };
    }

    let last = LAST.try_with(|last| last.borrow().clone()).ok().flatten();
    if let Some(last) = last.filter(|last| last.runtime_id() == runtime.id()) {
        return last;
    }

    let scheduler = find_or_create(runtime);
    drop(LAST.try_with(|last| last.replace(Some(Arc::clone(&scheduler)))));
    scheduler
}

fn find_or_create(runtime: &Handle) -> Arc<LeaseScheduler> {
    let mut all = locked(BY_RUNTIME.get());
    all.retain(|(_, scheduler)| scheduler.strong_count() > 0);
    for (id, scheduler) in all.iter() {
        if *id == runtime.id()
            && let Some(scheduler) = scheduler.upgrade()
        {
            return scheduler;
        }
    }

    let scheduler = create(runtime);
    all.push((runtime.id(), Arc::downgrade(&scheduler)));
    scheduler
}

fn create(runtime: &Handle) -> Arc<LeaseScheduler> {
    reconnections::listen(renew_soon);
    Scheduler::new(runtime.clone())
}

/// Brings forward the renewal of every lease whose store has `scope`.
fn renew_soon(scope: &str) {
    let mut schedulers: Vec<_> =
        locked(BY_RUNTIME.get()).iter().filter_map(|(_, scheduler)| scheduler.upgrade()).collect();
    schedulers.extend(BACKGROUND.get().get().cloned());

    for lease in schedulers.iter().flat_map(|scheduler| scheduler.jobs()) {
        if lease.context.store.scope() == Some(scope) {
            lease.lock().engine.renew_soon();
            lease.wake();
        }
    }
}
