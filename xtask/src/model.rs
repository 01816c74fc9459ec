//! Runs the model checker.

use anyhow::Result;

use crate::{
    figures,
    report::Report,
    shell::{cargo, follow, run, success},
};

/// Runs the model checker with `args`. The result of a complete deep run is recorded.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    let mut explore = cargo(["run", "--quiet", "--package", "tenure-model", "--"]);
    explore.args(args);
    if args != ["--deep"] {
        return run(&mut explore);
    }
    let mut log = format!("# {}\n", figures::origin()?);
    let status = follow(&mut explore, |line| {
        log.push_str(line);
        log.push('\n');
    })?;
    success(&explore, status)?;
    figures::write("model-deep", &log)
}

/// Explores every model with the regular state limits.
pub(crate) fn step(report: &mut Report) {
    report.step("model: regular run", || run_with(&[]));
}
