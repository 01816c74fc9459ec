//! Reads a server's CPU time from `/proc`.

use std::{fs, time::Duration};

use anyhow::{Context as _, Result, bail};

/// The unit of the times in `/proc/PID/stat`.
const TICK: Duration = Duration::from_millis(10);

/// How often a reading is tried while the server's children start and end.
const ATTEMPTS: usize = 100;

/// Returns the time of the process `server` and of its children, such as PostgreSQL's backends.
/// Children that have ended count too.
pub(crate) fn total(server: u32) -> Result<Duration> {
    for _ in 0..ATTEMPTS {
        let before = children(server)?;
        let time = of_family(server, &before);
        // A child that ended meanwhile may have been counted twice, or could not be read.
        if children(server)? == before {
            return time;
        }
    }
    bail!("the children of process {server} keep changing")
}

fn children(process: u32) -> Result<Vec<u32>> {
    let list = read(&format!("/proc/{process}/task/{process}/children"))?;
    list.split_whitespace().map(|child| Ok(child.parse()?)).collect()
}

fn of_family(parent: u32, children: &[u32]) -> Result<Duration> {
    let mut time = of_threads(parent)? + of_ended_children(parent)?;
    for &child in children {
        time += of_threads(child)?;
    }
    Ok(time)
}

/// Reads the scheduler's nanoseconds, because a backend may run for less than a tick in a round.
fn of_threads(process: u32) -> Result<Duration> {
    let mut time = Duration::ZERO;
    for thread in fs::read_dir(format!("/proc/{process}/task"))? {
        let statistics = read(&format!("{}/schedstat", thread?.path().display()))?;
        let (nanos, _) = statistics.split_once(' ').context("a malformed schedstat")?;
        time += Duration::from_nanos(nanos.parse()?);
    }
    Ok(time)
}

fn of_ended_children(process: u32) -> Result<Duration> {
    // proc_pid_stat(5) numbers the fields. The one after the program's name is 3.
    const FIRST: usize = 3;
    const CUTIME: usize = 16;
    const CSTIME: usize = 17;

    let stat = read(&format!("/proc/{process}/stat"))?;
    let (_, fields) = stat.rsplit_once(") ").context("a malformed stat")?;
    let ticks = |number: usize| -> Result<u32> {
        Ok(fields.split(' ').nth(number - FIRST).context("a malformed stat")?.parse()?)
    };
    Ok(TICK * (ticks(CUTIME)? + ticks(CSTIME)?))
}

fn read(path: &str) -> Result<String> {
    fs::read_to_string(path).with_context(|| format!("cannot read {path}"))
}
