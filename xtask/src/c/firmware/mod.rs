//! The C firmware in `tests/firmware-c`: built with CMake, measured, and run in QEMU.

mod lock;
mod modem;
mod project;
mod rebuild;

use anyhow::{Result, bail, ensure};

use self::project::Project;
use crate::{
    cross::Compiler,
    report::Report,
    shell::{command, output, root},
};

/// What the whole C firmware uses, in bytes.
#[derive(Debug)]
pub(crate) struct Usage {
    pub(crate) flash: u64,
    /// Static data, without the stack.
    pub(crate) ram: u64,
    pub(crate) stack: u64,
    /// The stack without `tenure_redis_lock_init`, which needs the most.
    pub(crate) stack_after_init: u64,
}

/// The stack is what `docs/guide/firmware-c.md` tells users to allow.
const BUDGET: Usage =
    Usage { flash: 52 * 1024, ram: 4 * 1024, stack: 8 * 1024, stack_after_init: 4 * 1024 };

pub(crate) fn steps(report: &mut Report, compiler: Compiler) {
    report.step("C firmware: a lock with a password and a prefix", || {
        let used = measure(compiler)?;
        println!("used: {used:?}\nallowed: {BUDGET:?}");
        ensure!(used.flash <= BUDGET.flash && used.ram <= BUDGET.ram, "too large");
        ensure!(used.stack <= BUDGET.stack, "too much stack");
        ensure!(used.stack_after_init <= BUDGET.stack_after_init, "too much stack after the init");
        Ok(())
    });
    report.step("C firmware: CMake names what is missing", || project::explains_errors(compiler));
    report.step("C firmware: rebuilds, and the panic hook", || rebuild::with_a_panic(compiler));
}

/// Builds the firmware and runs it against Redis, which takes about a minute.
pub(crate) fn measure(compiler: Compiler) -> Result<Usage> {
    let project = Project::configure(root(), "build", "Ninja", compiler)?;
    let firmware = project.build("lock")?;
    project.exports_only_its_api()?;
    let sizes = output(command("arm-none-eabi-size").arg(&firmware))?;
    let numbers: Vec<u64> = sizes.split_whitespace().filter_map(|it| it.parse().ok()).collect();
    let [text, data, bss, ..] = numbers[..] else { bail!("unexpected sizes: {sizes}") };
    let [init, stack_after_init] = lock::run(&firmware)?.map(u64::from);
    Ok(Usage {
        flash: text + data,
        ram: data + bss,
        stack: init.max(stack_after_init),
        stack_after_init,
    })
}
