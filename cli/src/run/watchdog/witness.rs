//! Notices termination signals that reach a scheduled job without passing through `tenure run`.
//!
//! A job may handle such a signal and exit 0, and must not be recorded as done. The watchdog blocks
//! every signal, so one that it gets together with the job is still pending when the job has ended.

use std::{
    env,
    io::{self, PipeReader, PipeWriter, Read as _},
    os::fd::RawFd,
};

use nix::{
    libc,
    sys::{
        signal::{Signal, kill},
        wait::{WaitPidFlag, WaitStatus, waitpid},
    },
    unistd::{ForkResult, Pid, fork, setpgid},
};

use crate::{
    run::{
        quiet_standard_streams,
        signals::{TERMINATING, is_pending},
    },
    variables,
};

/// Returns whether a service manager, which signals every process, has told the job to end.
pub(super) fn all_were_signalled() -> bool {
    is_pending(TERMINATING)
}

/// A process in the job's process group, which is all that a terminal signals. The watchdog cannot
/// join that group itself, because a job may send it KILL or STOP.
pub(super) struct Witness {
    process: Pid,
    /// The process ends when this is closed.
    pipe: PipeWriter,
}

impl Witness {
    /// Starts one if the job is scheduled and the resource limits allow it, and waits until it has
    /// closed its copies of the descriptors `held`. If the job stopped it before that, those copies
    /// would hide the watchdog's death.
    pub(super) fn start(held: &[RawFd]) -> Option<Self> {
        env::var_os(variables::PERIOD_END)?;
        let (input, pipe) = io::pipe().ok()?;
        let (mut ready, starting) = io::pipe().ok()?;
        // SAFETY: the watchdog has one thread.
        let ForkResult::Parent { child } = unsafe { fork() }.ok()? else {
            drop(pipe);
            for &fd in held {
                // SAFETY: this process never returns to the descriptor's owner.
                unsafe { libc::close(fd) };
            }
            quiet_standard_streams();
            drop(starting);
            report_at_end(input)
        };
        drop(starting);
        let _closed = ready.read_exact(&mut [0]);
        Some(Self { process: child, pipe })
    }

    /// Moves it into the job's process group.
    pub(super) fn join(&self, group: Pid) {
        let _job_has_left_its_group = setpgid(self.process, group);
    }

    /// Ends the process, and returns whether the terminal has told the job to end.
    pub(super) fn dismiss(self) -> bool {
        let Self { process, pipe } = self;
        if waitpid(process, Some(WaitPidFlag::WNOHANG)) != Ok(WaitStatus::StillAlive) {
            return false;
        }
        drop(pipe);
        // The job may have stopped its whole group.
        let _already_gone = kill(process, Signal::SIGCONT);
        match waitpid(process, Some(WaitPidFlag::WUNTRACED)) {
            Ok(WaitStatus::Exited(_, code)) => code == SIGNALLED,
            Ok(WaitStatus::Stopped(..)) => {
                let _gone = kill(process, Signal::SIGKILL).and_then(|()| waitpid(process, None));
                false
            }
            _ => false,
        }
    }
}

const SIGNALLED: i32 = 1;

/// Waits, with every signal blocked, for the end of `input`. Exits with [`SIGNALLED`] or 0.
fn report_at_end(mut input: PipeReader) -> ! {
    let _closed = input.read_exact(&mut [0]);
    // No terminal sends TERM, but a job may send it to its own group: `trap 'kill 0' EXIT`.
    let signalled = is_pending(TERMINATING.into_iter().filter(|it| *it != libc::SIGTERM));
    // SAFETY: it runs no code of this process.
    unsafe { libc::_exit(if signalled { SIGNALLED } else { 0 }) }
}
