//! Tests that the C firmware and `tenure run` exclude each other.

use std::{path::Path, process::Stdio, time::Duration};

use anyhow::{Result, ensure};
use tenure_servers::redis;

use super::modem::{ACQUIRE, Device, RELEASE};
use crate::shell::{self, command, output, target};

/// The TTL that the firmware sets in `lock.c`.
const TTL: Duration = Duration::from_secs(30);
/// The exit code of `tenure run -n` if the lock is held.
const EXIT_BUSY: i32 = 75;

/// Runs the test. Returns the bytes of stack that `main` uses itself, and the peak use of the
/// stack.
pub(super) fn run(firmware: &Path) -> Result<[u32; 2]> {
    shell::build(&["tenure"])?;
    let server = redis::start(&["--requirepass", "secret"])?;
    let state = tempfile::tempdir()?;
    let admin = |words: &[&str]| redis::cli(&server, &[&["-a", "secret"], words].concat());
    let store = format!("redis://:secret@127.0.0.1:{}?prefix=plant:", server.port());
    let run = |name, script| {
        let mut run = command(target().join("debug/tenure"));
        run.env("TENURE_STORE", &store).env("XDG_STATE_HOME", state.path());
        run.args(["run", "-q", "-n", "--ttl=1h", name, "-c", script]);
        run
    };
    let mut rival = run("valve", "echo $TENURE_TOKEN");

    // The device acquires the lock "valve". The number in an `ACQUIRE` frame selects the lock (0
    // for "valve", 1 for "pump"), and its 16 bytes are the entropy.
    let device = Device::start(firmware, Some(server.port()))?;
    let main_stack = device.reports("stack of main")?;
    device.send(ACQUIRE, 0, &[1; 16])?;
    let first = device.reports_token("acquired")?;

    // Drop the device's connection, so that its first renewal must connect and log in again.
    admin(&["CLIENT", "KILL", "TYPE", "normal"])?;
    // The device holds the lock for six fifths of the TTL, so it must renew its lease.
    for _ in 0..6 {
        device.stays_silent(TTL / 5)?;
        let ended = rival.output()?;
        ensure!(ended.status.code() == Some(EXIT_BUSY), "the rival was not refused: {ended:?}");
    }

    // After the device's release, the rival gets the lock.
    device.send(RELEASE, 0, &[])?;
    ensure!(device.reports("should stop")? == 0, "the lease was ending");
    device.reports("released")?;
    device.reports("stack")?;

    let second: u64 = output(&mut rival)?.trim().parse()?;

    // The device then waits for another lock, until the release wakes it.
    let mut holder = run("pump", "cat").stdin(Stdio::piped()).spawn()?;
    tenure_servers::until(
        "the rival holds",
        || Ok(admin(&["KEYS", "*:lock:*"])?.contains("pump")),
    )?;
    device.send(ACQUIRE, 1, &[2; 16])?;
    tenure_servers::until("the device subscribes", || {
        // The device's second attempt to acquire follows the subscription.
        let clients = admin(&["CLIENT", "LIST"])?;
        Ok(clients.lines().any(|it| it.contains(" sub=1 ") && it.contains(" cmd=eval")))
    })?;
    ensure!(holder.wait()?.success(), "the rival lost its lock");
    let third = device.reports_token("acquired")?;
    ensure!(first < second && second < third, "tokens out of order: {first}, {second}, {third}");

    // The lock disappears, so the device must stop and report the loss.
    admin(&["FLUSHALL"])?;
    ensure!(device.reports("should stop")? == 1, "the work may continue after a loss");
    device.reports("lost")?;
    device.reports("stack")?;

    // Make the server refuse the next acquire. The device formats the server's error on its stack,
    // which the final measurement must include.
    admin(&["ACL", "SETUSER", "default", "-@scripting"])?;
    device.send(ACQUIRE, 0, &[3; 16])?;
    device.reports("denied")?;
    Ok([main_stack, device.reports("stack")?])
}
