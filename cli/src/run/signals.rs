use std::{
    fmt::Display,
    fs,
    future::poll_fn,
    io,
    task::{Context, Poll},
};

use nix::libc;
use tokio::signal::unix::{Signal, SignalKind, signal};

const PASSED_ON: [i32; 9] = [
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
    farewell: Option<i32>,
}

impl Signals {
    /// Catches them from now on, but for those that `tenure` was told to ignore (`nohup`): the
    /// command inherits that.
    pub(super) fn catch() -> io::Result<Self> {
        let ignored = mask("self", "SigIgn:");
        let streams = PASSED_ON
            .into_iter()
            .filter(|number| ignored & (1 << (number - 1)) == 0)
            .map(|number| Ok((number, signal(SignalKind::from_raw(number))?)))
            .collect::<io::Result<_>>()?;
        Ok(Self { streams, farewell: None })
    }

    /// The next signal's number. Cancel-safe.
    pub(super) async fn next(&mut self) -> i32 {
        let signal = poll_fn(|context| self.poll_next(context)).await;
        if matches!(signal, libc::SIGINT | libc::SIGTERM) {
            self.farewell = Some(signal);
        }
        signal
    }

    /// INT or TERM, if one came: it is meant for the command, but says that no other is wanted. The
    /// others that can end a command mean something else to many: HUP to read the settings anew.
    pub(super) const fn farewell(&self) -> Option<i32> {
        self.farewell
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

/// Returns whether `process`, an ID or `self`, has one of `signals` pending, unless it ignores that.
pub(super) fn is_pending(process: impl Display, signals: impl IntoIterator<Item = i32>) -> bool {
    let heeded = mask(&process, "ShdPnd:") & !mask(&process, "SigIgn:");
    signals.into_iter().any(|number| heeded & (1 << (number - 1)) != 0)
}

/// Reads a set of signals from the status of `process`. It is empty if the system does not tell.
fn mask(process: impl Display, field: &str) -> u64 {
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix(field));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0)
}
