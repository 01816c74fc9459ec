//! The events of a call that takes a transaction's lock, for Rust and the languages that wrap it.

use std::{sync::Mutex, time::Duration};

use foldhash::HashMap;
use tokio::time::Instant;
use tracing::Level;

use crate::{
    events::REQUEST,
    locked, long_waits,
    per_process::{Generation, PerProcess},
};

/// How many calls for each lock are overdue. Only the first of them warns.
static CROWDS: PerProcess<Mutex<HashMap<String, usize>>> = PerProcess::new();

/// One call. Dropping it logs the request event, as [`Outcome::Cancelled`] unless it has ended.
#[derive(Debug)]
pub struct TransactionLog {
    lock: String,
    began: Instant,
    generation: Generation,
    outcome: Outcome,
    is_overdue: bool,
}

/// How a call has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// The transaction has the lock. The library does not see when that ends.
    Granted,
    /// The lock was held, at a try or until the timeout.
    Busy,
    /// The caller has stopped waiting.
    Cancelled,
    /// The call was refused, or a statement has failed.
    Failed,
}

impl TransactionLog {
    /// Begins a call. `lock` is the text of its `LockName`, or without a name that of its key.
    #[must_use]
    pub fn begin(lock: String) -> Self {
        Self {
            lock,
            began: Instant::now(),
            generation: Generation::current(),
            outcome: Outcome::Cancelled,
            is_overdue: false,
        }
    }

    /// Returns whether a subscriber wants warnings. If not, no wait need be interrupted for one.
    #[must_use]
    pub fn wants_warning() -> bool {
        tracing::event_enabled!(target: long_waits::TARGET, Level::WARN)
    }

    /// Notes that the wait is long, and returns whether to find the holder and [`warn`](Self::warn).
    #[must_use]
    pub fn become_overdue(&mut self) -> bool {
        if self.is_overdue {
            return false;
        }
        self.is_overdue = true;

        let mut crowds = locked(CROWDS.get());
        let overdue = crowds.entry(self.lock.clone()).or_default();
        *overdue += 1;
        *overdue == 1 && long_waits::admit_warning()
    }

    /// Logs the warning. `holder` is the cell of the dialect's round.
    pub fn warn(&self, holder: &str, waited: Duration) {
        tracing::warn!(
            target: long_waits::TARGET,
            lock = %self.lock,
            holder = %crate::server_text(holder, []),
            "still waiting for the lock after {} s",
            waited.as_secs()
        );
    }

    /// Logs the request event.
    pub fn end(mut self, outcome: Outcome) {
        self.outcome = outcome;
    }

    fn leave_crowd(&self) {
        let mut crowds = locked(CROWDS.get());
        match crowds.get_mut(&self.lock) {
            Some(overdue) if *overdue > 1 => *overdue -= 1,
            _ => {
                crowds.remove(&self.lock);
            }
        }
    }
}

impl Drop for TransactionLog {
    fn drop(&mut self) {
        // The call of a forked child's parent ends in the parent.
        if self.generation.is_inherited() {
            return;
        }
        if self.is_overdue {
            self.leave_crowd();
        }

        tracing::debug!(
            target: REQUEST,
            lock = %self.lock,
            outcome = self.outcome.as_str(),
            waited_ms = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX),
            held_ms = 0_u64,
            "request ended"
        );
    }
}

impl Outcome {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Granted => "granted",
            Self::Busy => "busy",
            Self::Cancelled => "cancelled",
            Self::Failed => "failed",
        }
    }
}
