//! The example programs, which are a workspace of their own.

use std::fs;

use anyhow::Result;

use crate::{
    report::Report,
    shell::{plain_cargo, root, run, target},
};

pub(crate) fn steps(report: &mut Report) {
    report.step("examples: on Redis, PostgreSQL and etcd", || test(""));
}

/// Builds the examples with the main workspace's versions, and runs the tests that match `filter`.
pub(crate) fn test(filter: &str) -> Result<()> {
    fs::copy(root().join("Cargo.lock"), root().join("examples/Cargo.lock"))?;
    let mut tests =
        plain_cargo(["test", "--manifest-path=examples/Cargo.toml", "--test=run", filter]);
    run(tests.env("CARGO_TARGET_DIR", target().join("examples")))
}
