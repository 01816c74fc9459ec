//! Ends the process at a failure that Tenure would retry, because a retry would distort the figures.

use std::{fmt::Display, process, thread, time::Duration};

use tenure::{Lock, LockBuilder};

/// Returns the builder of a lock whose first failed request ends the process.
pub(crate) fn lock(store: &tenure::Client, name: &str) -> LockBuilder {
    Lock::builder(store.clone(), name)
        .on_failure(|error| fail(format_args!("a request failed: {error}")))
        .on_release_failure(|error| fail(format_args!("a release failed: {error}")))
}

/// Ends the process if it still runs after `limit`, even if its main thread is blocked.
pub(crate) fn fail_after(limit: Duration) {
    thread::spawn(move || {
        thread::sleep(limit);
        fail(format_args!("the benchmark did not end within {limit:?}"))
    });
}

fn fail(cause: impl Display) -> ! {
    eprintln!("Error: {cause}");
    process::exit(1)
}
