//! Waits until a process has nothing left to do. This works only on Linux.

use std::{fs, thread::sleep, time::Duration};

use anyhow::{Result, bail, ensure};

use crate::family::Family;

/// At least two minutes, because the machine may be busy.
const POLLS: usize = 1_200_000;
const PAUSE: Duration = Duration::from_micros(100);

/// Waits until all threads of a process and of its descendants are asleep at the same moment. They
/// have then handled all input that was sent to them, and only more input or a timer wakes them.
///
/// # Errors
///
/// They stay busy, or the system is not Linux.
pub fn until_idle(pid: u32) -> Result<()> {
    ensure!(cfg!(target_os = "linux"), "this needs Linux, because it reads `/proc`");
    for _ in 0..POLLS {
        // The threads are read one after another, so one could wake another that was already read.
        // That would show in the second reading.
        if let Some(first) = sleeping_threads(pid)
            && sleeping_threads(pid) == Some(first)
        {
            return Ok(());
        }
        sleep(PAUSE);
    }
    bail!("timed out waiting until process {pid} is idle")
}

/// Returns how often each thread has stopped running, or `None` unless all are asleep.
fn sleeping_threads(pid: u32) -> Option<Vec<String>> {
    let mut switches = Vec::new();
    for pid in Family::of(pid).pids() {
        for thread in fs::read_dir(format!("/proc/{pid}/task")).ok()? {
            let status = fs::read_to_string(thread.ok()?.path().join("status")).ok()?;
            let state = status.lines().find_map(|line| line.strip_prefix("State:"))?;
            let is_asleep_or_ended = state.trim_start().starts_with(['S', 'Z']);
            if !is_asleep_or_ended {
                return None;
            }
            let counts = status.lines().filter(|line| line.contains("ctxt_switches"));
            switches.extend(counts.map(String::from));
        }
    }
    Some(switches)
}
