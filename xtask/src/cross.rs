//! Builds the `no_std` crates for targets that have no operating system.

use anyhow::Result;

use crate::{
    report::Report,
    shell::{run, target},
    toolchain,
};

pub(crate) const WASM: &str = "wasm32-unknown-unknown";
pub(crate) const TARGETS: [&str; 2] = ["thumbv7m-none-eabi", WASM];

const CRATES: [&str; 6] = ["-p", "tenure-core", "-p", "tenure-dialects", "-p", "tenure-embassy"];

pub(crate) fn steps(report: &mut Report) {
    for name in TARGETS {
        report.step(&format!("cross: {name}"), || build_for(name));
    }
}

/// Builds for the target `name`, without features and with all of them. The C library is built only
/// without, because its one feature is `std`. The crates that need an allocator are built only with.
pub(crate) fn build_for(name: &str) -> Result<()> {
    build(name, "core", &["-p", "tenure-c", "--no-default-features"])?;
    build(name, "core,alloc", &["-p", "tenure-fenced", "-p", "tenure-pauses", "--all-features"])
}

fn build(name: &str, libraries: &str, features: &[&str]) -> Result<()> {
    let mut cargo = toolchain::cargo("build", name, libraries);
    run(cargo.args(CRATES).args(features).env("CARGO_TARGET_DIR", target().join("cross")))
}
