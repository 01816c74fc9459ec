//! The log of the last recorded run of each fuzz target.

use std::{collections::BTreeMap, fmt::Write as _};

use anyhow::{Context as _, Result};

use crate::figures;

const LOG: &str = "fuzz";

const HEADER: &str = "\
# The last recorded run of each fuzz target, written by `cargo xtask fuzz --record`.
# Columns: target, executions, seconds, seconds of CPU time, origin.
";

/// One run of a target.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) executions: u64,
    pub(crate) seconds: u64,
    pub(crate) cpu_seconds: u64,
    /// The commit and the machine.
    pub(crate) origin: String,
}

/// Replaces the recorded run of `target`.
pub(crate) fn record(target: &str, run: Run) -> Result<()> {
    figures::write(LOG, &with_run(&figures::read(LOG).unwrap_or_default(), target, run)?)
}

fn with_run(log: &str, target: &str, run: Run) -> Result<String> {
    let mut runs = parse(log)?;
    runs.insert(target.to_owned(), run);
    let mut log = HEADER.to_owned();
    for (target, Run { executions, seconds, cpu_seconds, origin }) in runs {
        writeln!(log, "{target:<20} {executions:>12} {seconds:>6} {cpu_seconds:>6}  {origin}")?;
    }
    Ok(log)
}

fn parse(log: &str) -> Result<BTreeMap<String, Run>> {
    let rows = log.lines().filter(|line| !line.starts_with('#'));
    rows.map(|line| row(line).with_context(|| format!("the fuzz log has an invalid row: {line}")))
        .collect()
}

fn row(line: &str) -> Option<(String, Run)> {
    let mut words = line.split_whitespace();
    let target = words.next()?.to_owned();
    let mut number = || words.next()?.parse().ok();
    let executions = number()?;
    let seconds = number()?;
    let cpu_seconds = number()?;
    let origin = words.collect::<Vec<_>>().join(" ");
    origin.starts_with("at ").then_some((target, Run { executions, seconds, cpu_seconds, origin }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(executions: u64, origin: &str) -> Run {
        Run { executions, seconds: 300, cpu_seconds: 200, origin: origin.into() }
    }

    #[test]
    fn a_run_replaces_only_that_of_its_target() {
        // The columns are the target, executions, seconds, CPU seconds and origin.
        let log = "lease 1 300 200 at a, on 2\nrole 2 300 200 at a, on 2\n";
        let runs = parse(&with_run(log, "role", run(5, "at b, on 2")).unwrap()).unwrap();
        assert_eq!(runs["lease"], run(1, "at a, on 2"));
        assert_eq!(runs["role"], run(5, "at b, on 2"));
    }

    #[test]
    fn a_row_without_its_origin_is_an_error() {
        let error = parse("lease 1 300 200\n").unwrap_err().to_string();
        assert!(error.ends_with("lease 1 300 200"), "{error}");
    }
}
