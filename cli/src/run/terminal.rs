//! Job control: moving the terminal's foreground between `tenure run` and its command.

use std::{
    fs::{File, OpenOptions},
    io::{IsTerminal, stderr, stdin, stdout},
    os::fd::AsFd,
};

use nix::{
    errno::Errno,
    sys::{
        signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, kill, killpg, sigaction},
        stat::{SFlag, fstat},
    },
    unistd::{Pid, tcgetpgrp, tcsetpgrp},
};

/// Suspends `target`, which includes this process, as Ctrl-Z does. This has no effect if no shell
/// could continue the process.
pub(super) fn suspend(target: Pid) {
    let by_default = SigAction::new(SigHandler::SigDfl, SaFlags::empty(), SigSet::empty());
    // SAFETY: the default action runs no code of ours.
    let previous = unsafe { sigaction(Signal::SIGTSTP, &by_default) };
    let _best_effort = kill(target, Signal::SIGTSTP);
    if let Ok(previous) = previous {
        // SAFETY: this restores the action that was installed before.
        let _best_effort = unsafe { sigaction(Signal::SIGTSTP, &previous) };
    }
}

/// The controlling terminal of `tenure`, which is passed to the command.
///
/// The caller must block SIGTTOU, or changing the foreground from a background process group
/// would stop it.
#[derive(Debug)]
pub(super) struct Terminal {
    device: File,
    /// The process group of `tenure run`, which its shell treats as the job.
    run_group: Pid,
    /// Whether other processes in that group may need the terminal too. The command then gets it
    /// only when it tries to use it.
    pipeline: bool,
}

impl Terminal {
    /// Opens the terminal. Returns `None` if there is none, or if `tenure run` is redirected away
    /// from it.
    pub(super) fn of(run_group: Pid) -> Option<Self> {
        let piped = fstat(stdout().as_fd()).is_ok_and(|stat| {
            SFlag::from_bits_truncate(stat.st_mode & SFlag::S_IFMT.bits()) == SFlag::S_IFIFO
        });
        let pipeline = piped || !stdin().is_terminal();
        // An open terminal would keep an ssh session from logging out.
        if pipeline && !stderr().is_terminal() {
            return None;
        }
        let device = OpenOptions::new().read(true).write(true).open("/dev/tty").ok()?;
        Some(Self { device, run_group, pipeline })
    }

    /// Puts `group` into the foreground, if `tenure run` is there and is not part of a pipeline.
    pub(super) fn give_to(&self, group: Pid) -> nix::Result<()> {
        if self.pipeline { Ok(()) } else { self.move_foreground(self.run_group, group) }
    }

    /// Puts `group`, which was stopped for using the terminal, into the foreground, if `tenure run`
    /// is there. Returns whether `group` is in the foreground now.
    pub(super) fn lend_to(&self, group: Pid) -> bool {
        self.move_foreground(self.run_group, group).is_ok() && self.is_foreground(group)
    }

    /// Puts `tenure run` back into the foreground, if `group` is there.
    pub(super) fn take_back_from(&self, group: Pid) -> nix::Result<()> {
        self.move_foreground(group, self.run_group)
    }

    /// Returns whether `group` is in the foreground.
    pub(super) fn is_foreground(&self, group: Pid) -> bool {
        tcgetpgrp(&self.device) == Ok(group)
    }

    /// Puts `tenure run` back into the foreground, if the foreground group no longer exists.
    pub(super) fn reclaim(&self) -> nix::Result<()> {
        let group = tcgetpgrp(&self.device)?;
        if killpg(group, None) == Err(Errno::ESRCH) {
            SigSet::from(Signal::SIGTTOU).thread_block()?;
            tcsetpgrp(&self.device, self.run_group)?;
        }
        Ok(())
    }

    fn move_foreground(&self, from: Pid, to: Pid) -> nix::Result<()> {
        if tcgetpgrp(&self.device)? == from { tcsetpgrp(&self.device, to) } else { Ok(()) }
    }
}
