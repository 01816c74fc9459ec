//! Notices termination signals that reach a scheduled job without passing through `tenure run`.
//!
//! A job may handle such a signal and exit 0, and must not be recorded as done. The watchdog blocks
//! every signal, so one that it gets together with the job is still pending when the job has ended.

use std::{env, iter};

use nix::{
    libc,
    sys::{
        signal::{SigSet, Signal},
        signalfd::{SfdFlags, SignalFd},
    },
    unistd::{Pid, setpgid},
};

use crate::{
    run::signals::{TERMINATING, not_ignored},
    variables,
};

pub(super) struct Witness {
    /// Whether the watchdog is in the job's process group.
    joined: bool,
}

impl Witness {
    /// A service manager signals every process, but a terminal only one process group. So at a
    /// terminal, the watchdog joins that of a scheduled job.
    pub(super) fn of(group: Pid, at_terminal: bool) -> Self {
        let joins = at_terminal && env::var_os(variables::PERIOD_END).is_some();
        Self { joined: joins && setpgid(Pid::from_raw(0), group).is_ok() }
    }

    /// Leaves the job's process group, which is about to be killed.
    pub(super) fn leave(&self) {
        if self.joined {
            let _cannot_fail = setpgid(Pid::from_raw(0), Pid::from_raw(0));
        }
    }

    /// Returns whether a termination signal has come.
    pub(super) fn saw_termination(&self) -> bool {
        let heeded = not_ignored(TERMINATING);
        let mask: SigSet = heeded.filter_map(|signal| Signal::try_from(signal).ok()).collect();
        SignalFd::with_flags(&mask, SfdFlags::SFD_NONBLOCK).is_ok_and(|pending| {
            // A job may send TERM to its own group, as `trap 'kill 0' EXIT` does.
            iter::from_fn(|| pending.read_signal().ok().flatten())
                .any(|signal| !self.joined || signal.ssi_signo != libc::SIGTERM.cast_unsigned())
        })
    }
}
