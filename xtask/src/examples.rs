//! The example programs, which are a workspace of their own.

use std::fs;

use crate::{
    report::Report,
    shell::{cargo, root, run, target},
};

/// Builds the examples with the main workspace's versions, and runs them against servers.
pub(crate) fn steps(report: &mut Report) {
    report.step("examples: on Redis and PostgreSQL", || {
        fs::copy(root().join("Cargo.lock"), root().join("examples/Cargo.lock"))?;
        let mut tests = cargo(["test", "--manifest-path=examples/Cargo.toml", "--test=run"]);
        run(tests.env("CARGO_TARGET_DIR", target().join("examples")))
    });
}
