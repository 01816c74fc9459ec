//! The processor time that child processes have used. Only Linux reports it.

use std::{process::Child, time::Duration};

/// Returns the time of all children that this process has waited for, and of their descendants.
pub(crate) fn of_children() -> Option<Duration> {
    Some(read("self")?.1)
}

/// Waits until `child` has exited, and returns its time and that of its descendants. The caller still
/// has to wait for it.
#[cfg(unix)]
pub(crate) fn at_exit(child: &Child) -> Option<Duration> {
    use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

    let id = WaitId::Pid(Pid::from_child(child));
    waitid(id, WaitIdOptions::EXITED | WaitIdOptions::NOWAIT).ok()?;
    read(&child.id().to_string()).map(|(own, children)| own + children)
}

#[cfg(not(unix))]
pub(crate) const fn at_exit(_: &Child) -> Option<Duration> {
    None
}

#[cfg(not(unix))]
const fn read(_: &str) -> Option<(Duration, Duration)> {
    None
}

#[cfg(unix)]
fn read(process: &str) -> Option<(Duration, Duration)> {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    // After the program's name: utime, stime, cutime and cstime are the fields 14 to 17.
    let mut ticks = stat.rsplit_once(") ")?.1.split(' ').skip(11).map(str::parse::<u64>);
    let mut next_two = || {
        let sum = ticks.next()?.ok()? + ticks.next()?.ok()?;
        Some(Duration::from_millis(sum * 1000 / rustix::param::clock_ticks_per_second()))
    };
    next_two().zip(next_two())
}
