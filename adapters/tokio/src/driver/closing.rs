//! Ends the leases and waits of a store that is being closed.

use std::time::Duration;

use tenure_support::timeouts;
use tokio::time::{Instant, sleep};

use super::schedulers;
use crate::{engine::Milestone, process::delay_close::is_delayed};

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
