//! The firmware shares a lock with `tenure run`.

use std::{path::Path, time::Duration};

use anyhow::{Result, ensure};
use tenure_servers::redis;

use super::modem::{ACQUIRE, Device, RELEASE};
use crate::shell::{self, command, output, target};

/// As in `lock.c`.
const TTL: Duration = Duration::from_secs(30);
const EXIT_BUSY: i32 = 75;

/// Returns the bytes of stack that the firmware used to initialise the lock, and after that.
pub(super) fn run(firmware: &Path) -> Result<[u32; 2]> {
    shell::build(&["tenure"])?;
    let (server, state) = (redis::start(&["--requirepass", "secret"])?, tempfile::tempdir()?);
    let admin = |words: &[&str]| redis::cli(&server, &[&["-a", "secret"], words].concat());
    let store = format!("redis://:secret@127.0.0.1:{}?prefix=plant:", server.port());
    let mut rival = command(target().join("debug/tenure"));
    rival.env("TENURE_STORE", store).env("XDG_STATE_HOME", state.path());
    rival.args(["run", "-q", "-n", "--ttl=1h", "valve", "-c", "echo $TENURE_TOKEN"]);

    let device = Device::start(firmware, Some(server.port()))?;
    let init_stack = device.reports("stack")?;
    device.send(ACQUIRE, 0, &[1; 16])?;
    let first = device.reports("acquired")?;
    // The first renewal must connect and log in again.
    admin(&["CLIENT", "KILL", "TYPE", "normal"])?;
    // Six fifths of the TTL, so the lease must be renewed.
    for _ in 0..6 {
        device.stays_silent(TTL / 5)?;
        let ended = rival.output()?;
        ensure!(ended.status.code() == Some(EXIT_BUSY), "the rival was not refused: {ended:?}");
    }
    device.send(RELEASE, 0, &[])?;
    ensure!(device.reports("should stop")? == 0, "the lease was ending");
    ensure!(device.reports("released")? == 1, "the release was not confirmed");
    device.reports("stack")?;

    let second: u32 = output(&mut rival)?.trim().parse()?;
    device.send(ACQUIRE, 0, &[2; 16])?;
    let third = device.reports("acquired")?;
    ensure!(first < second && second < third, "tokens out of order: {first}, {second}, {third}");

    admin(&["FLUSHALL"])?;
    device.reports("lost")?;
    Ok([init_stack, device.reports("stack")?])
}
