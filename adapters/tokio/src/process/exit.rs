//! Completes, when the process exits, the releases that have begun on Tenure's thread.

use std::{
    sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    thread,
    time::Duration,
};

use tenure_core::Instant;
use tenure_store::{Clock as _, SystemClock};

use super::fork::PerProcess;

/// How long after the start of a release an exit still waits for it.
const MAX_WAIT: Duration = Duration::from_secs(2);

static RELEASES: PerProcess<Releases> = PerProcess::new();

#[derive(Default)]
struct Releases {
    pending: AtomicUsize,
    /// When the last one began, in microseconds on the system clock.
    last_begun: AtomicU64,
}

/// Waits for the releases that have begun on Tenure's thread, such as those of dropped guards, for
/// at most 2 s. Returns whether all of them have completed. It does not release any lease that is
/// held.
///
/// This happens automatically when `main` returns, and on Unix in [`std::process::exit`]. Call it
/// before an exit that skips C's `atexit` handlers: `_exit`, `exec`, or `std::process::exit` on
/// Windows.
pub fn finish_releases() -> bool {
    let releases = RELEASES.get();
    let last_begun = Instant::from_micros(releases.last_begun.load(Ordering::Relaxed));
    while releases.pending.load(Ordering::Acquire) > 0 {
        if SystemClock::default().now().saturating_since(last_begun) >= MAX_WAIT {
            return false;
        }
        thread::sleep(Duration::from_micros(250));
    }
    true
}

/// Delays the exit of the process for as long as it exists, up to [`MAX_WAIT`].
pub(crate) struct PendingRelease(());

impl PendingRelease {
    pub(crate) fn begin() -> Self {
        let releases = RELEASES.get();
        let now = SystemClock::default().now();
        releases.last_begun.fetch_max(now.as_micros(), Ordering::Relaxed);
        releases.pending.fetch_add(1, Ordering::Release);
        Self(())
    }
}

impl Drop for PendingRelease {
    fn drop(&mut self) {
        RELEASES.get().pending.fetch_sub(1, Ordering::Release);
    }
}

/// Registers the exit handler, unless this process or an ancestor has done so.
pub(super) fn register() {
    extern "C" fn at_exit() {
        finish_releases();
    }

    static REGISTERED: AtomicBool = AtomicBool::new(false);
    if !REGISTERED.swap(true, Ordering::Relaxed) {
        // SAFETY: the handler does not unwind or exit, and uses no thread-local value.
        unsafe { libc::atexit(at_exit) };
    }
}
