//! Follows a job on Linux, where it consists of the command and all its descendants.
//!
//! The watchdog is a *child subreaper*: orphaned descendants become its children. On a system
//! without subreapers, the job is only the command's process group. The `leader` is the command's
//! own process, and *leftovers* are processes that still run after it has ended.

use std::{
    collections::BTreeSet,
    io,
    os::{fd::RawFd, unix::process::CommandExt as _},
    process::{Child, Command},
    time::Duration,
};

use nix::{
    errno::Errno,
    sys::{
        prctl,
        signal::{Signal, kill, killpg},
    },
    unistd::{Pid, getpgid},
};

use super::descendants;
use crate::platform::group;

/// Returns a warning if this system has no child subreapers, as under older versions of qemu-user.
pub(crate) fn limitation() -> Option<&'static str> {
    (prctl::get_child_subreaper() == Err(Errno::EINVAL)).then_some(
        "this system has no child subreapers, so a process that leaves the command's process group \
         is neither waited for nor stopped",
    )
}

/// The watchdog's handle to the job's processes.
pub(crate) struct Job {
    /// Set if this system has no child subreapers.
    fallback: Option<group::Job>,
}

impl Job {
    /// Prepares this process, which must have only one thread, to start and follow a job. `held` are
    /// the descriptors that it keeps open until the job is gone.
    pub(crate) fn new(held: &[RawFd]) -> io::Result<Self> {
        prctl::set_name(c"tenure-watchdog")?;
        if limitation().is_some() {
            return Ok(Self { fallback: Some(group::Job::new(held)?) });
        }
        prctl::set_child_subreaper(true)?;
        Ok(Self { fallback: None })
    }

    /// Makes `command` die with the watchdog: the last resort if `tenure run` is killed too.
    pub(crate) fn enrol(&self, command: &mut Command) {
        if let Some(group) = &self.fallback {
            return group.enrol(command);
        }
        // SAFETY: the closure makes one system call, and neither allocates nor locks.
        unsafe { command.pre_exec(|| Ok(prctl::set_pdeathsig(Signal::SIGKILL)?)) };
    }

    /// Signals the command's process group, and with `leftovers` also the orphans in other groups.
    pub(crate) fn signal(&self, leader: Pid, signal: Signal, leftovers: bool) {
        if let Some(group) = &self.fallback {
            return group.signal(leader, signal, leftovers);
        }
        // EPERM: the processes belong to another user.
        let _not_permitted = killpg(leader, signal);
        if leftovers {
            let left = descendants::children().unwrap_or_default();
            for child in left.into_iter().filter(|&child| getpgid(Some(child)) != Ok(leader)) {
                let _not_permitted = kill(child, signal);
            }
        }
    }

    /// Returns whether the command has `ended` and left something running. The command is not reaped,
    /// so its process group's ID cannot be reused.
    pub(crate) fn has_leftovers(&self, command: &mut Child, ended: bool) -> io::Result<bool> {
        if let Some(group) = &self.fallback {
            return group.has_leftovers(command, ended);
        }
        Ok(descendants::reap_except(Pid::from_raw(command.id().cast_signed()))? && ended)
    }

    /// Returns how soon [`has_leftovers`](Self::has_leftovers) must be asked again without a signal.
    pub(crate) fn poll_interval(&self) -> Option<Duration> {
        self.fallback.as_ref()?.poll_interval()
    }

    /// Kills what is left of the job once the command has been reaped, and waits until it is gone.
    pub(crate) fn kill_leftovers(&self, leader: Pid) -> io::Result<()> {
        if let Some(group) = &self.fallback {
            return group.kill_leftovers(leader);
        }
        descendants::kill_all(&BTreeSet::new())
    }

    /// Returns a descriptor that a forked child must close.
    pub(crate) fn private_descriptor(&self) -> Option<RawFd> {
        self.fallback.as_ref()?.private_descriptor()
    }

    /// Stops following the job.
    pub(crate) fn dismiss(self) {
        if let Some(group) = self.fallback {
            group.dismiss();
        }
    }
}

/// The processes that `tenure run` inherits if its watchdog dies.
#[derive(Debug)]
pub(crate) struct Orphans {
    /// The children that this process had before it became `tenure`.
    spared: BTreeSet<Pid>,
}

impl Orphans {
    /// Must be called before the watchdog is started.
    pub(crate) fn adopt() -> io::Result<Self> {
        let spared = descendants::children()?;
        if limitation().is_none() {
            prctl::set_child_subreaper(true)?;
        }
        Ok(Self { spared })
    }

    /// Kills the job of a dead watchdog, and waits until it is gone.
    pub(crate) fn kill(self, leader: Option<Pid>) -> io::Result<()> {
        if limitation().is_some() {
            group::kill_orphaned(leader);
        }
        descendants::kill_all(&self.spared)
    }
}
