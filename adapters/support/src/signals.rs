//! Keeps signals away from Tenure's threads.
//!
//! The kernel delivers a signal to any thread that does not block it. A host that waits for signals
//! with `sigwait` or `signalfd` would be killed by one that went to a thread of ours. And a host that
//! is not written in Rust may not ignore `SIGPIPE`, which a write to a closed socket raises.

use std::{mem::MaybeUninit, ptr};

/// The signals that stay unblocked. They report a fault of the thread itself, and must reach their
/// handlers, such as Rust's for a stack overflow.
const FAULTS: [libc::c_int; 6] =
    [libc::SIGBUS, libc::SIGFPE, libc::SIGILL, libc::SIGSEGV, libc::SIGSYS, libc::SIGTRAP];

/// Blocks the calling thread's asynchronous signals until it is dropped. A thread that is started
/// meanwhile inherits the mask, and passes it on to its own threads.
#[derive(Debug)]
pub struct BlockedSignals {
    previous: MaybeUninit<libc::sigset_t>,
}

impl BlockedSignals {
    /// Blocks the signals.
    #[must_use]
    pub fn block() -> Self {
        let (mut blocked, mut previous) = (MaybeUninit::zeroed(), MaybeUninit::zeroed());
        // SAFETY: both sets are valid for writing. These calls fail only for invalid arguments.
        unsafe {
            libc::sigfillset(blocked.as_mut_ptr());
            for signal in FAULTS {
                libc::sigdelset(blocked.as_mut_ptr(), signal);
            }
            libc::pthread_sigmask(libc::SIG_BLOCK, blocked.as_ptr(), previous.as_mut_ptr());
        }
        Self { previous }
    }
}

impl Drop for BlockedSignals {
    fn drop(&mut self) {
        // SAFETY: `block` has written the set.
        unsafe {
            libc::pthread_sigmask(libc::SIG_SETMASK, self.previous.as_ptr(), ptr::null_mut())
        };
    }
}
