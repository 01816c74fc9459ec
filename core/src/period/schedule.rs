use core::{error, fmt, time::Duration};

/// How often a job may run, for a [`PeriodCheck`](crate::PeriodCheck).
///
/// Its times are wall-clock timestamps, given as durations since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[must_use]
pub struct Schedule {
    kind: Kind,
    offset: Duration,
    due: Option<Duration>,
    no_retry: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
enum Kind {
    Every(Duration),
    AtLeast(Duration),
    /// The period's start and end, in Unix seconds.
    Between(u64, u64),
}

/// With [`Schedule::between`], a record may be at least this far ahead of the clock without causing
/// `RecordAhead`. The record could be the end of the next period, and that period can be much
/// longer than the current one, though rarely longer than a year.
const LEAP_YEAR: Duration = Duration::from_secs(366 * 86_400);

impl Schedule {
    /// Returns periods of this length, counted from the Unix epoch: a day begins at midnight UTC.
    /// The length must be a whole number of seconds, and at least one.
    pub const fn every(length: Duration) -> Self {
        Self::new(Kind::Every(length))
    }

    /// Returns a minimum time between the starts of two runs. A run that fails counts too.
    pub const fn at_least(interval: Duration) -> Self {
        Self::new(Kind::AtLeast(interval))
    }

    /// Returns one period of the caller's own calendar. The run is scheduled for `start`, and `end`
    /// should be the start of the next period. Fractions of a second are dropped.
    pub const fn between(start: Duration, end: Duration) -> Self {
        Self::new(Kind::Between(start.as_secs(), end.as_secs()))
    }

    /// Moves the boundaries of [`every`](Self::every) later by a whole number of seconds.
    pub const fn offset(self, offset: Duration) -> Self {
        Self { offset, ..self }
    }

    /// Sets the time for which the run was scheduled. The default is the time of the clock, or the
    /// start of an explicit period.
    pub const fn due(self, time: Duration) -> Self {
        Self { due: Some(time), ..self }
    }

    /// Records the period before the run instead of after its success.
    pub const fn no_retry(self) -> Self {
        Self { no_retry: !matches!(self.kind, Kind::AtLeast(_)), ..self }
    }

    const fn new(kind: Kind) -> Self {
        Self { kind, offset: Duration::ZERO, due: None, no_retry: false }
    }

    /// Returns the period of a run that starts at `unix_now`.
    pub(super) fn select(self, unix_now: Duration) -> Result<SelectedPeriod, ScheduleError> {
        let mut time = self.due.unwrap_or(unix_now);
        let mut rule = if self.no_retry { Rule::OneAttempt } else { Rule::UntilSuccess };
        // `horizon` is how far ahead of the clock a valid record can be: normally two periods.
        let (start, end, horizon) = match self.kind {
            Kind::Every(length) if length.is_zero() || length.subsec_nanos() != 0 => {
                return Err(ScheduleError::InvalidDuration(length));
            }
            Kind::AtLeast(Duration::ZERO) => {
                return Err(ScheduleError::InvalidDuration(Duration::ZERO));
            }
            Kind::Every(_) | Kind::AtLeast(_) if self.offset.subsec_nanos() != 0 => {
                return Err(ScheduleError::InvalidDuration(self.offset));
            }
            Kind::Every(length) => {
                let (start, end) = bounds(time.as_secs(), length.as_secs(), self.offset.as_secs());
                (start, end, length.saturating_mul(2))
            }
            Kind::AtLeast(interval) => {
                rule = Rule::Interval { interval, from_due: self.due.is_some() };
                let end = round_up(time.saturating_add(interval));
                (time.as_secs(), end, interval.saturating_mul(2))
            }
            Kind::Between(start, end) => {
                time = self.due.unwrap_or_else(|| Duration::from_secs(start));
                if !(start..end).contains(&time.as_secs()) || !self.offset.is_zero() {
                    return Err(ScheduleError::InvalidBounds);
                }
                let length = Duration::from_secs(end.saturating_sub(start));
                (start, end, length.saturating_mul(2).max(LEAP_YEAR))
            }
        };
        Ok(SelectedPeriod { time, start, end, horizon, rule })
    }
}

/// The period of one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct SelectedPeriod {
    /// The time for which the run was scheduled.
    pub(super) time: Duration,
    /// The period's start in Unix seconds, which is also the unit of `end`.
    pub(super) start: u64,
    pub(super) end: u64,
    /// How far ahead of a correct clock a record can be.
    pub(super) horizon: Duration,
    pub(super) rule: Rule,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Rule {
    /// The period's end is recorded after a successful run.
    UntilSuccess,
    /// The period's end is recorded before the run.
    OneAttempt,
    /// `t + interval` is recorded before the run. `t` is the scheduled time if `from_due`, and
    /// otherwise the actual start.
    Interval { interval: Duration, from_due: bool },
}

/// Returns the start and the end of the period that contains `time`.
fn bounds(time: u64, length: u64, offset: u64) -> (u64, u64) {
    // `phase` is the position within a period without an offset. `elapsed` is the time since the
    // last boundary.
    let phase = |seconds: u64| seconds.checked_rem(length).unwrap_or(0);
    let elapsed = match phase(time).checked_sub(phase(offset)) {
        Some(elapsed) => elapsed,
        None => length.saturating_sub(phase(offset)).saturating_add(phase(time)),
    };
    (time.saturating_sub(elapsed), time.saturating_add(length.saturating_sub(elapsed)))
}

/// Returns `time` in whole seconds, rounded up.
pub(super) fn round_up(time: Duration) -> u64 {
    time.as_secs().saturating_add((time.subsec_nanos() != 0).into())
}

/// The error for an invalid [`Schedule`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum ScheduleError {
    /// This length or offset is not a whole number of seconds, or the length is zero.
    InvalidDuration(Duration),
    /// An explicit period is empty, does not contain its due time, or has an offset.
    InvalidBounds,
}

impl fmt::Display for ScheduleError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::InvalidDuration(_) => {
                "a period must be at least one second long, and its length and offset must be whole \
                 seconds"
            }
            Self::InvalidBounds => {
                "an explicit period must end at least one second after it starts, contain its due \
                 time, and have no offset"
            }
        })
    }
}

impl error::Error for ScheduleError {}
