//! Reads the state of the command's own process, which is the leader of its process group. It calls
//! `waitid` through libc, because nix has no wrapper for it on macOS.

use std::mem::MaybeUninit;

use nix::{errno::Errno, libc, sys::signal::Signal, unistd::Pid};

/// How the command has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    /// By SIGINT.
    Interrupted,
    Other,
}

/// Returns how the child `leader` has ended, if it has. It is not reaped.
pub(super) fn end(leader: Pid) -> nix::Result<Option<End>> {
    Ok(match change(leader, libc::WEXITED | libc::WNOWAIT)? {
        (libc::CLD_KILLED, libc::SIGINT) => Some(End::Interrupted),
        (libc::CLD_EXITED | libc::CLD_KILLED | libc::CLD_DUMPED, _) => Some(End::Other),
        // macOS may report a stopped child too.
        _ => None,
    })
}

/// Returns the signal that has stopped the child `leader` since the last call.
pub(super) fn stop_signal(leader: Pid) -> Option<Signal> {
    match change(leader, libc::WSTOPPED) {
        Ok((libc::CLD_STOPPED, signal)) => Signal::try_from(signal).ok(),
        _ => None,
    }
}

/// Returns `si_code` and `si_status`, which are zero if nothing has changed.
fn change(child: Pid, flags: i32) -> nix::Result<(i32, i32)> {
    let id = child.as_raw().cast_unsigned();
    let flags = flags | libc::WNOHANG;
    let mut info = MaybeUninit::<libc::siginfo_t>::zeroed();
    // SAFETY: the pointer is valid for one write, zeros are a valid value, and `waitid` fills in the
    // fields of SIGCHLD.
    unsafe {
        Errno::result(libc::waitid(libc::P_PID, id, info.as_mut_ptr(), flags))?;
        let info = info.assume_init();
        Ok((info.si_code, info.si_status()))
    }
}
