//! Ends the leases and waits of a store that is being closed.

use std::time::Duration;

use tenure_support::timeouts;
use tokio::time::{Instant, sleep};

use super::schedulers;
use crate::engine::Milestone;

/// Ends every lease and wait on Tenure's thread whose store is closed. Then it waits, for a bounded
/// time, until the waits have been undone and the releases that had begun are complete.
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
        if leases.is_empty() || started.elapsed() >= timeouts::DEFAULT {
            return;
        }
        sleep(Duration::from_millis(1)).await;
    }
}
