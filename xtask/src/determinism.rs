//! Checks that the same traces produce the same bytes on every target (S30).

use std::process::Command;

use anyhow::{Result, bail};

use crate::{
    report::Report,
    shell::{command, output, run, target},
    toolchain,
};

const PACKAGE: [&str; 3] = ["--package", "tenure-determinism", "--release"];
const WASM: &str = "wasm32-unknown-unknown";
const THUMB: &str = "thumbv7m-none-eabi";

/// Replays the recorded traces natively, on wasm32 and on thumbv7m, and compares the outputs.
pub(crate) fn step(report: &mut Report) {
    report.step("determinism: x86-64, wasm32 and thumbv7m", compare_targets);
}

fn compare_targets() -> Result<()> {
    let native = output(crate::shell::cargo(["run", "--quiet", "--locked"]).args(PACKAGE))?;
    let traces = native.lines().count();
    if traces == 0 {
        bail!("no trace was replayed");
    }

    for (name, other) in [(WASM, on_wasm()?), (THUMB, on_thumb()?)] {
        if let Some((expected, actual)) = native.lines().zip(other.lines()).find(|(a, b)| a != b) {
            bail!("{name} differs: it printed \"{actual}\" instead of \"{expected}\"");
        }
        if other.lines().count() != traces {
            bail!("{name} replayed {} of {traces} traces", other.lines().count());
        }
    }
    println!("{traces} traces gave the same bytes natively, on {WASM} and on {THUMB}");
    Ok(())
}

fn on_wasm() -> Result<String> {
    run(cross(WASM).args(["--example", "wasm"]))?;
    let mut node = command("node");
    node.arg("tests/verification/determinism/run.mjs").arg(built(WASM).join("examples/wasm.wasm"));
    output(&mut node)
}

fn on_thumb() -> Result<String> {
    run(cross(THUMB).arg("--bin").arg("tenure-determinism"))?;
    let mut qemu = command("qemu-system-arm");
    qemu.args(["-machine", "mps2-an385", "-nographic", "-monitor", "none", "-serial", "none"]);
    qemu.args(["-semihosting-config", "enable=on,target=native", "-kernel"]);
    output(qemu.arg(built(THUMB).join("tenure-determinism")))
}

/// Returns the command that builds the replay program for the target `name`.
fn cross(name: &str) -> Command {
    let mut cargo = toolchain::cargo("build", name, "core");
    cargo.args(PACKAGE).env("CARGO_TARGET_DIR", folder());
    cargo
}

/// Returns the folder of the release build for the target `name`.
fn built(name: &str) -> std::path::PathBuf {
    folder().join(name).join("release")
}

fn folder() -> std::path::PathBuf {
    target().join("cross")
}
