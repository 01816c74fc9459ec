//! Runs one test for each store.

use std::process::ExitCode;

use anyhow::{Result, ensure};
use libtest_mimic::{Arguments, Trial};
use tenure_catalogue::{Entry, STORES};
use tokio::runtime::Runtime;

/// Returns the stores that `fit`, or just the one named `only`.
pub(crate) fn choose(only: Option<&str>, fit: fn(&str) -> bool) -> Result<Vec<&'static Entry>> {
    let mut stores: Vec<_> = STORES.iter().filter(|store| fit(store.name)).collect();
    let names: Vec<_> = stores.iter().map(|store| store.name).collect();
    stores.retain(|store| only.is_none_or(|only| only == store.name));
    ensure!(!stores.is_empty(), "there is no such store: there are {}", names.join(", "));
    Ok(stores)
}

/// Runs `test` on each store in its own runtime, `at_once` stores at a time.
pub(crate) fn run<F: Future<Output = Result<()>>>(
    stores: Vec<&'static Entry>,
    at_once: usize,
    test: impl Fn(&'static Entry) -> F + Copy + Send + 'static,
) -> ExitCode {
    let trials = stores.into_iter().map(|store| {
        Trial::test(store.name, move || {
            Runtime::new()?.block_on(test(store)).map_err(|error| format!("{error:#}").into())
        })
    });
    let threads = Arguments { test_threads: Some(at_once), ..Arguments::default() };
    libtest_mimic::run(&threads, trials.collect()).exit_code()
}
