//! The one Rust version whose LLVM IR the proof of the arithmetic can translate.

use std::{
    env::consts::EXE_SUFFIX,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};

use super::conda;
use crate::shell::{command, run, succeeds, tools};

pub(super) const VERSION: &str =
    include_str!("../../../tests/verification/proof/arithmetic/rust-version").trim_ascii();

/// Returns a `rustc` of that version: the one from conda-forge, the one in use, or rustup's.
pub(crate) fn proof_rustc() -> Result<PathBuf> {
    let sysroot = |rustc: &mut Command| probe(rustc.arg("--print=sysroot")).map(PathBuf::from);
    let prefixes = [
        Some(tools().join(environment())),
        sysroot(&mut command("rustc")),
        // Unlike `rustc +VERSION`, this never installs a toolchain.
        sysroot(command("rustup").args(["run", VERSION, "rustc"])),
    ];
    let program = format!("bin/rustc{EXE_SUFFIX}");
    let mut compilers = prefixes.into_iter().flatten().map(|prefix| prefix.join(&program));
    compilers
        .find(|rustc| has_version(rustc))
        .with_context(|| format!("Rust {VERSION} is missing: run `cargo xtask setup proof`"))
}

/// Installs it with rustup, or from conda-forge if that fails.
pub(super) fn install() -> Result<()> {
    let install = ["toolchain", "install", VERSION, "--profile=minimal", "--no-self-update"];
    if run(command("rustup").args(install)).is_err() {
        ensure!(
            succeeds(command("micromamba").arg("--version")),
            "rustup could not install Rust {VERSION}, and conda-forge's build needs micromamba"
        );
        conda::create(&environment(), &[&format!("rust={VERSION}")])?;
    }
    proof_rustc().map(drop)
}

fn environment() -> String {
    format!("proof-rust-{VERSION}")
}

fn has_version(rustc: &Path) -> bool {
    probe(command(rustc).arg("--version"))
        .is_some_and(|text| text.split_whitespace().nth(1) == Some(VERSION))
}

/// Returns the output of `command` if it succeeds, and prints nothing.
fn probe(command: &mut Command) -> Option<String> {
    let output = command.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
