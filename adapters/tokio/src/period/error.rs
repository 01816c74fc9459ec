use std::{error::Error, fmt, time::Duration};

use tenure_core::ScheduleError;
use tenure_store::{EmptyName, ErrorKind, LockName, StoreError};

use crate::error::{AcquireError, Lost};

/// What to do about a record that is wrong.
pub(super) const REPAIR: &str = "check the clocks first; then `tenure period show` prints the record, \
                                 and `tenure period reset` changes it";

/// The error of running a job once per period.
#[derive(Debug)]
#[non_exhaustive]
pub enum TurnError {
    /// The lock was not acquired.
    Acquire(AcquireError),
    /// This length or offset is not a whole number of seconds, or the length is zero.
    InvalidPeriod(Duration),
    /// A period from [`Period::between`](crate::Period::between) is empty, does not contain its due
    /// time, or has an offset.
    InvalidBounds,
    /// The job's lock is requested as a reader or a permit, so several holders could run the job.
    NotExclusive,
    /// The name is empty.
    Name(EmptyName),
    /// The store has no fences, refused the request for the record, or did not answer it.
    Store(StoreError),
    /// The record is more than two periods ahead of this machine's clock.
    #[non_exhaustive]
    RecordAhead {
        /// The name of the lock.
        name: LockName,
        /// How far the record is ahead.
        ahead: Duration,
    },
    /// The lease was lost before the job could start.
    Lost(Lost),
    /// The job was told to stop, so it is not recorded as a success.
    Stopped,
}

impl TurnError {
    /// Returns the cause of the error.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Acquire(error) => error.kind(),
            Self::InvalidPeriod(_) | Self::InvalidBounds | Self::NotExclusive | Self::Name(_) => {
                ErrorKind::InvalidArgument
            }
            Self::Store(error) => error.kind(),
            Self::RecordAhead { .. } | Self::Stopped => ErrorKind::Other,
            Self::Lost(error) => error.kind(),
        }
    }

    /// Returns the server's own error code, if it gave one.
    #[must_use]
    pub fn code(&self) -> Option<&str> {
        match self {
            Self::Acquire(error) => error.code(),
            Self::Store(error) => error.code(),
            Self::InvalidPeriod(_)
            | Self::InvalidBounds
            | Self::NotExclusive
            | Self::Name(_)
            | Self::RecordAhead { .. }
            | Self::Lost(_)
            | Self::Stopped => None,
        }
    }
}

impl From<AcquireError> for TurnError {
    fn from(error: AcquireError) -> Self {
        Self::Acquire(error)
    }
}

impl From<ScheduleError> for TurnError {
    fn from(error: ScheduleError) -> Self {
        match error {
            ScheduleError::InvalidDuration(value) => Self::InvalidPeriod(value),
            ScheduleError::InvalidBounds | _ => Self::InvalidBounds,
        }
    }
}

impl From<StoreError> for TurnError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl fmt::Display for TurnError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Acquire(error) => error.fmt(f),
            Self::InvalidPeriod(value) => {
                write!(f, "{}, not {value:?}", ScheduleError::InvalidDuration(*value))
            }
            Self::InvalidBounds => ScheduleError::InvalidBounds.fmt(f),
            Self::NotExclusive => {
                f.write_str("a period needs an exclusive lock, not a shared one or a permit")
            }
            Self::Name(error) => error.fmt(f),
            Self::Store(error) => write!(f, "cannot record the period: {error}"),
            Self::RecordAhead { name, ahead } => write!(
                f,
                "the job \"{}\" is recorded as done for the next {}, which is more than two \
                 periods: a machine's clock is wrong, or the period was shortened; {REPAIR}",
                name.excerpt(),
                rounded(*ahead)
            ),
            Self::Lost(error) => error.fmt(f),
            Self::Stopped => {
                f.write_str("the job was told to stop, so it is not recorded, and may run again")
            }
        }
    }
}

impl Error for TurnError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Acquire(error) => error.source(),
            Self::Store(error) => error.source(),
            Self::InvalidPeriod(_)
            | Self::InvalidBounds
            | Self::NotExclusive
            | Self::Name(_)
            | Self::RecordAhead { .. }
            | Self::Lost(_)
            | Self::Stopped => None,
        }
    }
}

/// Formats `time` in the largest unit of which it has at least two.
pub(super) fn rounded(time: Duration) -> String {
    const MINUTE: u64 = 60;
    const HOUR: u64 = 60 * MINUTE;
    const DAY: u64 = 24 * HOUR;

    let seconds = time.as_secs();
    if seconds < 2 * MINUTE {
        format!("{seconds} seconds")
    } else if seconds < 2 * HOUR {
        format!("{} minutes", seconds / MINUTE)
    } else if seconds < 2 * DAY {
        format!("{} hours", seconds / HOUR)
    } else {
        format!("{} days", seconds / DAY)
    }
}
