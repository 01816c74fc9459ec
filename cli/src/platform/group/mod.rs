//! Follows a job as the command's process group. A process that leaves the group is not followed.
//!
//! The `leader` is the command's own process, whose ID is also the group's. The *sentinel* is a
//! helper process that kills the group if the watchdog dies.
//!
//! The system does not reuse a group's ID while the group has a member. After the last member has
//! ended, the ID is free, and the watchdog learns that only at its next poll, a fraction of a
//! second later. Process IDs would have to wrap around in that time for a signal to go astray.

mod sentinel;

use std::{
    io,
    os::fd::RawFd,
    process::{Child, Command},
    thread,
    time::Duration,
};

use nix::{
    errno::Errno,
    sys::signal::{Signal, killpg},
    unistd::{Pid, getsid},
};

use sentinel::Sentinel;

/// How often to check whether the process group is empty. No event reports that.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The watchdog's handle to the job's processes. Dropping it kills them.
pub(crate) struct Job(Sentinel);

impl Job {
    /// Prepares this process, which must have only one thread, to start and follow a job. The
    /// descriptors `held` stay open until the job is gone, even if this process is killed.
    pub(crate) fn new(held: &[RawFd]) -> io::Result<Self> {
        Sentinel::start(held).map(Self)
    }

    /// Makes `command` and its process group die with the watchdog.
    pub(crate) fn enrol(&self, command: &mut Command) {
        self.0.guard(command);
    }

    /// Signals the command's process group.
    pub(crate) fn signal(&self, leader: Pid, signal: Signal, _leftovers: bool) {
        // EPERM: the processes belong to another user.
        let _not_permitted = killpg(leader, signal);
    }

    /// Returns whether the command has `ended` and left something running.
    pub(crate) fn has_leftovers(&self, command: &mut Child, ended: bool) -> io::Result<bool> {
        if !ended {
            return Ok(false);
        }
        command.wait()?;
        Ok(killpg(Pid::from_raw(command.id().cast_signed()), None) != Err(Errno::ESRCH))
    }

    /// Returns how soon [`has_leftovers`](Self::has_leftovers) must be asked again without a signal.
    pub(crate) const fn poll_interval(&self) -> Option<Duration> {
        Some(POLL_INTERVAL)
    }

    /// Kills what is left of the job once the command has been reaped, and waits until it is gone.
    pub(crate) fn kill_leftovers(&self, leader: Pid) -> io::Result<()> {
        kill(leader);
        Ok(())
    }

    /// Returns a descriptor that a forked child must close.
    pub(crate) fn private_descriptor(&self) -> Option<RawFd> {
        Some(self.0.pipe())
    }

    /// Stops following the job.
    pub(crate) fn dismiss(self) {
        self.0.dismiss();
    }
}

/// Kills the job of a dead watchdog, in case the sentinel has not, and waits until it is gone.
pub(super) fn kill_orphaned(leader: Option<Pid>) {
    // The caller may have been suspended for so long that the ID has been reused.
    let is_foreign = |id| getsid(Some(id)).is_ok_and(|session| Ok(session) != getsid(None));
    if let Some(leader) = leader.filter(|&id| !is_foreign(id)) {
        kill(leader);
    }
}

fn kill(group: Pid) {
    // EPERM: a process of another user, or on macOS a zombie. It is waited for all the same.
    let mut pause = Duration::from_millis(1);
    while killpg(group, Signal::SIGKILL) != Err(Errno::ESRCH) {
        thread::sleep(pause);
        pause = (pause * 2).min(Duration::from_millis(50));
    }
}
