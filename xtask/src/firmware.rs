//! Firmware with a lock: its sizes, and its life on an emulated microcontroller.

use std::path::PathBuf;

use anyhow::{Result, bail, ensure};

use crate::{
    cross::Compiler,
    report::Report,
    shell::{self, command, output, run, target},
};

const TARGET: &str = "thumbv7m-none-eabi";

/// What a lease, a fence and the Redis dialect may take of the flash, beyond an empty program; in bytes.
const FLASH: u64 = 28 * 1024;
/// The benchmark's aim for the same figure, in KiB.
const FLASH_AIM: u64 = 22;
/// What one lease may take of the RAM, in bytes.
const RAM: u64 = 528;

/// Builds it, measures it, and runs it in QEMU against a real Redis.
pub(crate) fn steps(report: &mut Report, compiler: Compiler) {
    report.step("firmware: build", || build(compiler));
    report.step("firmware: flash and RAM", sizes);
    report.step("firmware: a lock through a serial line", || {
        shell::build(&["tenure-firmware"])?;
        run(command(target().join("debug/tenure-firmware")).arg(built("tenure-firmware")))
    });
}

/// Measures the flash that both programs take beyond an empty one, as a Markdown table.
pub(crate) fn flash(figures: &mut String) -> Result<()> {
    build(Compiler::find())?;
    let empty = size("empty")?.flash;
    let (lease, whole) = (size("lease")?.flash - empty, size("tenure-firmware")?.flash - empty);
    let is_met = lease <= FLASH_AIM * 1024;
    let verdict = if is_met { "met" } else { "missed" };
    let [lease, whole] = [lease, whole].map(|bytes| bytes as f64 / 1024.0);
    *figures = format!(
        "| Program | flash, KiB | aim | |\n|---|---|---|---|\n\
         | A lease, a fence and the Redis dialect | {lease:.1} | at most {FLASH_AIM} | {verdict} |\n\
         | The whole test firmware | {whole:.1} | | |\n"
    );
    print!("{figures}");
    ensure!(is_met, "the flash misses its aim");
    Ok(())
}

fn build(compiler: Compiler) -> Result<()> {
    let mut cargo = compiler.cargo();
    cargo.args(["--package", "tenure-firmware", "--bins", "--target", TARGET, "--locked"]);
    run(cargo.args(["--profile", "firmware"]).env("CARGO_TARGET_DIR", target().join("cross")))
}

fn sizes() -> Result<()> {
    let (empty, lease) = (size("empty")?, size("lease")?);
    let flash = lease.flash - empty.flash;
    let ram = lease.ram - empty.ram;
    println!("a lease, a fence and the Redis dialect: {flash} bytes of flash; {FLASH} are allowed");
    println!("one lease: {ram} bytes of RAM; {RAM} are allowed");
    ensure!(flash <= FLASH && ram <= RAM, "too large");
    Ok(())
}

struct Size {
    flash: u64,
    ram: u64,
}

fn size(program: &str) -> Result<Size> {
    let told = output(command("size").arg(built(program)))?;
    let numbers: Vec<u64> = told
        .lines()
        .nth(1)
        .into_iter()
        .flat_map(|line| line.split_whitespace().map_while(|word| word.parse().ok()))
        .collect();
    let [text, data, bss, ..] = numbers[..] else { bail!("`size` said: {told}") };
    Ok(Size { flash: text + data, ram: data + bss })
}

fn built(program: &str) -> PathBuf {
    target().join("cross").join(TARGET).join("firmware").join(program)
}
