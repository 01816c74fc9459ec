use std::{
    fmt,
    str::FromStr,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use anyhow::{Context as _, Error, Result};
use tenure::{Clock as _, SystemClock};
use tokio::sync::Notify;

/// What a worker says that it does. It goes through its standard output, a line each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Event {
    /// On the clock that all processes of this host share.
    pub(crate) micros: u64,
    pub(crate) act: Act,
    /// The register, or `-`.
    pub(crate) register: String,
    /// The token, and for a write what makes it unique.
    pub(crate) entry: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Act {
    /// It begins to wait for the lock.
    Waits,
    /// It has the lock.
    Holds,
    /// Its term lasts. A session has none.
    Valid,
    /// It is about to write, and may have written from now on.
    Writes,
    Wrote,
    /// A reader read the same value twice.
    Read,
    /// A reader read two different values, and was not rejected.
    Torn,
    /// A fence refused its token.
    Refused,
    /// There was no answer, or an error.
    Failed,
    /// It stops itself where it was told to.
    Stops,
    /// It gave the lock back, or was told that it has lost it.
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

/// Micros of the host's clock.
pub(crate) fn now() -> u64 {
    SystemClock::default().now().as_micros()
}

/// What all workers said, with the place of each.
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

    /// Waits for an event like this, `from` the number of an event on; the number of the next.
    pub(crate) async fn until(
        &self,
        from: usize,
        what: &str,
        like: impl Fn(usize, &Event) -> bool,
    ) -> Result<usize> {
        const PATIENCE: Duration = Duration::from_secs(60);
        let wait = async {
            loop {
                let mut grown = std::pin::pin!(self.grown.notified());
                grown.as_mut().enable();
                let found =
                    self.events().iter().skip(from).position(|(at, event)| like(*at, event));
                if let Some(found) = found {
                    return from + found + 1;
                }
                grown.await;
            }
        };
        let found = tokio::time::timeout(PATIENCE, wait).await;
        found.with_context(|| format!("waited {PATIENCE:?} until {what}"))
    }
}
