//! Ends the leases and waits of a store that is being closed.

use std::{
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use tenure_store::Store;
use tenure_support::{locked, timeouts};
use tokio::time::{Instant, sleep};

use super::schedulers;
use crate::{engine::Milestone, process::fork::PerProcess};

/// A registered [`DelayClose`]. It can be upgraded for as long as that exists.
type Delay = Weak<Arc<dyn Store>>;

static DELAYS: PerProcess<Mutex<Vec<Delay>>> = PerProcess::new();

/// A guard that makes the closing of a store wait until the guard is dropped. Closing waits no
/// longer for it than for a release.
pub(crate) struct DelayClose {
    /// The outer `Arc` exists only so that [`DELAYS`] can tell when this guard is dropped.
    _store: Arc<Arc<dyn Store>>,
}

impl DelayClose {
    pub(crate) fn of(store: &Arc<dyn Store>) -> Self {
        let store = Arc::new(Arc::clone(store));
        let mut delays = locked(DELAYS.get());
        delays.retain(|delay| delay.strong_count() > 0);
        delays.push(Arc::downgrade(&store));
        Self { _store: store }
    }
}

/// Ends every lease and wait on Tenure's thread whose store is closed. It then waits, for a bounded
/// time, until the waiters have left the store, and until releases and the recording of finished
/// jobs are complete.
///
/// It must run on that thread, so that no step is in progress.
pub(crate) async fn end_leases_of_closed_stores() {
    let Ok(scheduler) = schedulers::background() else { return };
    let mut leases = scheduler.jobs();
    leases.retain(|lease| lease.context.store.is_closed());
    for lease in &leases {
        lease.lock().engine.close();
        lease.wake();
    }

    let started = Instant::now();
    loop {
        leases.retain(|lease| !lease.lock().engine.has_reached(Milestone::CleanedUp));
        let is_done = leases.is_empty() && !is_delayed();
        if is_done || started.elapsed() >= timeouts::DEFAULT {
            break;
        }
        sleep(Duration::from_millis(1)).await;
    }

    // The leases that remain are left to expire.
    for lease in leases {
        lease.lock().engine.disconnect();
        lease.wake();
    }
}

/// Returns whether a closed store still has a [`DelayClose`].
fn is_delayed() -> bool {
    locked(DELAYS.get()).iter().filter_map(Weak::upgrade).any(|store| store.is_closed())
}
