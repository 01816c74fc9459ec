//! What the Rust toolchain in use has for other targets.
//!
//! A target needs its standard library, from rustup. Where rustup cannot add that, the library is
//! built from its source, which is rustup's component `rust-src`.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Result;

use crate::shell::{self, command, run, succeeds};

pub(crate) const WINDOWS: &str = "x86_64-pc-windows-msvc";
pub(crate) const MACOS: &str = "x86_64-apple-darwin";
pub(crate) const SYSTEMS: [&str; 2] = [WINDOWS, MACOS];

/// Returns the compiler that cargo uses.
pub(crate) fn rustc() -> Command {
    command(env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()))
}

/// Returns a cargo `subcommand` for `target`. If the toolchain lacks that target, the command builds
/// the standard `libraries` from source.
pub(crate) fn cargo(subcommand: &str, target: &str, libraries: &str) -> Command {
    let mut cargo = shell::cargo([subcommand, "--locked", "--target", target]);
    if !has_target(target) {
        build_std(&mut cargo, libraries);
    }
    cargo
}

/// Makes cargo, or a program that calls it, build the standard `libraries` from source.
pub(crate) fn build_std(build: &mut Command, libraries: &str) {
    // The option is unstable, so a stable compiler needs `RUSTC_BOOTSTRAP`.
    build.env("RUSTC_BOOTSTRAP", "1").env("CARGO_UNSTABLE_BUILD_STD", libraries);
}

/// Returns whether the toolchain has the standard library of `target`. This asks the compiler
/// instead of rustup, because it may not be one of rustup's.
pub(crate) fn has_target(target: &str) -> bool {
    printed_folder(&["--print=target-libdir", "--target", target]).is_some_and(|it| it.is_dir())
}

/// Returns the folder with the source of the standard library, if that is installed.
pub(crate) fn source() -> Option<PathBuf> {
    let folder = printed_folder(&["--print=sysroot"])?.join("lib/rustlib/src/rust/library");
    folder.is_dir().then_some(folder)
}

/// Returns whether [`cargo`] can build for all `targets`.
pub(crate) fn can_build(targets: &[&str]) -> bool {
    source().is_some() || targets.iter().all(|target| has_target(target))
}

/// Adds the `targets` that rustup has, and the source for the others.
pub(crate) fn add_targets(targets: &[&str]) -> Result<()> {
    for target in targets.iter().filter(|target| !has_target(target)) {
        if !succeeds(command("rustup").args(["target", "add", target])) {
            add_source()?;
        }
    }
    Ok(())
}

pub(crate) fn add_source() -> Result<()> {
    if source().is_some() {
        return Ok(());
    }
    run(command("rustup").args(["component", "add", "rust-src"]))
}

fn printed_folder(args: &[&str]) -> Option<PathBuf> {
    let printed = rustc().args(args).output().ok().filter(|it| it.status.success())?;
    Some(Path::new(String::from_utf8_lossy(&printed.stdout).trim()).to_owned())
}
