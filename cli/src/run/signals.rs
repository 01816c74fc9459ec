use std::{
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
        let streams = not_ignored(PASSED_ON)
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

/// Returns those of `signals` that this process does not ignore; all if the system does not tell.
pub(super) fn not_ignored(signals: impl IntoIterator<Item = i32>) -> impl Iterator<Item = i32> {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0);
    signals.into_iter().filter(move |number| ignored & (1 << (number - 1)) == 0)
}
