//! Lints `tenure-lite` for other targets, tests its examples, and measures its size.

use std::{
    fs,
    io::Write as _,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Result;
use flate2::{Compression, write::GzEncoder};

use crate::{
    cross::{TARGETS, WASM},
    report::Report,
    setup::WASM_BINDGEN,
    shell::{self, cargo, command, root, run, target},
    toolchain, wasm,
};

/// The standard libraries that the examples need.
const STD: &str = "std,panic_abort";

/// Lints the crate with `js` for wasm32, and without features for a microcontroller.
pub(crate) fn lint_for_targets() -> Result<()> {
    TARGETS.into_iter().try_for_each(|name| {
        let features = if name == WASM { "js" } else { "" };
        lint(name, "core,alloc", &["--package=tenure-lite", "--features", features], root())
    })
}

pub(crate) fn examples_are_formatted() -> Result<()> {
    run(cargo(["fmt", "--check"]).current_dir(examples()))
}

/// Builds the examples as their READMEs do, and runs them beside `tenure run`.
pub(crate) fn steps(report: &mut Report) {
    report.step("lite: the examples' lints", || lint(WASM, STD, &[], &examples()));
    report.step("lite: the npm package", wasm::package);
    report.step("lite: the command", || shell::build(&["tenure"]));
    for name in ["worker", "page"] {
        report.step(&format!("lite: the {name}"), || {
            build(name, &[], &examples().join(name).join("pkg"))
        });
    }
    let mut tests = wasm::node_tests();
    tests.arg("rust-examples.mjs").env("TENURE_PROGRAM", target().join("debug/tenure"));
    report.tests("tests: tenure-lite in workerd and Chromium", &mut tests);
    report.step("lite: the examples on sqlx and etcd", || crate::examples::test("lite::"));
}

/// Measures the size of the example Worker's module without a lock, and with each of its stores.
pub(crate) fn sizes(figures: &mut String) -> Result<()> {
    let output = target().join("lite-size");
    *figures += "| Lock | KiB | gzipped, KiB |\n|---|---|---|\n";
    for (label, features) in [
        ("None", ""),
        ("The endpoint, by URL", "url"),
        ("The endpoint, by service binding", "binding"),
        ("The endpoint, through `Client`", "client"),
        ("Redis", "redis"),
    ] {
        build("worker", &["--no-default-features", "--features", features], &output)?;
        let module = fs::read(output.join("example_worker_bg.wasm"))?;
        let mut gzip = GzEncoder::new(Vec::new(), Compression::best());
        gzip.write_all(&module)?;
        let [plain, gzipped] = [module.len(), gzip.finish()?.len()].map(|it| it as f64 / 1024.0);
        *figures += &format!("| {label} | {plain:.1} | {gzipped:.1} |\n");
    }
    Ok(())
}

/// Compiles an example, and writes its module and glue into `output`.
fn build(name: &str, features: &[&str], output: &Path) -> Result<()> {
    let mut bindgen = command(WASM_BINDGEN.program()?);
    let mut cargo = cross("build", WASM, STD);
    cargo.arg("--release").args(features);
    run(cargo.current_dir(examples().join(name)))?;
    bindgen.args(["--target=web", "--remove-name-section", "--out-dir"]).arg(output);
    run(bindgen.arg(target().join(format!("lite/{WASM}/release/example_{name}.wasm"))))
}

/// Lints the crate in `folder` for the target `name`.
fn lint(name: &str, libraries: &str, args: &[&str], folder: &Path) -> Result<()> {
    run(cross("clippy", name, libraries)
        .current_dir(folder)
        .args(args)
        .args(["--", "-D", "warnings"]))
}

/// Returns a cargo command for the target `name`, which needs these standard `libraries`.
fn cross(subcommand: &str, name: &str, libraries: &str) -> Command {
    let mut cargo = toolchain::cargo(subcommand, name, libraries);
    cargo.arg("--quiet").env("CARGO_TARGET_DIR", target().join("lite"));
    cargo
}

fn examples() -> PathBuf {
    root().join("bindings-wasm/examples/rust")
}
