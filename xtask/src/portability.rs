//! Type-checks the library for Windows and macOS, and builds the `no_std` crates for more
//! microcontrollers. Nothing is run on those targets.
//!
//! The compiler comes from conda-forge, and is the oldest one that the workspace supports.

use std::{
    env::{self, consts::ARCH},
    path::PathBuf,
    process::Command,
};

use anyhow::{Context as _, Result, ensure};

use crate::{
    cross::CRATES,
    report::Report,
    shell::{command, output, run, succeeds, target, tools},
};

const VERSION: &str = env!("CARGO_PKG_RUST_VERSION");
/// Names the prefix of an existing toolchain that has what [`install`] installs.
const INSTALLATION: &str = "TENURE_PORTABILITY_RUST";

const SYSTEMS: [&str; 2] = ["x86_64-pc-windows-msvc", "x86_64-apple-darwin"];
const MICROCONTROLLERS: [&str; 2] = ["thumbv6m-none-eabi", "riscv32imc-unknown-none-elf"];

pub(crate) fn steps(report: &mut Report) {
    for system in SYSTEMS {
        report.step(&format!("portability: {system}"), || {
            check_library(system, &[])?;
            check_library(system, &["--all-features"])
        });
    }
    for name in MICROCONTROLLERS {
        report.step(&format!("portability: {name}"), || {
            let mut build = cargo("build", name)?;
            // `-Zbuild-std` is unstable, and a released compiler accepts it only with this variable.
            build.env("RUSTC_BOOTSTRAP", "1").arg("-Zbuild-std=core");
            run(build.args(CRATES).arg("--all-features"))
        });
    }
}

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
    // The system's C compiler serves.
    create.arg("--no-deps").arg("--prefix").arg(prefix());
    run(create.args(packages.map(|package| format!("{package}={VERSION}"))))
}

fn check_library(system: &str, features: &[&str]) -> Result<()> {
    let mut check = cargo("check", system)?;
    // These scripts compile C for the target, which needs its SDK. A type check needs no C.
    for library in native_libraries()? {
        // `universal` selects the bindings that aws-lc-sys ships for every target.
        check.args(["--config", &format!("target.{system}.{library}.rustc-cfg=['universal']")]);
    }
    run(check.args(["--package", "tenure"]).args(features))
}

/// Returns the `links` names of the dependencies that contain C code.
fn native_libraries() -> Result<Vec<String>> {
    let metadata = ["metadata", "--format-version=1", "--locked", "--all-features"];
    let metadata: serde_json::Value =
        serde_json::from_str(&output(&mut crate::shell::cargo(metadata))?)?;
    let packages = metadata["packages"].as_array().context("cargo listed no packages")?;
    let native = |package: &&serde_json::Value| {
        matches!(
            package["name"].as_str(),
            Some("ring" | "aws-lc-sys" | "aws-lc-rs" | "openssl-sys" | "libsqlite3-sys")
        )
    };
    Ok(packages
        .iter()
        .filter(native)
        .filter_map(|it| it["links"].as_str())
        .map(From::from)
        .collect())
}

/// Returns this toolchain's cargo, for the target `name`.
pub(crate) fn cargo(subcommand: &str, name: &str) -> Result<Command> {
    ensure!(is_installed(), "Rust {VERSION} is missing: run `cargo xtask setup portability`");
    let mut cargo = command(prefix().join("bin/cargo"));
    // What rustup and the cargo that runs xtask put there belongs to another compiler.
    cargo.env_remove("LD_LIBRARY_PATH").env("RUSTC", prefix().join("bin/rustc"));
    cargo.env("CARGO_TARGET_DIR", target().join("portability")).env("CARGO_INCREMENTAL", "0");
    cargo.args([subcommand, "--locked", "--keep-going", "--target", name]);
    Ok(cargo)
}

fn prefix() -> PathBuf {
    env::var_os(INSTALLATION).map_or_else(|| tools().join(format!("rust-{VERSION}")), PathBuf::from)
}
