//! Notices termination signals that reach a job without passing through `tenure run`.
//!
//! A job may handle such a signal and exit. A scheduled job must then not be recorded as done, and
//! a Ctrl-C must still reach the caller of `tenure run`. There are two ways to notice the signal:
//!
//! - The watchdog blocks every signal. So a signal that is sent to it as well as to the job is
//!   still pending when the job has ended.
//! - The *witness*, a forked helper process, joins the job's process group. So it receives the
//!   signals that a terminal sends only to that group.

use std::{
    ffi::c_void,
    io::{self, PipeReader, PipeWriter, Read as _, Write as _},
    os::{
        fd::{AsRawFd as _, RawFd},
        unix::process::CommandExt as _,
    },
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI32, Ordering},
    },
};

use nix::{
    libc,
    sys::{
        signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, kill, sigaction},
        wait::{WaitPidFlag, WaitStatus, waitpid},
    },
    unistd::{ForkResult, Pid, fork, getpid, getsid, setpgid},
};

use crate::{
    exit::CTRL_C_MARK,
    run::{
        quiet_standard_streams,
        signals::{TERMINATING, is_ignored, is_pending},
    },
};

/// Returns whether a service manager, which signals every process, has told the job to end.
pub(super) fn all_were_signalled() -> bool {
    is_pending(TERMINATING)
}

/// A process in the job's process group, which is all that a terminal signals. The watchdog cannot
/// join that group itself, because a job may send it KILL or STOP.
pub(super) struct Witness {
    process: Pid,
    /// Carries the job's process group. The witness ends when this is closed.
    orders: Arc<PipeWriter>,
    /// Keeps a write to `orders` from raising SIGPIPE if the witness has been killed.
    _orders_reader: PipeReader,
    /// Carries one byte when the witness has joined the group, and one for a Ctrl-C.
    reports: Arc<PipeReader>,
}

/// What a witness has noticed.
#[derive(Clone, Copy)]
pub(super) struct Noticed {
    /// A Ctrl-C, from the terminal or passed on by a nested run.
    pub(super) interrupt: bool,
    /// A Ctrl-C, or any HUP, INT or QUIT.
    pub(super) termination: bool,
}

impl Witness {
    /// Starts a witness, if resource limits allow. It closes its copies of the descriptors `held`.
    pub(super) fn start(held: &[RawFd]) -> Option<Self> {
        let (orders_reader, orders) = io::pipe().ok()?;
        let (reports, reports_writer) = io::pipe().ok()?;
        // SAFETY: the watchdog has one thread.
        let ForkResult::Parent { child } = unsafe { fork() }.ok()? else {
            drop(orders);
            for &fd in held {
                // SAFETY: this process never returns to the descriptor's owner.
                unsafe { libc::close(fd) };
            }
            quiet_standard_streams();
            watch(orders_reader, reports_writer)
        };
        let orders = Arc::new(orders);
        let reports = Arc::new(reports);
        Some(Self { process: child, orders, _orders_reader: orders_reader, reports })
    }

    /// Makes `command`, which leads a process group, wait before its exec until the witness has
    /// joined that group.
    ///
    /// So no signal is missed. The witness has also closed its copies of the watchdog's descriptors
    /// by then. If the job stopped it earlier, those copies would hide the watchdog's death.
    pub(super) fn enrol(&self, command: &mut Command) {
        let (orders, reports) = (Arc::clone(&self.orders), Arc::clone(&self.reports));
        let wait_for_witness = move || {
            (&*orders).write_all(&getpid().as_raw().to_ne_bytes())?;
            let _witness_is_gone = (&*reports).read_exact(&mut [0]);
            Ok(())
        };
        // SAFETY: the closure only makes system calls, and neither allocates nor locks.
        unsafe { command.pre_exec(wait_for_witness) };
    }

