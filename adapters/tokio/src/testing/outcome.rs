//! How an exploration ends, and how each of its two *sides* does: the paused function and its
//! rival.

use std::{error::Error, fmt};

use tenure_pauses::Ending;

/// How a function under test has ended.
///
/// An error is recognised by the text of its `Display` or `Debug`, so that it can be wrapped in any
/// type. For your own rejection to count as a stale token, have it say `stale token`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome<T> {
    /// It returned `Ok`.
    Returned(T),
    /// A fence rejected its token.
    StaleToken,
    /// It learned that its lease was lost. **What it had written by then stays written.**
    LeaseLost,
    /// It gave up waiting for a fence that the other side had locked.
    FenceTimeout,
    /// It did not wait for a lock that the other side held.
    Busy,
}

impl<T> Outcome<T> {
    /// Returns whether the function returned `Ok`.
    #[must_use]
    pub const fn is_ok(&self) -> bool {
        matches!(self, Self::Returned(_))
    }

    /// Returns the outcome that an error stands for, if any.
    pub(super) fn of_error(error: &(impl fmt::Debug + fmt::Display)) -> Option<Self> {
        let text = format!("{error:#}\n{error:?}");
        let mentions = |phrases: &[&str]| phrases.iter().any(|phrase| text.contains(phrase));

        if mentions(&["stale token", "StaleToken {"]) {
            Some(Self::StaleToken)
        } else if mentions(&["the lease was lost", "reason: SessionLost", "Lost(SessionLost)"]) {
            Some(Self::LeaseLost)
        } else if mentions(&["timed out waiting for the fence"]) {
            Some(Self::FenceTimeout)
        } else if mentions(&["the lock is held by another client", "Busy(Contended"]) {
            Some(Self::Busy)
        } else {
            None
        }
    }

    pub(super) const fn ending(&self) -> Ending {
        match self {
            Self::Returned(_) => Ending::Returned,
            Self::LeaseLost => Ending::LeaseLost,
            Self::StaleToken | Self::FenceTimeout | Self::Busy => Ending::Refused,
        }
    }
}

/// What an exploration that passed has covered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Report {
    /// The number of schedules.
    pub schedules: u32,
    /// The number of those in which one side had to wait for the other.
    pub blocked: u32,
}

/// An exploration has found a fault, or has not tested everything. Its message has the timeline.
#[derive(Clone, PartialEq, Eq)]
pub struct ExplorationError {
    pub(super) message: String,
    pub(super) replay: Option<String>,
}

impl ExplorationError {
    /// Returns the schedule that failed, for [`replay`](super::ExplorePauses::replay), if the
    /// failure belongs to one.
    #[must_use]
    pub fn replay(&self) -> Option<&str> {
        self.replay.as_deref()
    }
}

impl fmt::Display for ExplorationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

// `unwrap` and a test's `?` print the `Debug` form, so it must keep the timeline's line breaks.
impl fmt::Debug for ExplorationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl Error for ExplorationError {}
