//! Lets a test wait until the schedulers have stepped the leases that were woken.

use std::time::Duration;

use tenure_store::{Clock as _, SystemClock};
use tokio::{runtime::Handle, task::yield_now};

use super::{scheduler::Scheduler, schedulers, task::LeaseTask};

/// How long to wait for a scheduler, in real time. It never runs if the code under test blocks all
/// workers of its runtime until the caller goes on.
const LIMIT: Duration = Duration::from_secs(10);

/// Waits until the leases of the caller's runtime and of Tenure's thread have handled the notices
/// that they have received.
pub(crate) async fn notices_handled() {
    catch_up(&schedulers::of(&Handle::current())).await;
    if let Ok(background) = schedulers::background() {
        catch_up(&background).await;
    }
}

/// One yield is not enough, since tokio resumes tasks in any order. This does not sleep either,
/// because an idle runtime advances its time if that is paused.
async fn catch_up(scheduler: &Scheduler<LeaseTask>) {
    let has_backlog = scheduler.backlog();
    let clock = SystemClock::default();
    let began = clock.now();

    while has_backlog() && clock.now().saturating_since(began) < LIMIT {
        yield_now().await;
    }
}
