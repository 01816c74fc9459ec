use std::{fmt, time::SystemTime};

use tenure_store::LockName;

use super::error::{REPAIR, rounded};

/// Why a scheduled job does not run. `Display` gives a message for the user.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Skip {
    /// The name of the job's lock.
    pub name: LockName,
    /// The record: the earliest time for which the job can run again.
    pub until: SystemTime,
    /// The end of the period that was skipped.
    pub end: SystemTime,
    /// Whether the record fails to show that this period has run. It then comes from a later
    /// period, another schedule or an operator. Tenure logs such a skip as a warning.
    pub unexpected: bool,
}

impl fmt::Display for Skip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, until, end, unexpected } = self;
        let name = name.excerpt();
        if !unexpected {
            return write!(f, "the job \"{name}\" has already run in this period");
        }
        let (gap, side) = match until.duration_since(*end) {
            Ok(gap) => (gap, "after"),
            Err(earlier) => (earlier.duration(), "before"),
        };
        write!(
            f,
            "the job \"{name}\" is skipped, but may not have run in this period: it is recorded as \
             done until {} {side} the period's end, so a later period has begun, or the schedule was \
             changed; {REPAIR}",
            rounded(gap)
        )
    }
}
