//! Lets the watchdog sleep until something happens, with only POSIX calls.

use std::{
    os::fd::BorrowedFd,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use nix::{
    errno::Errno,
    libc::c_int,
    poll::{PollFd, PollFlags, PollTimeout, poll},
    sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction},
};
use tenure::{Clock as _, Instant, SystemClock};

/// The longest single wait. It is short because the timeout of `poll` does not count the time in
/// which the machine is suspended.
const LONGEST_WAIT: Duration = Duration::from_millis(100);

static CHILD_CHANGED: AtomicBool = AtomicBool::new(false);

/// The event that wakes the watchdog besides its parent: SIGCHLD.
pub(crate) struct Wakeup(());

impl Wakeup {
    /// Installs a handler for SIGCHLD, which must be blocked.
    pub(crate) fn new() -> nix::Result<Self> {
        extern "C" fn note(_: c_int) {
            CHILD_CHANGED.store(true, Ordering::Relaxed);
        }
        let action = SigAction::new(SigHandler::Handler(note), SaFlags::empty(), SigSet::empty());
        // SAFETY: the handler only sets an atomic flag.
        unsafe { sigaction(Signal::SIGCHLD, &action) }?;
        Ok(Self(()))
    }

    /// Blocks at most until `until`, until a child changes state, or until `parent` is readable.
    pub(crate) fn wait(&self, until: Instant, parent: BorrowedFd<'_>) -> nix::Result<()> {
        let left = until.saturating_since(SystemClock::default().now()).min(LONGEST_WAIT);
        let millis = u8::try_from(left.as_micros().div_ceil(1_000)).unwrap_or(u8::MAX);
        let children = SigSet::from(Signal::SIGCHLD);
        children.thread_unblock()?;
        // A signal between this check and `poll` is noticed only at the timeout.
        let millis = if CHILD_CHANGED.load(Ordering::Relaxed) { 0 } else { millis };
        let polled = poll(&mut [PollFd::new(parent, PollFlags::POLLIN)], PollTimeout::from(millis));
        children.thread_block()?;
        CHILD_CHANGED.store(false, Ordering::Relaxed);
        match polled {
            Ok(_) | Err(Errno::EINTR) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
