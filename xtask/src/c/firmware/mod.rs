//! The C firmware in `tests/system/firmware-c`: built with CMake, measured, and run in QEMU.

mod lock;
mod modem;
mod project;
mod rebuild;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};

use self::project::Project;
use crate::{
    report::Report,
    shell::{command, output},
};

/// The memory that a program uses, in bytes.
#[derive(Debug)]
pub(crate) struct Usage {
    pub(crate) flash: u64,
    /// Static data, without the stack.
    pub(crate) ram: u64,
    pub(crate) stack: u64,
}

/// What the two results of [`measure`] and [`flash`] are called in tables.
pub(crate) const TITLES: [&str; 2] = ["A lock in C", "Tenure's own share of the lock in C"];

/// The bytes of RAM that Tenure may add to the firmware. Its flash is in `budgets.tsv`.
const MAX_RAM: u64 = 4 * 1024;

/// The bytes of stack that `docs/guide/firmware-c.md` tells users to allow.
const MAX_STACK: u64 = 2560;

pub(crate) fn steps(report: &mut Report) {
    report.step("C firmware: a lock with a password and a prefix", || {
        let [whole, used] = measure()?;
        println!("the firmware: {whole:?}\nTenure: {used:?}");
        ensure!(used.ram <= MAX_RAM, "{} bytes of RAM, but {MAX_RAM} are allowed", used.ram);
        ensure!(
            used.stack <= MAX_STACK,
            "{} bytes of stack, but {MAX_STACK} are allowed",
            used.stack
        );
        Ok(())
    });
    report.step("C firmware: CMake names what is missing", project::explains_errors);
    report.step("C firmware: rebuilds, and the panic hook", rebuild::with_a_panic);
}

/// Builds the firmware and runs it against Redis, which takes about a minute. Returns what all of
/// it uses, and Tenure's share, which includes the routines that it takes from the toolchain.
pub(crate) fn measure() -> Result<[Usage; 2]> {
    let firmware = build()?;
    let [whole, own] = static_usage(&firmware)?;
    let [main_stack, stack] = lock::run(&firmware)?.map(u64::from);
    Ok([Usage { stack, ..whole }, Usage { stack: stack - main_stack, ..own }])
}

/// Returns only the flash of [`measure`], without running the firmware.
pub(crate) fn flash() -> Result<[u64; 2]> {
    Ok(static_usage(&build()?)?.map(|usage| usage.flash))
}

fn build() -> Result<PathBuf> {
    Project::with_the_kit()?.build("lock")
}

/// Returns the flash and RAM of the whole firmware, and of that without the program's own objects.
fn static_usage(firmware: &Path) -> Result<[Usage; 2]> {
    let whole = size(firmware)?;
    let mut own = Usage { ram: whole.ram + size_of_lock(firmware)?, ..whole };
    for object in ["lock.c.obj", "modem.c.obj", "board.c.obj"] {
        let program = size(&firmware.with_file_name("CMakeFiles/lock.dir").join(object))?;
        own.flash -= program.flash;
        own.ram -= program.ram;
    }
    Ok([whole, own])
}

fn size(file: &Path) -> Result<Usage> {
    let sizes = output(command("arm-none-eabi-size").arg(file))?;
    let numbers: Vec<u64> = sizes.split_whitespace().filter_map(|it| it.parse().ok()).collect();
    let [text, data, bss, ..] = numbers[..] else { bail!("unexpected sizes: {sizes}") };
    Ok(Usage { flash: text + data, ram: data + bss, stack: 0 })
}

/// Returns the size of the program's `tenure_lock` variable, which counts as Tenure's RAM.
fn size_of_lock(firmware: &Path) -> Result<u64> {
    let symbols = output(command("arm-none-eabi-nm").args(["-S", "--radix=d"]).arg(firmware))?;
    let size = symbols.lines().find_map(|line| line.strip_suffix(" b lock")?.split(' ').nth(1));
    Ok(size.context("the firmware has no variable `lock`")?.parse()?)
}
