//! Tests the four cases that every example must handle: a lease that it keeps and releases, a lease
//! that it loses while it works, a loss that it first detects during the release, and a server that
//! stops answering.
//!
//! An example takes an address, a lock name and the seconds to work. It prints "acquired with token
//! N", and then either "released", or "stopped: " with the cause and exits with 1.

use std::{
    io::{self, BufRead as _, BufReader},
    process::Command,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};

use super::{
    parallel::{Test, test},
    stores::{Address, Store},
};
use crate::{report, shell};

/// The TTL that every example sets.
const TTL: Duration = Duration::from_secs(10);

/// The name of the one test that puts an upper bound on real time. CI runs it alone.
pub(super) const TIMING_TEST: &str = "stops in time without a server";

/// The seconds after which an example counts as hung, and is killed.
const HANG_SECONDS: &str = "120";

/// An example, ready to run.
pub(super) struct Program {
    name: &'static str,
    address: Address,
    command: Command,
}

/// What a run printed, and when it said that it had stopped.
#[derive(Debug)]
struct Run {
    code: i32,
    lines: Vec<String>,
    stopped_after: Option<Duration>,
}

impl Program {
    pub(super) const fn new(name: &'static str, address: Address, command: Command) -> Self {
        Self { name, address, command }
    }

    /// Returns its tests, each of which starts a server of its own.
    pub(super) fn tests(self) -> [Test; 4] {
        let program = Arc::new(self);
        [
            ("keeps its lease", Self::keeps_its_lease as fn(&Self, &Store) -> Result<()>),
            ("reports a loss", Self::reports_a_loss),
            ("reports a loss that only its release finds", Self::reports_a_late_loss),
            (TIMING_TEST, Self::stops_in_time),
        ]
        .map(|(name, body)| {
            let program = Arc::clone(&program);
            test(format!("{} {name}", program.name), move || {
                body(&program, &Store::start(program.address)?)
            })
        })
    }

    fn keeps_its_lease(&self, store: &Store) -> Result<()> {
        let run = self.run(store, TTL + Duration::from_secs(1), || Ok(()))?;
        ensure!(
            run.code == 0 && run.lines.last().is_some_and(|last| last == "released"),
            "{run:?}"
        );
        ensure!(run.stopped_after.is_none() && !store.is_held("lock")?, "still held: {run:?}");
        Ok(())
    }

    fn reports_a_loss(&self, store: &Store) -> Result<()> {
        let run = self.run(store, 10 * TTL, || store.free("lock"))?;
        ensure!(run.cause()?.contains("the store no longer has it"), "{run:?}");
        Ok(())
    }

    /// Checks a loss that only the release can find, because the work ends before the first
    /// renewal.
    fn reports_a_late_loss(&self, store: &Store) -> Result<()> {
        let run = self.run(store, Duration::from_secs(3), || store.free("lock"))?;
        ensure!(run.cause()?.contains("the store no longer has it"), "{run:?}");
        Ok(())
    }

    /// Checks that the example stops before its lease expires if the server freezes.
    fn stops_in_time(&self, store: &Store) -> Result<()> {
        let run = self.run(store, 10 * TTL, || {
            store.server.freeze();
            Ok(())
        })?;
        // An example prints these causes only while it still holds the lease, so they show that it
        // stopped in time. The second is the cause of a failed write.
        let causes = ["could not be renewed", "did not answer"];
        let cause = run.cause()?;
        let warned = causes.iter().any(|text| cause.contains(text)) && !cause.contains("was lost");
        ensure!(warned && run.stopped_after.is_some_and(|time| time < TTL), "{run:?}");
        Ok(())
    }

    /// Runs the program, and calls `disturb` once it holds the lock.
    fn run(&self, store: &Store, work: Duration, disturb: impl Fn() -> Result<()>) -> Result<Run> {
        let (output, writer) = io::pipe()?;
        // The command is a temporary, so that its copies of `writer` are closed here.
        let mut process = shell::under("timeout", &[HANG_SECONDS], &self.command)
            .args([&store.address(), "lock", &work.as_secs().to_string()])
            .stdout(writer.try_clone()?)
            .stderr(writer)
            .spawn()?;

        let mut lines = Vec::new();
        let mut disturbed = None;
        let mut stopped_after = None;
        // An error is returned only after the process has been waited for.
        let outcome = BufReader::new(output).lines().try_for_each(|line| {
            let line = line?;
            if line.starts_with("acquired with token ") {
                ensure!(store.is_held("lock")?, "acquired, but not held");
                disturb()?;
                disturbed = Some(report::now());
            } else if line.starts_with("stopped: ") {
                stopped_after = disturbed.map(|when| when.elapsed());
            }
            lines.push(line);
            Ok(())
        });
        let code = process.wait()?.code();
        outcome?;
        ensure!(disturbed.is_some(), "never acquired: {lines:?}");
        Ok(Run { code: code.context("ended by a signal")?, lines, stopped_after })
    }
}

impl Run {
    /// Returns why the work was cut short. Fails if it went on, or the program reported success.
    fn cause(&self) -> Result<&str> {
        let mut rest = self.lines.iter().skip_while(|line| !line.starts_with("stopped: "));
        let cause = rest.next().with_context(|| format!("no cause: {self:?}"))?;
        let went_on = rest.any(|line| line.starts_with("writing") || line == "released");
        ensure!(self.code == 1 && !went_on, "{self:?}");
        Ok(cause)
    }
}
