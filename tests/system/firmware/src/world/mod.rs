//! The host's side of the tests: `tenure-firmware SCENARIO FIRMWARE`.

mod console;
mod ethernet;
mod serial;
mod site;

use std::{env, process::Stdio, time::Duration};

use anyhow::{Result, bail, ensure};
use tokio::{process::Command, runtime, time::timeout};

/// A scenario takes about a minute.
const TIMEOUT: Duration = Duration::from_secs(600);

pub(crate) fn run() -> Result<()> {
    let args: Vec<_> = env::args().collect();
    let [_, scenario, firmware] = &args[..] else { bail!("give SCENARIO FIRMWARE") };
    let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async { timeout(TIMEOUT, test(scenario, firmware)).await? })
}

async fn test(scenario: &str, firmware: &str) -> Result<()> {
    let (stack, allowed) = match scenario {
        "serial" => (serial::lock(firmware).await?, 5 * 1024),
        "share" => (serial::alone(firmware).await?, 6 * 1024),
        "ethernet" => (ethernet::lock(firmware).await?, 9 * 1024),
        "defmt" => (ethernet::logged_lock(firmware).await?, 9 * 1024),
        "election" => (ethernet::election(firmware).await?, 9 * 1024),
        _ => bail!("unknown scenario {scenario}"),
    };
    // xtask reads this line.
    println!("bytes of stack: {stack}");
    ensure!(stack <= allowed, "only {allowed} bytes of stack are allowed");
    Ok(())
}

/// Returns the command that emulates the board. The firmware prints to its standard output.
fn qemu(firmware: &str) -> Command {
    let mut qemu = Command::new("qemu-system-arm");
    qemu.args(["-machine", "lm3s6965evb", "-display", "none", "-kernel", firmware]);
    qemu.args(["-semihosting-config", "enable=on,target=native"]).stdin(Stdio::null());
    qemu
}
