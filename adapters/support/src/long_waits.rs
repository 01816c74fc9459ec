//! The limit on a process's warnings about long waits, for leases and transactions' locks together.

use std::{sync::Mutex, thread};

use tenure_core::{WarningLimit, WarningVerdict};
use tenure_store::{Clock as _, SystemClock};
use tokio::{runtime::Handle, time::sleep};

use crate::{locked, per_process::PerProcess};

/// The target of the warnings, by which an application can filter them.
pub const TARGET: &str = "tenure::long_wait";

static LIMIT: PerProcess<Mutex<WarningLimit>> = PerProcess::new();

/// Returns whether a warning that is due may be logged. If not, it is counted, and the count is
/// logged later.
#[must_use]
pub fn admit_warning() -> bool {
    let verdict = locked(LIMIT.get()).ask(SystemClock::default().now());
    if verdict == WarningVerdict::FirstLeftOut {
        log_left_out_later();
    }
    verdict == WarningVerdict::Log
}

fn log_left_out_later() {
    if let Ok(runtime) = Handle::try_current() {
        runtime.spawn(async {
            sleep(WarningLimit::WINDOW).await;
            log_left_out();
        });
        return;
    }

    // The thread inherits the mask, and so takes none of the application's signals.
    #[cfg(unix)]
    let _blocked = crate::BlockedSignals::block();
    // If it cannot start, the count is part of the next report.
    drop(thread::Builder::new().name("tenure-warnings".to_owned()).spawn(|| {
        thread::sleep(WarningLimit::WINDOW);
        log_left_out();
    }));
}

fn log_left_out() {
    let count = locked(LIMIT.get()).take_left_out();
    tracing::warn!(target: TARGET, count, "further long waits were not logged");
}
