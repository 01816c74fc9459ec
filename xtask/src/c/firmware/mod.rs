//! The C firmware in `tests/system/firmware-c`: built with CMake, measured, and run in QEMU.

mod lock;
mod modem;
mod project;
mod rebuild;

use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};

use self::project::Project;
use crate::{
    cross::Compiler,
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

/// The most memory that Tenure may add to the firmware. The stack is what
/// `docs/guide/firmware-c.md` tells users to allow.
const BUDGET: Usage = Usage { flash: 58 * 1024, ram: 4 * 1024, stack: 2560 };

pub(crate) fn steps(report: &mut Report, compiler: Compiler) {
    report.step("C firmware: a lock with a password and a prefix", || {
        let [whole, used] = measure(compiler)?;
        println!("the firmware: {whole:?}\nTenure: {used:?}\nallowed: {BUDGET:?}");
        ensure!(used.flash <= BUDGET.flash && used.ram <= BUDGET.ram, "too large");
        ensure!(used.stack <= BUDGET.stack, "too much stack");
        Ok(())
    });
    report.step("C firmware: CMake names what is missing", || project::explains_errors(compiler));
    report.step("C firmware: rebuilds, and the panic hook", || rebuild::with_a_panic(compiler));
}

/// Builds the firmware and runs it against Redis, which takes about a minute. Returns what all of
/// it uses, and Tenure's share, which includes the routines that it takes from the toolchain.
pub(crate) fn measure(compiler: Compiler) -> Result<[Usage; 2]> {
    let project = Project::with_the_kit(compiler)?;
    let firmware = project.build("lock")?;
    let [main_stack, stack] = lock::run(&firmware)?.map(u64::from);
    let whole = Usage { stack, ..size(&firmware)? };

    // Tenure's share is the whole firmware without the program's own objects and stack.
    let mut own =
        Usage { ram: whole.ram + size_of_lock(&firmware)?, stack: stack - main_stack, ..whole };
    for object in ["lock.c.obj", "modem.c.obj", "board.c.obj"] {
        let program = size(&firmware.with_file_name("CMakeFiles/lock.dir").join(object))?;
        (own.flash, own.ram) = (own.flash - program.flash, own.ram - program.ram);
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
