//! Catches the signals that `tenure run` forwards to its command.

use std::{
    future::poll_fn,
    io,
    mem::MaybeUninit,
    ptr,
    task::{Context, Poll},
};

use nix::libc;
use tokio::signal::unix::{Signal, SignalKind, signal};

const FORWARDED: [i32; 9] = [
    libc::SIGHUP,
    libc::SIGINT,
    libc::SIGQUIT,
    libc::SIGTERM,
    libc::SIGUSR1,
    libc::SIGUSR2,
    libc::SIGWINCH,
    libc::SIGTSTP,
    libc::SIGCONT,
];

/// The signals that ask a process to end.
pub(super) const TERMINATING: [i32; 4] = [libc::SIGHUP, libc::SIGINT, libc::SIGQUIT, libc::SIGTERM];

/// The signals that are meant for the command.
#[derive(Debug)]
pub(super) struct Signals {
    streams: Vec<(i32, Signal)>,
    /// The last INT or TERM that was received.
    stop_signal: Option<i32>,
}

impl Signals {
    /// Starts catching the signals. A signal that was already ignored when `tenure` started, as
    /// under `nohup`, stays ignored, and the command inherits that.
    pub(super) fn catch() -> io::Result<Self> {
        let streams = FORWARDED
            .into_iter()
            .filter(|&number| !is_ignored(number))
            .map(|number| Ok((number, signal(SignalKind::from_raw(number))?)))
            .collect::<io::Result<_>>()?;
        Ok(Self { streams, stop_signal: None })
    }

    /// Waits for the next signal, and returns its number. Cancel-safe.
    pub(super) async fn next(&mut self) -> i32 {
        let signal = poll_fn(|context| self.poll_next(context)).await;
        if matches!(signal, libc::SIGINT | libc::SIGTERM) {
            self.stop_signal = Some(signal);
        }
        signal
    }

    /// Returns INT or TERM, if one was received. It is meant for the command, but also means that
    /// no further command should start. Other signals that can end a command often have another
    /// purpose: HUP, for example, reloads settings.
    pub(super) const fn stop_signal(&self) -> Option<i32> {
        self.stop_signal
    }

    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<i32> {
        for (number, stream) in &mut self.streams {
            if let Poll::Ready(Some(())) = stream.poll_recv(context) {
                return Poll::Ready(*number);
            }
        }
        Poll::Pending
    }
}

/// Returns whether one of `signals`, which this process blocks, is pending and not ignored.
pub(super) fn is_pending(signals: impl IntoIterator<Item = i32>) -> bool {
    let mut pending = MaybeUninit::zeroed();
    // SAFETY: the pointer is valid for one write of a signal set.
    unsafe { libc::sigpending(pending.as_mut_ptr()) };
    // SAFETY: the set is initialised, with zeros if the call failed.
    let is_member = |number| unsafe { libc::sigismember(pending.as_ptr(), number) } == 1;
    signals.into_iter().any(|number| is_member(number) && !is_ignored(number))
}

pub(super) fn is_ignored(number: i32) -> bool {
    let mut action = MaybeUninit::<libc::sigaction>::zeroed();
    // SAFETY: without a new action the call only writes the current one, and zeros are valid too.
    unsafe {
        libc::sigaction(number, ptr::null(), action.as_mut_ptr());
        action.assume_init().sa_sigaction == libc::SIG_IGN
    }
}
