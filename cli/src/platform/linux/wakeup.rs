//! Lets the watchdog sleep until something happens, with `signalfd` and `timerfd`.

use std::{
    os::fd::{AsFd, BorrowedFd},
    time::Duration,
};

use nix::{
    errno::Errno,
    poll::{PollFd, PollFlags, PollTimeout, poll},
    sys::{
        signal::{SigSet, Signal},
        signalfd::{SfdFlags, SignalFd},
        time::TimeSpec,
        timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags},
    },
};
use tenure::Instant;

/// The events that wake the watchdog besides its parent: SIGCHLD and a timer.
pub(crate) struct Wakeup {
    children: SignalFd,
    timer: TimerFd,
}

impl Wakeup {
    pub(crate) fn new() -> nix::Result<Self> {
        let flags = SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK;
        let children = SignalFd::with_flags(&SigSet::from(Signal::SIGCHLD), flags)?;
        let flags = TimerFlags::TFD_CLOEXEC | TimerFlags::TFD_NONBLOCK;
        let timer = TimerFd::new(ClockId::CLOCK_BOOTTIME, flags)?;
        Ok(Self { children, timer })
    }

    /// Blocks until `until`, until a child changes state, or until `parent` is readable.
    pub(crate) fn wait(&self, until: Instant, parent: BorrowedFd<'_>) -> nix::Result<()> {
        // Setting or clearing the timer also discards an earlier expiry.
        if until == Instant::NEVER {
            self.timer.unset()?;
        } else {
            // Zero would disarm the timer.
            let at = Duration::from_micros(until.as_micros().max(1));
            let at = Expiration::OneShot(TimeSpec::from_duration(at));
            self.timer.set(at, TimerSetTimeFlags::TFD_TIMER_ABSTIME)?;
        }
        let mut fds = [self.children.as_fd(), self.timer.as_fd(), parent]
            .map(|fd| PollFd::new(fd, PollFlags::POLLIN));
        match poll(&mut fds, PollTimeout::NONE) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(error),
        }
        while self.children.read_signal()?.is_some() {}
        Ok(())
    }
}
