//! The watchdog: the process that starts the command, and stops it by its deadline.
//!
//! It is small and single-threaded, so that it keeps working whatever happens to `tenure run`,
//! which sends it the deadlines and may itself be killed, be stopped or hang. It runs in its own
//! process group, with every signal blocked. It keeps the file store's lock open until it exits. It
//! exits only after the command has ended. Without `--close`, it also waits for the leftovers.
//!
//! If it is stopped at the same moment as `tenure run`, nothing stops the command in time; when it
//! continues, it kills the job. If both are killed, [`Job::enrol`] describes what dies with them.
//!
//! Terms:
//!
//! - The *job* is the command and the processes that it starts.
//! - The *leader* is the command's own process, which leads the job's process group.
//! - *Leftovers* are the job's processes that still run after the command has ended.
//! - The *parent* is `tenure run`. It sends an [`Order`], and receives a [`Note`] about each event.
//! - The [`Witness`] is a helper process in the job's group that records which signals arrive.

mod leader;
mod parent;
mod witness;

use std::{
    os::{
        fd::{AsFd, FromRawFd, OwnedFd, RawFd},
        unix::{net::UnixStream, process::ExitStatusExt},
    },
    process::{Child, Command, ExitStatus},
    sync::Arc,
    time::Duration,
};

use nix::{
    fcntl::{FcntlArg, FdFlag, fcntl},
    libc,
    sys::signal::{SigSet, Signal},
    unistd::{Pid, getpgrp, setpgid},
};
use tenure::{Clock, Instant, SystemClock};

use super::{
    command, quiet_standard_streams,
    signals::TERMINATING,
    terminal::Terminal,
    wire::{Limits, Note, Order},
};
use crate::{
    args,
    exit::{self, Failure},
    platform::{Job, Wakeup},
};
use leader::End;
use parent::{Gone, Parent};
use witness::Witness;

/// Runs the watchdog until the command and all its descendants are gone. Returns the command's
/// exit code.
pub(crate) fn main(args: args::Watchdog) -> Result<u8, Failure> {
    // SAFETY: `tenure run` made these descriptors for this process, which has opened nothing yet.
    let adopt = |fd| unsafe { adopt(fd) };
    let control = UnixStream::from(adopt(args.control)?);
    let _held_until_exit = args.lock.iter().copied().map(adopt).collect::<Result<Vec<_>, _>>()?;
    let mut private_fds = [&args.lock[..], &[args.control]].concat();

    // Block all signals, and leave the parent's process group. The command gets the old mask.
    let mask = SigSet::thread_get_mask().map_err(Failure::system)?;
    SigSet::all().thread_block().map_err(Failure::system)?;
    let terminal = Terminal::of(getpgrp()).map(Arc::new);
    setpgid(Pid::from_raw(0), Pid::from_raw(0)).map_err(Failure::system)?;
    let job = Job::new(&private_fds).map_err(Failure::system)?;
    private_fds.extend(job.private_descriptor());
    // Only a job on a terminal needs a witness.
    let witness = terminal.as_ref().and_then(|_| Witness::start(&private_fds));

    let mut parent = Parent::new(control);
    // The command starts after the limits are known, and not at all if `tenure run` is gone.
    let limits = parent.first_limits()?;
    let wakeup = Wakeup::new().map_err(Failure::system)?;

    // Start the command. Before its exec, it is tied to the watchdog and joined by the witness.
    let enrol = |command: &mut Command| {
        job.enrol(command);
        if let Some(witness) = &witness {
            witness.enrol(command);
        }
    };
    let child = match command::spawn(&args.command, enrol, terminal.clone(), mask) {
        Ok(child) => child,
        Err(failure) => {
            // The command did not start, so end the helper processes and tell the parent.
            if let Some(witness) = witness {
                witness.dismiss();
            }
            job.dismiss();
            parent.send_leader(None);
            parent.send(Note::Done);
            return Err(failure);
        }
    };

    let leader = Pid::from_raw(child.id().cast_signed());
    parent.send_leader(Some(leader));
    quiet_standard_streams();

    // Supervise the job until it is gone.
    let mut watched = Watched {
        job,
        child,
        leader,
        terminal,
        limits,
        stop_leftovers: args.stop_leftovers.map(Duration::from_micros),
        close: args.close,
        state: State::Running,
        ended: false,
        interrupted: false,
        got_ctrl_c: false,
        signalled: false,
        witness,
    };
    let code = watched.supervise(&mut parent, &wakeup);
    if code.is_err() {
        let _last_resort = watched.kill();
    }
    watched.job.dismiss();
    code.map_err(Failure::system)
}

