//! Selects the mutant to run. `cargo xtask sabotage` adds this module to a copy of the core and the
//! simulator.

use std::{process, sync::LazyLock, thread, time::Duration};

/// A mutant may loop forever, so its process exits after this time.
const TIMEOUT: Duration = Duration::from_secs(600);

/// The exit code after the timeout, as with `timeout(1)`.
const TIMED_OUT: i32 = 124;

/// The mutant that `TENURE_SABOTAGE` names. Reading it first also starts the timeout.
static CHOSEN: LazyLock<Option<usize>> = LazyLock::new(|| {
    let number = std::env::var("TENURE_SABOTAGE").ok()?.parse().ok()?;
    thread::spawn(|| {
        thread::sleep(TIMEOUT);
        process::exit(TIMED_OUT);
    });
    Some(number)
});

/// Returns whether this process runs the mutant with this number.
pub fn is(mutant: usize) -> bool {
    *CHOSEN == Some(mutant)
}
