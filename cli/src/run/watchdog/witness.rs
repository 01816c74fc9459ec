//! Notices termination signals that reach a scheduled job without passing through `tenure run`.
//!
//! A job may handle such a signal and exit 0, and must not be recorded as done. The watchdog blocks
//! every signal, so one that it gets together with the job is still pending when the job has ended.

use std::env;

use nix::{
    libc,
    sys::{
        prctl,
        signal::{Signal, kill},
        wait::{WaitPidFlag, WaitStatus, waitpid},
    },
    unistd::{ForkResult, Pid, fork, getpid, getppid, pause, setpgid},
};

use crate::{
    run::signals::{TERMINATING, is_pending},
    variables,
};

/// Returns whether a service manager, which signals every process, has told the job to end.
pub(super) fn all_were_signalled() -> bool {
    is_pending("self", TERMINATING)
}

/// A process in the job's process group, which is all that a terminal signals. The watchdog cannot
/// join that group itself, because a job may send it KILL or STOP.
pub(super) struct Witness(Pid);

impl Witness {
    /// Starts one if the job is scheduled and the process limit allows it.
    pub(super) fn start(group: Pid) -> Option<Self> {
        env::var_os(variables::PERIOD_END)?;
        let watchdog = getpid();
        // SAFETY: the watchdog has one thread.
        let ForkResult::Parent { child } = unsafe { fork() }.ok()? else { idle(watchdog) };
        let _job_has_left_its_group = setpgid(child, group);
        Some(Self(child))
    }

    /// Ends the process, and returns whether the terminal has told the job to end.
    pub(super) fn dismiss(self) -> bool {
        if waitpid(self.0, Some(WaitPidFlag::WNOHANG)) != Ok(WaitStatus::StillAlive) {
            return false;
        }
        // No terminal sends TERM, but a job may send it to its own group: `trap 'kill 0' EXIT`.
        let signalled =
            is_pending(self.0, TERMINATING.into_iter().filter(|it| *it != libc::SIGTERM));
        let _gone = kill(self.0, Signal::SIGKILL).and_then(|()| waitpid(self.0, None));
        signalled
    }
}

/// Waits, with every signal blocked, to be killed. It has the lock's descriptors, so it must not
/// outlive the watchdog.
fn idle(watchdog: Pid) -> ! {
    if prctl::set_pdeathsig(Signal::SIGKILL).is_ok() {
        while getppid() == watchdog {
            pause();
        }
    }
    // SAFETY: it runs no code of this process.
    unsafe { libc::_exit(0) }
}
