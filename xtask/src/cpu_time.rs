//! Measures the processor time of child processes. This works only on Linux.

use std::{
    collections::HashMap,
    fs,
    process::{self, Child},
    time::Duration,
};

/// What the kernel says about one process.
struct Usage {
    parent: u32,
    own: Duration,
    /// The time of the children that it has waited for, and of their descendants.
    ended_children: Duration,
}

/// Returns the time of all children that this process has waited for, and of their descendants.
pub(crate) fn of_children() -> Option<Duration> {
    Some(read(process::id())?.ended_children)
}

/// Returns the time of this process and its descendants, including those that are still running.
pub(crate) fn of_process_tree() -> Option<Duration> {
    let entries = fs::read_dir("/proc").ok()?.flatten();
    let ids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let mut all: HashMap<u32, Usage> = ids.filter_map(|id| Some((id, read(id)?))).collect();

    let mut total = Duration::ZERO;
    let mut pending = vec![process::id()];
    while let Some(id) = pending.pop() {
        let usage = all.remove(&id)?;
        total += usage.own + usage.ended_children;
        pending.extend(all.iter().filter(|(_, other)| other.parent == id).map(|(child, _)| child));
    }
    Some(total)
}

/// Waits until `child` has exited, and returns its time and that of its descendants. The caller
/// still has to wait for it.
#[cfg(unix)]
pub(crate) fn at_exit(child: &Child) -> Option<Duration> {
    use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

    let id = WaitId::Pid(Pid::from_child(child));
    waitid(id, WaitIdOptions::EXITED | WaitIdOptions::NOWAIT).ok()?;
    read(child.id()).map(|usage| usage.own + usage.ended_children)
}

#[cfg(not(unix))]
pub(crate) const fn at_exit(_: &Child) -> Option<Duration> {
    None
}

/// Reads a process's entry in `/proc`.
fn read(process: u32) -> Option<Usage> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    // proc_pid_stat(5) numbers the fields. The one after the program's name is 3.
    let fields: Vec<_> = stat.rsplit_once(") ")?.1.split(' ').collect();
    let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
    // The fields are ppid, utime and stime, and cutime and cstime.
    Some(Usage {
        parent: field(4)?.try_into().ok()?,
        own: from_ticks(field(14)? + field(15)?)?,
        ended_children: from_ticks(field(16)? + field(17)?)?,
    })
}

#[cfg(unix)]
fn from_ticks(ticks: u64) -> Option<Duration> {
    (ticks * 1000).checked_div(rustix::param::clock_ticks_per_second()).map(Duration::from_millis)
}

#[cfg(not(unix))]
const fn from_ticks(_: u64) -> Option<Duration> {
    None
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::{io::Read as _, process::Stdio};

    use super::*;

    #[test]
    fn a_descendant_counts_before_it_has_ended() {
        // The inner shell computes until its limit of one second, and the outer one then waits.
        let script = "(ulimit -t 1; while :; do :; done); echo; read line";
        let mut shell = process::Command::new("sh");
        shell.args(["-c", script]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut shell = shell.stderr(Stdio::null()).spawn().unwrap();
        shell.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        let own = read(process::id()).unwrap();
        let running = of_process_tree().unwrap() - own.own - own.ended_children;
        shell.wait().unwrap();
        assert!(running > Duration::from_millis(500), "{running:?}");
    }
}