/// Takes ownership of an inherited descriptor, and marks it close-on-exec.
///
/// # Safety
///
/// Nothing else in this process may own `fd`.
unsafe fn adopt(fd: RawFd) -> Result<OwnedFd, Failure> {
    let usage = || Failure::usage("the watchdog is started by `tenure run`, not by hand");
    if fd <= libc::STDERR_FILENO {
        return Err(usage());
    }
    // SAFETY: the caller guarantees sole ownership. The next call checks that it is open.
    let owned = unsafe { OwnedFd::from_raw_fd(fd) };
    // The command must not inherit it.
    match fcntl(&owned, FcntlArg::F_SETFD(FdFlag::FD_CLOEXEC)) {
        Ok(_) => Ok(owned),
        Err(_) => {
            std::mem::forget(owned);
            Err(usage())
        }
    }
}

/// The running command, and the watchdog's state for it.
struct Watched {
    job: Job,
    child: Child,
    /// The ID of the command's process, which is also that of its process group.
    leader: Pid,
    terminal: Option<Arc<Terminal>>,
    limits: Limits,
    /// The grace period for processes that the command leaves behind, or `None` to let them run.
    stop_leftovers: Option<Duration>,
    /// Whether to ignore such leftover processes, unless they are already being stopped.
    close: bool,
    state: State,
    /// The command itself has ended, and may have been reaped.
    ended: bool,
    /// The command ended by an INT from its terminal.
    interrupted: bool,
    /// The command got an INT from its terminal, whatever it did then.
    got_ctrl_c: bool,
    /// A termination signal has reached the command.
    signalled: bool,
    /// Ends with the command, and does not count as one of its leftovers.
    witness: Option<Witness>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Running,
    /// The command itself has ended.
    Ended,
    /// The job has been sent TERM.
    Stopping,
}

impl Watched {
    /// Enforces the limits and applies the parent's orders until the job is gone. Returns the
    /// command's exit code.
    fn supervise(&mut self, parent: &mut Parent, wakeup: &Wakeup) -> std::io::Result<u8> {
        loop {
            // Send TERM when the grace period begins, and leave the loop to kill at `kill_at`,
            // which is before the lease's deadline.
            let now = SystemClock::default().now();
            if now >= self.limits.term_at.min(self.limits.kill_at) && self.state != State::Stopping
            {
                parent.send(Note::Stopping);
                self.terminate();
            }
            if now >= self.limits.kill_at {
                break;
            }

            // Sleep until the next limit, an order, or a change in a child process.
            let next_limit = match self.state {
                State::Stopping => self.limits.kill_at,
                State::Running | State::Ended => self.limits.term_at.min(self.limits.kill_at),
            };
            let next_poll = self.job.poll_interval().and_then(|interval| now.checked_add(interval));
            wakeup.wait(next_limit.min(next_poll.unwrap_or(Instant::NEVER)), parent.as_fd())?;

            while let Some(order) = parent.next_order() {
                match order {
                    Ok(order) => self.apply(order),
                    Err(Gone) => return self.kill(),
                }
            }

            if self.reap(parent)? {
                self.report_interrupt(parent);
                if self.signalled || witness::all_were_signalled() {
                    parent.send(Note::Signalled);
                }
                parent.send(Note::Done);
                return self.finish();
            }
        }

        let code = self.kill()?;
        self.report_interrupt(parent);
        parent.send(Note::Done);
        Ok(code)
    }

    fn report_interrupt(&self, parent: &mut Parent) {
        if self.got_ctrl_c {
            parent.send(Note::CtrlC);
        }
        if self.interrupted {
            parent.send(Note::Interrupted);
        }
    }

    fn dismiss_witness(&mut self) {
        if let Some(witness) = self.witness.take() {
            let noticed = witness.dismiss();
            self.got_ctrl_c = noticed.interrupt;
            if noticed.termination {
                self.signalled = true;
            }
        }
    }

