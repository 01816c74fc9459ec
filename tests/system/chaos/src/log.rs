//! The events that workers print, and the log that collects them.

use std::{
    fmt,
    str::FromStr,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use anyhow::{Context as _, Error, Result};
use tenure::{Clock as _, SystemClock};
use tokio::sync::Notify;

/// One action of a worker, which it prints as a line of its standard output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Event {
    /// The time, on the clock that all processes of this host share.
    pub(crate) micros: u64,
    pub(crate) act: Act,
    /// The register, or `-`.
    pub(crate) register: String,
    /// The token. For a write, a suffix makes it unique.
    pub(crate) entry: String,
}

/// What a worker reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Act {
    /// It begins to wait for the lock.
    Waits,
    /// It has acquired the lock.
    Holds,
    /// Its lease has time left. A session lock has no TTL.
    Valid,
    /// It is about to write, and may have written from now on.
    Writes,
    /// Its write was acknowledged.
    Wrote,
    /// A reader read the same value twice.
    Read,
    /// A reader read two different values, and was not rejected.
    Torn,
    /// A fence refused its token.
    Refused,
    /// There was no answer, or an error.
    Failed,
    /// It suspends itself, as it was asked to.
    Stops,
    /// It has released the lock, or has learned that it lost it.
    Ends,
}

const ACTS: [Act; 11] = [
    Act::Waits,
    Act::Holds,
    Act::Valid,
    Act::Writes,
    Act::Wrote,
    Act::Read,
    Act::Torn,
    Act::Refused,
    Act::Failed,
    Act::Stops,
    Act::Ends,
];

impl Event {
    pub(crate) fn now(act: Act, register: &str, entry: impl fmt::Display) -> Self {
        Self { micros: now(), act, register: register.to_owned(), entry: entry.to_string() }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:?} {} {}", self.micros, self.act, self.register, self.entry)
    }
}

impl FromStr for Event {
    type Err = Error;

    fn from_str(line: &str) -> Result<Self> {
        let mut words = line.split(' ');
        let mut word = || words.next().with_context(|| format!("no event: {line}"));
        let micros = word()?.parse()?;
        let name = word()?;
        let act = ACTS.into_iter().find(|act| format!("{act:?}") == name).context("no act")?;
        Ok(Self { micros, act, register: word()?.to_owned(), entry: word()?.to_owned() })
    }
}

/// Returns the time on the host's clock, in microseconds.
pub(crate) fn now() -> u64 {
    SystemClock::default().now().as_micros()
}

/// The events of all workers, each with the worker's index.
#[derive(Default)]
pub(crate) struct Log {
    events: Mutex<Vec<(usize, Event)>>,
    grown: Notify,
}

impl Log {
    pub(crate) fn add(&self, worker: usize, event: Event) {
        self.events().push((worker, event));
        self.grown.notify_waiters();
    }

    pub(crate) fn events(&self) -> MutexGuard<'_, Vec<(usize, Event)>> {
        self.events.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for an event that `matches`, at index `from` or later. Returns the index after it.
    pub(crate) async fn until(
        &self,
        from: usize,
        what: &str,
        matches: impl Fn(usize, &Event) -> bool,
    ) -> Result<usize> {
        const TIMEOUT: Duration = Duration::from_secs(60);
        let wait = async {
            loop {
                let mut grown = std::pin::pin!(self.grown.notified());
                grown.as_mut().enable();
                let found = self
                    .events()
                    .iter()
                    .skip(from)
                    .position(|(worker, event)| matches(*worker, event));
                if let Some(found) = found {
                    return from + found + 1;
                }
                grown.await;
            }
        };
        let found = tokio::time::timeout(TIMEOUT, wait).await;
        found.with_context(|| format!("waited {TIMEOUT:?} until {what}"))
    }
}
