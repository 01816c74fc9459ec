//! The duties of a container's first process.
//!
//! Every orphan in a PID namespace becomes a child of process 1, and stays a zombie until that
//! process waits for it. So process 1 forks: the child does the work, and process 1 only reaps and
//! forwards signals. The supervision code can then assume that it knows all of its children.

use nix::{
    errno::Errno,
    libc,
    sys::{
        signal::{SigSet, SigmaskHow, Signal, kill},
        signalfd::{SfdFlags, SignalFd},
    },
    unistd::{ForkResult, Pid, fork, getpid},
};

use crate::exit;

/// If this is process 1, forks, and returns the child's exit code once it has ended. Returns `None`
/// in the process that is to do the work.
///
/// # Safety
///
/// The process must have only one thread.
pub(crate) unsafe fn serve_as_init() -> nix::Result<Option<u8>> {
    if getpid().as_raw() != 1 {
        return Ok(None);
    }
    let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_BLOCK)?;
    // SAFETY: there is no other thread, so the child may do anything.
    match unsafe { fork() }? {
        ForkResult::Child => mask.thread_set_mask().map(|()| None),
        ForkResult::Parent { child } => supervise(child).map(Some),
    }
}

/// Reaps orphans and forwards signals until `child` has ended. Returns its exit code.
fn supervise(child: Pid) -> nix::Result<u8> {
    let signals = SignalFd::with_flags(&SigSet::all(), SfdFlags::SFD_CLOEXEC)?;
    loop {
        if let Some(code) = reap(child) {
            return Ok(code);
        }
        let info = match signals.read_signal() {
            Ok(Some(info)) => info,
            Ok(None) | Err(Errno::EINTR) => continue,
            Err(error) => return Err(error),
        };
        let Ok(signal) = Signal::try_from(info.ssi_signo.cast_signed()) else { continue };
        // A terminal signals the whole process group, except that a hangup goes only to the leader.
        let child_has_it = info.ssi_code == libc::SI_KERNEL && signal != Signal::SIGHUP;
        if signal != Signal::SIGCHLD && !child_has_it {
            let _already_gone = kill(child, signal);
        }
    }
}

/// Waits for every process that has ended. Returns the exit code of `child` if it is among them.
fn reap(child: Pid) -> Option<u8> {
    loop {
        let mut status = 0;
        // SAFETY: `status` is valid for the call. nix's wrapper loses the process ID after a
        // real-time signal.
        let ended = unsafe { libc::waitpid(-1, &raw mut status, libc::WNOHANG) };
        if ended <= 0 {
            return None;
        }
        if ended == child.as_raw() {
            return Some(if libc::WIFSIGNALED(status) {
                exit::by_signal(libc::WTERMSIG(status))
            } else {
                u8::try_from(libc::WEXITSTATUS(status)).unwrap_or(u8::MAX)
            });
        }
    }
}
