//! The oldest compiler that the workspace supports, from conda-forge, with the standard libraries
//! of Windows and macOS.

use std::{
    env::{self, consts::ARCH},
    path::PathBuf,
    process::Command,
};

use anyhow::{Result, ensure};

use crate::shell::{command, run, succeeds, target, tools};

const VERSION: &str = env!("CARGO_PKG_RUST_VERSION");
/// The environment variable that names an existing toolchain to use instead. That toolchain must
/// have what [`install`] installs.
const INSTALLATION: &str = "TENURE_PORTABILITY_RUST";

pub(crate) const WINDOWS: &str = "x86_64-pc-windows-msvc";
pub(crate) const MACOS: &str = "x86_64-apple-darwin";
pub(crate) const SYSTEMS: [&str; 2] = [WINDOWS, MACOS];

pub(crate) fn is_installed() -> bool {
    prefix().join("bin/cargo").exists()
}

pub(crate) fn install() -> Result<()> {
    ensure!(succeeds(command("micromamba").arg("--version")), "this needs micromamba");
    let host = format!("{ARCH}-unknown-linux-gnu");
    let libraries = SYSTEMS.into_iter().chain([&*host]).map(|name| format!("rust-std-{name}"));
    let packages = libraries.chain(["rust".into(), "rust-src".into()]);
    let mut create = command("micromamba");
    create.args(["create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]);
    // The system's C compiler is sufficient.
    create.arg("--no-deps").arg("--prefix").arg(prefix());
    run(create.args(packages.map(|package| format!("{package}={VERSION}"))))
}

/// Returns this toolchain's cargo, for the target `name`.
pub(crate) fn cargo(subcommand: &str, name: &str) -> Result<Command> {
    let mut cargo = program("cargo")?;
    cargo.env("RUSTC", prefix().join("bin/rustc"));
    cargo.env("CARGO_TARGET_DIR", target().join("portability")).env("CARGO_INCREMENTAL", "0");
    cargo.args([subcommand, "--locked", "--target", name]);
    cargo.args((subcommand != "test").then_some("--keep-going"));
    Ok(cargo)
}

/// Returns one of this toolchain's programs.
pub(crate) fn program(name: &str) -> Result<Command> {
    ensure!(is_installed(), "Rust {VERSION} is missing: run `cargo xtask setup portability`");
    let mut program = command(prefix().join("bin").join(name));
    // rustup and the outer cargo set the library path for another compiler.
    program.env_remove("LD_LIBRARY_PATH");
    Ok(program)
}

pub(crate) fn prefix() -> PathBuf {
    env::var_os(INSTALLATION).map_or_else(|| tools().join(format!("rust-{VERSION}")), PathBuf::from)
}