    fn terminate(&mut self) {
        self.state = State::Stopping;
        self.signal(Signal::SIGTERM);
        // A stopped process handles TERM only after it is continued.
        self.signal(Signal::SIGCONT);
    }

    fn apply(&mut self, order: Order) {
        match order {
            // A job that has been sent TERM never gets a later deadline.
            Order::Stop(limits) if self.state == State::Stopping => {
                self.limits.kill_at = self.limits.kill_at.min(limits.kill_at);
            }
            Order::Stop(limits) => self.limits = limits,
            Order::Signal(libc::SIGCONT) => {
                if let Some(terminal) = &self.terminal {
                    let _background = terminal.give_to(self.leader);
                }
                self.signal(Signal::SIGCONT);
            }
            Order::Signal(signal) => {
                if TERMINATING.contains(&signal) {
                    self.signalled = true;
                }
                if let Ok(signal) = Signal::try_from(signal) {
                    self.signal(signal);
                }
            }
        }
    }

    fn signal(&self, signal: Signal) {
        self.job.signal(self.leader, signal, self.state != State::Running);
    }

    /// Handles the processes that have changed state. Returns whether the command has ended and
    /// left nothing to wait for.
    fn reap(&mut self, parent: &mut Parent) -> std::io::Result<bool> {
        if !self.ended
            && let Some(end) = leader::end(self.leader)?
        {
            self.ended = true;
            self.interrupted = end == End::Interrupted && self.has_terminal();
        }
        let ended = self.ended;
        if ended {
            self.dismiss_witness();
        } else {
            self.handle_suspension(parent);
        }

        let has_leftovers = self.job.has_leftovers(&mut self.child, ended)?;
        if ended && self.close && self.state == State::Running {
            return Ok(true);
        }
        if has_leftovers && self.state == State::Running {
            self.state = State::Ended;
            self.take_terminal_back();
            parent.send(Note::Leftovers);
            if let Some(grace) = self.stop_leftovers {
                let end = SystemClock::default().now().checked_add(grace);
                self.limits.kill_at = self.limits.kill_at.min(end.unwrap_or(Instant::NEVER));
                self.terminate();
            }
        }
        Ok(ended && !has_leftovers)
    }

    /// Tells the parent if job control has stopped the command. The shell that started
    /// `tenure run` must see that process stop too, for example after Ctrl-Z.
    fn handle_suspension(&self, parent: &mut Parent) {
        let from_terminal = [Signal::SIGTSTP, Signal::SIGTTIN, Signal::SIGTTOU];
        if let Some(signal) = leader::stop_signal(self.leader)
            && from_terminal.contains(&signal)
        {
            let lend = |terminal: &Arc<Terminal>| terminal.lend_to(self.leader);
            if signal != Signal::SIGTSTP && self.terminal.as_ref().is_some_and(lend) {
                return self.signal(Signal::SIGCONT);
            }
            let note = if signal != Signal::SIGTSTP {
                Note::WantsTerminal
            } else if self.has_terminal() {
                Note::Suspended
            } else {
                Note::SuspendedItself
            };
            self.take_terminal_back();
            parent.send(note);
        }
    }

    /// Returns whether the command is in the foreground, where only it gets Ctrl-C and Ctrl-Z.
    fn has_terminal(&self) -> bool {
        self.terminal.as_ref().is_some_and(|terminal| terminal.is_foreground(self.leader))
    }

    fn kill(&mut self) -> std::io::Result<u8> {
        self.signal(Signal::SIGKILL);
        self.dismiss_witness();
        let code = self.finish();
        self.job.kill_leftovers(self.leader)?;
        code
    }

    fn finish(&mut self) -> std::io::Result<u8> {
        let status = self.child.wait()?;
        self.take_terminal_back();
        Ok(code_of(status))
    }

    fn take_terminal_back(&self) {
        if let Some(terminal) = &self.terminal {
            let _already_gone = terminal.take_back_from(self.leader);
        }
    }
}

/// Converts an exit status to an exit code, as a shell does.
fn code_of(status: ExitStatus) -> u8 {
    match (status.code(), status.signal()) {
        (Some(code), _) => u8::try_from(code).unwrap_or(u8::MAX),
        (None, signal) => exit::by_signal(signal.unwrap_or(0)),
    }
}
