//! Tests the libpq example on a PostgreSQL primary whose synchronous standby is down.

use std::{path::Path, process::Stdio, thread::sleep, time::Duration};

use anyhow::{Result, bail, ensure};
use tenure_servers::postgres;

use super::{
    parallel::{Test, test},
    programs::POSTGRES,
    toolchain::{C, compiled, pkg_config},
};
use crate::shell::command;

/// Cancels every statement that is waiting for the standby, and counts the acquires among them.
const CANCEL: &str = "SELECT count(*) FILTER (WHERE pg_cancel_backend(pid) AND query LIKE 'WITH %taken%') \
                      FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

/// Returns the test that the example starts its work only after the standby has its grant.
pub(super) fn of_the_example() -> Result<Test> {
    let example = compiled("gcc", &C, POSTGRES, &pkg_config(&["--libs", "tenure", "libpq"])?)?;
    Ok(test("libpq waits for the standby", move || waits_for_the_standby(&example)))
}

fn waits_for_the_standby(example: &Path) -> Result<()> {
    let primary = postgres::start(&[("synchronous_standby_names", "*")])?;
    let mut standby = postgres::standby_of(&primary)?;
    standby.kill();
    let address = format!("host=127.0.0.1 port={} user=postgres", primary.port());
    let mut process = command("timeout");
    process.arg("120").arg(example).args([&address, "lock", "0"]);
    let mut process = process.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;

    // A cancelled wait leaves the acquire committed on the primary alone. A third acquire shows
    // that the example counted neither the first nor its retry as a grant.
    let mut acquires = 0;
    while acquires < 3 {
        if process.try_wait()?.is_some() {
            bail!("it ended without the standby: {:?}", process.wait_with_output()?);
        }
        let cancelled = command("psql").args([&address, "-XAtc", CANCEL]).output()?;
        acquires += String::from_utf8(cancelled.stdout)?.trim().parse::<u32>()?;
        sleep(Duration::from_millis(20));
    }

    // Once the standby is back, the example gets the lock.
    standby.restart()?;
    let ended = process.wait_with_output()?;
    let warned = String::from_utf8_lossy(&ended.stderr).contains("notices do not reach");
    ensure!(ended.stdout.starts_with(b"acquired with token") && !warned, "{ended:?}");
    Ok(())
}