    /// Ends the witness, and returns what it has noticed. The `Command` that was passed to
    /// [`enrol`](Self::enrol) must have been dropped, because it keeps `orders` open.
    pub(super) fn dismiss(self) -> Noticed {
        let Self { process, orders, reports, .. } = self;
        let has_ended = waitpid(process, Some(WaitPidFlag::WNOHANG)) != Ok(WaitStatus::StillAlive);
        drop(orders);
        let code = if has_ended { None } else { wait_for_exit(process) };

        // The writer is gone, so this does not block.
        let interrupt = (&*reports).read_exact(&mut [0]).is_ok();
        Noticed { interrupt, termination: interrupt || code == Some(SIGNALLED) }
    }
}

/// Returns the exit code of a witness whose orders have ended, unless it is killed.
fn wait_for_exit(process: Pid) -> Option<i32> {
    // The job may have stopped its whole group.
    let _already_gone = kill(process, Signal::SIGCONT);
    match waitpid(process, Some(WaitPidFlag::WUNTRACED)) {
        Ok(WaitStatus::Exited(_, code)) => Some(code),
        Ok(WaitStatus::Stopped(..)) => {
            let _gone = kill(process, Signal::SIGKILL).and_then(|()| waitpid(process, None));
            None
        }
        _ => None,
    }
}

/// The witness's exit code if it has received a HUP, INT or QUIT. A TERM does not count.
const SIGNALLED: i32 = 1;

/// In the witness, the descriptor to which its signal handler reports.
static REPORTS: AtomicI32 = AtomicI32::new(-1);

/// In the witness, whether a process has sent an INT.
static GOT_INT: AtomicBool = AtomicBool::new(false);

/// Joins the job's group, and waits for the end of `orders`. It ends early only at a Ctrl-C. Exits
/// with [`SIGNALLED`] or 0.
fn watch(mut orders: PipeReader, mut reports: PipeWriter) -> ! {
    let mut group = [0; size_of::<libc::pid_t>()];
    if orders.read_exact(&mut group).is_ok() {
        let _job_is_gone = setpgid(getpid(), Pid::from_raw(libc::pid_t::from_ne_bytes(group)));
        let _watchdog_is_gone = reports.write_all(&[0]);
        if !is_ignored(libc::SIGINT) {
            REPORTS.store(reports.as_raw_fd(), Ordering::Relaxed);
            let _stays_blocked = catch_interrupts();
        }
        let _closed = orders.read_exact(&mut [0]);
    }

    // No terminal sends TERM, but a job may send it to its own group: `trap 'kill 0' EXIT`.
    let signalled = GOT_INT.load(Ordering::Relaxed)
        || is_pending(TERMINATING.into_iter().filter(|it| *it != libc::SIGTERM));
    // SAFETY: it runs no code of this process.
    unsafe { libc::_exit(if signalled { SIGNALLED } else { 0 }) }
}

/// Reports a Ctrl-C at once, because the job's group may be killed later.
fn catch_interrupts() -> nix::Result<()> {
    extern "C" fn report(signal: libc::c_int, info: *mut libc::siginfo_t, _: *mut c_void) {
        // SAFETY: the system passes a valid `info`.
        let sender = Pid::from_raw(unsafe { (*info).si_pid() });
        if signal == libc::SIGINT && !is_terminal(sender) {
            GOT_INT.store(true, Ordering::Relaxed);
            return;
        }
        // SAFETY: the byte outlives the write, and both calls are async-signal-safe.
        unsafe {
            libc::write(REPORTS.load(Ordering::Relaxed), [0_u8].as_ptr().cast(), 1);
            libc::_exit(SIGNALLED);
        }
    }

    let action = SigAction::new(SigHandler::SigAction(report), SaFlags::SA_SIGINFO, SigSet::all());
    for signal in [CTRL_C_MARK, Signal::SIGINT] {
        // SAFETY: the handler is async-signal-safe.
        unsafe { sigaction(signal, &action) }?;
        SigSet::from(signal).thread_unblock()?;
    }
    Ok(())
}

/// Returns whether the sender of a signal is the terminal, and not a process on it. `timeout`, for
/// example, signals its own process group, which must not interrupt the calling script.
fn is_terminal(sender: Pid) -> bool {
    // Linux names no sender. Another system may name the terminal emulator.
    sender.as_raw() == 0 || getsid(Some(sender)).is_ok_and(|session| Ok(session) != getsid(None))
}
