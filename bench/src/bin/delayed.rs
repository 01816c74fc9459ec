//! Runs a command beside a relay that adds 0.5 ms to each round trip.
//!
//! Usage: `delayed PORT COMMAND…`, where `PORT` is that of a server on 127.0.0.1. The relay's port
//! is in the command's variable `TENURE_DELAYED_PORT`.

#[path = "../delay.rs"]
mod delay;

use std::{env, net::Ipv4Addr, process::Command, time::Duration};

use anyhow::{Result, bail, ensure};

const DELAY: Duration = Duration::from_micros(500);

fn main() -> Result<()> {
    let arguments: Vec<_> = env::args().skip(1).collect();
    let [port, program, arguments @ ..] = &arguments[..] else { bail!("give PORT COMMAND") };
    let relay = delay::relay((Ipv4Addr::LOCALHOST, port.parse()?).into(), DELAY)?;

    let mut command = Command::new(program);
    command.args(arguments).env("TENURE_DELAYED_PORT", relay.port().to_string());
    let status = command.status()?;
    ensure!(status.success(), "{program} ended with {status}");
    Ok(())
}
