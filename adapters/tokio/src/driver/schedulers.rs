//! Finds the scheduler of a runtime.

use std::{
    cell::RefCell,
    sync::{Arc, Mutex, OnceLock, Weak},
};

use tenure_store::StoreError;
use tenure_support::locked;
use tokio::runtime::{Handle, Id};

use super::{scheduler::Scheduler, task::LeaseTask};
use crate::process::{fork::PerProcess, thread};

type LeaseScheduler = Scheduler<LeaseTask>;

/// Returns the scheduler of Tenure's thread.
pub(super) fn background() -> Result<Arc<LeaseScheduler>, StoreError> {
    static SCHEDULER: PerProcess<OnceLock<Arc<LeaseScheduler>>> = PerProcess::new();
    if let Some(runtime) = thread::simulated() {
        return Ok(of(runtime));
    }
    let runtime = thread::runtime()?;
    Ok(Arc::clone(SCHEDULER.get().get_or_init(|| Scheduler::new(runtime.clone()))))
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
    type ByRuntime = Vec<(Id, Weak<LeaseScheduler>)>;
    static ALL: PerProcess<Mutex<ByRuntime>> = PerProcess::new();

    let mut all = locked(ALL.get());
    all.retain(|(_, scheduler)| scheduler.strong_count() > 0);
    for (id, scheduler) in all.iter() {
        if *id == runtime.id()
            && let Some(scheduler) = scheduler.upgrade()
        {
            return scheduler;
        }
    }

    let scheduler = Scheduler::new(runtime.clone());
    all.push((runtime.id(), Arc::downgrade(&scheduler)));
    scheduler
}
