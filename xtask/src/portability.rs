//! Type-checks the library, the bindings and the quick tests for Windows and macOS, and builds the
//! `no_std` crates for more microcontrollers. This runs nothing on those targets; `wine` does.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::{
    ci, cross,
    report::Report,
    setup::DIST_TOOLS,
    shell::{command, output, root, run, target},
    toolchain::{self, MACOS, SYSTEMS, WINDOWS},
};

const COMMAND: &str = "--package=tenure-cli";
/// Selects the bindings that aws-lc-sys ships for every target, without a shim that needs others.
const AWS_LC_CFG: &str = "['universal', 'aws_lc_has_native_private_seed']";
const MICROCONTROLLERS: [&str; 2] = ["thumbv6m-none-eabi", "riscv32imc-unknown-none-elf"];

pub(crate) fn steps(report: &mut Report) {
    for system in SYSTEMS {
        report.step(&format!("portability: {system}, the library and the bindings"), || {
            run(check(system)?.arg("--package=tenure"))?;
            run(check(system)?.args(["--package=tenure-lite", "--all-features"]))?;
            let packages = ["tenure", "tenure-python", "tenure-c", "tenure-c-client"];
            let packages = packages.map(|name| format!("--package={name}"));
            run(check(system)?.args(packages).arg("--all-features"))
        });
        report.step(&format!("portability: {system}, xtask and the quick tests"), || {
            let mut check = check(system)?;
            check.args(ci::quick_selection(system == WINDOWS));
            run(check.args(["--package=xtask", "--package=tenure-sim", "--all-targets"]))
        });
    }
    report.step("portability: the command for macOS", || run(check(MACOS)?.arg(COMMAND)));
    report.step("portability: the embedding examples for macOS", embedding_examples);
    report.step("portability: the command for Windows is refused", refuses_the_command);
    for name in MICROCONTROLLERS {
        report.step(&format!("portability: {name}"), || cross::build_for(name));
    }
}

/// Checks that a build of the command for Windows fails with one error, which names that system.
fn refuses_the_command() -> Result<()> {
    let mut check = check(WINDOWS)?;
    let outcome = check.args([COMMAND, "--no-default-features", "--color=never"]).output()?;
    let stderr = String::from_utf8_lossy(&outcome.stderr);
    let summaries = ["error: could not compile", "error: build script logged errors"];
    let is_summary = |line: &&str| summaries.iter().any(|summary| line.starts_with(summary));
    let errors = stderr.lines().filter(|line| line.starts_with("error") && !is_summary(line));
    let is_one = matches!(*errors.collect::<Vec<_>>(), [error] if error.contains("Windows"));
    ensure!(is_one && !outcome.status.success(), "expected one error about Windows:\n{stderr}");
    Ok(())
}

/// Returns `cargo check` for `system`, with warnings as errors.
fn check(system: &str) -> Result<Command> {
    let mut check = toolchain::cargo("check", system, "std");
    check.arg("--keep-going").env("CARGO_TARGET_DIR", target().join("portability"));
    check.arg(format!("--config=target.{system}.rustflags=['-Dwarnings']"));
    // The stable ABI needs no interpreter of the target.
    check.env("PYO3_NO_PYTHON", "1");
    // The build scripts of these libraries compile C, which needs the target's SDK. A type check
    // does not need their output, so the scripts are overridden.
    for library in native_libraries()? {
        check.args(["--config", &format!("target.{system}.{library}.rustc-cfg={AWS_LC_CFG}")]);
    }
    // Other scripts also generate Rust, or cannot be overridden. They run without compiling their
    // C.
    let no_compiler = root().join("xtask/no-c-compiler.sh");
    check.envs(["CC", "AR"].map(|tool| (format!("{tool}_{system}"), &no_compiler)));
    Ok(check)
}

/// Returns the `links` names of the dependencies whose build scripts need the SDK.
fn native_libraries() -> Result<Vec<String>> {
    let metadata = ["metadata", "--format-version=1", "--locked", "--all-features"];
    let metadata: serde_json::Value =
        serde_json::from_str(&output(&mut crate::shell::cargo(metadata))?)?;
    let packages = metadata["packages"].as_array().context("cargo listed no packages")?;
    let native = |package: &&serde_json::Value| {
        matches!(
            package["name"].as_str(),
            Some("ring" | "aws-lc-sys" | "aws-lc-rs" | "openssl-sys")
        )
    };
    Ok(packages
        .iter()
        .filter(native)
        .filter_map(|it| it["links"].as_str())
        .map(From::from)
        .collect())
}

/// Checks that the embedding examples compile for macOS, with the C headers that zig has for it.
fn embedding_examples() -> Result<()> {
    run(check(MACOS)?.args(["--package=tenure-drivers", "--bin=embedding-driver"]))?;

    let folder = tempfile::tempdir()?;
    for source in ["examples/embedding/driver.c", "bindings-c/examples/redis.c"] {
        let mut zig = command(DIST_TOOLS.program("python"));
        zig.args(["-m", "ziglang", "cc", "-target", "aarch64-macos", "-Wall", "-Werror"]);
        zig.args(["-Ibindings-c/include", "-c", source, "-o"]);
        run(zig.arg(folder.path().join("example.o")))?;
    }
    Ok(())
}
