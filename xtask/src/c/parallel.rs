//! Runs tests at the same time, since they mostly wait.

use std::thread;

use anyhow::{Result, anyhow, ensure};

/// A test and its name.
pub(super) type Job<'a> = (String, Box<dyn FnOnce() -> Result<()> + Send + 'a>);

pub(super) fn job<'a>(
    name: impl Into<String>,
    test: impl FnOnce() -> Result<()> + Send + 'a,
) -> Job<'a> {
    (name.into(), Box::new(test))
}

/// Runs every job on a thread of its own, and reports all failures.
pub(super) fn all<'a>(jobs: impl IntoIterator<Item = Job<'a>>) -> Result<()> {
    let failures: Vec<String> = thread::scope(|scope| {
        let running: Vec<_> =
            jobs.into_iter().map(|(name, test)| (name, scope.spawn(test))).collect();
        let failures = running.into_iter().filter_map(|(name, thread)| {
            let outcome = thread.join().map_err(|_| anyhow!("panicked")).flatten();
            eprintln!("{name}: {}", if outcome.is_ok() { "ok" } else { "FAILED" });
            outcome.err().map(|error| format!("{name}: {error:#}"))
        });
        failures.collect()
    });
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}
