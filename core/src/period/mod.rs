//! Running a job once per period.

mod job;
mod schedule;

use core::time::Duration;

use self::schedule::{Rule, SelectedPeriod, round_up};
pub use self::{
    job::{JobInput, JobProgress},
    schedule::{Schedule, ScheduleError},
};
use crate::Token;

/// The lowest token, used to look up the time stored in the job's fence. A fence that holds a
/// higher token rejects this one, stays unchanged, and reports its own token.
const PROBE: u64 = 1;

/// A failed [`PeriodStep::Raise`] is retried for this long, or for the lock's TTL if that is
/// longer.
const RETRY_FOR: Duration = Duration::from_secs(30);
/// The pause between those retries.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// The clock skew between hosts that a minimum interval tolerates without a warning.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(5);

/// How far from the clock a period is plausible, in seconds. A backfill can reach far back.
const PLAUSIBLE_PAST: u64 = 20 * 365 * 86_400;
const PLAUSIBLE_FUTURE: u64 = 10 * 365 * 86_400;

/// Decides whether one run of a scheduled job is due, and what to record (S40, S42, S43).
///
/// The record is the fence named by [`Role::Done`](crate::Role::Done). Its token is a time in Unix
/// seconds, and means "done until". A run is due if its scheduled time is not before the record.
///
/// Create the check *before* waiting for the job's lock, so that a long wait does not move the run
/// into the next period. While holding the lock, do what [`poll`](Self::poll) returns.
///
/// # Examples
///
/// ```
/// use core::time::Duration;
/// use tenure_core::{PeriodCheck, PeriodStep, Schedule};
///
/// let hour = Duration::from_secs(3_600);
/// let now = Duration::from_secs(9_000);
/// let mut check = PeriodCheck::new(Schedule::every(hour), now)?;
/// assert_eq!(check.poll(), PeriodStep::Raise { seconds: 1 });
/// check.handle(now, Some(7_200)); // the fence rejects the token: the previous hour is done
/// assert_eq!(check.poll(), PeriodStep::Run);
///
/// check.succeeded();
/// assert_eq!(check.poll(), PeriodStep::Raise { seconds: 10_800 });
/// check.handle(now, None);
/// assert_eq!(check.poll(), PeriodStep::Recorded);
/// # Ok::<(), tenure_core::ScheduleError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PeriodCheck {
    period: SelectedPeriod,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum State {
    /// Looking up the record with [`PROBE`].
    Probing,
    /// Recording this time before the run.
    Claiming(u64),
    /// Recording the period's end after the run.
    Recording,
    Decided(PeriodStep),
}

/// What the driver of a [`PeriodCheck`] does next. Times are in Unix seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum PeriodStep {
    /// Offer `seconds` as a token to the job's [`Role::Done`](crate::Role::Done) fence, and pass
    /// the result to [`PeriodCheck::handle`].
    ///
    /// The first step offers token 1 to learn the recorded time: a fence with a higher token
    /// rejects it and reports that token. Do not replace this write with a read, which could reach
    /// a stale replica.
    Raise {
        /// The token.
        seconds: u64,
    },
    /// Check that the lease is still held, and run the job.
    Run,
    /// Skip the job: the record is the end of this period, or a minimum interval has not passed.
    Done {
        /// The record.
        until: u64,
    },
    /// Skip the job, with a warning. The record does not show that this period has run: it comes
    /// from a later period, another schedule or an operator.
    OtherRecord {
        /// The record.
        until: u64,
    },
    /// Fail. The record is too far ahead of the clock, so a clock is wrong or the period was
    /// shortened. The limit is two periods. For [`Schedule::between`], it is the longer of two
    /// periods and 366 days.
    RecordAhead {
        /// The record.
        until: u64,
    },
    /// The run is recorded. Release the lock.
    Recorded,
}

/// How a request for the record failed, for [`PeriodCheck::retry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum RecordFailure {
    /// No reply came, or the store refused for now.
    Temporary,
    /// The store refused the login or a permission.
    Denied,
    /// The store refused for another permanent reason.
    Permanent,
}

impl PeriodCheck {
    /// Selects the period of a run that starts at `unix_now`, the time since the Unix epoch.
    ///
    /// # Errors
    ///
    /// Returns [`ScheduleError`] if the schedule is invalid.
    pub fn new(schedule: Schedule, unix_now: Duration) -> Result<Self, ScheduleError> {
        Ok(Self { period: schedule.select(unix_now)?, state: State::Probing })
    }

    /// Returns the start of the period in Unix seconds.
    #[must_use]
    pub const fn start(&self) -> u64 {
        self.period.start
    }

    /// Returns the end of the period in Unix seconds, which is the start of the next.
    #[must_use]
    pub const fn end(&self) -> u64 {
        self.period.end
    }

    /// Returns whether the period ended more than 20 years before `unix_now`, or starts more than
    /// 10 years after it. Warn the user if so: a time was probably given in the wrong unit, and
    /// runs would then be skipped.
    #[must_use]
    pub const fn is_distant(&self, unix_now: Duration) -> bool {
        let now = unix_now.as_secs();
        now.saturating_sub(self.period.end) > PLAUSIBLE_PAST
            || self.period.start.saturating_sub(now) > PLAUSIBLE_FUTURE
    }

    /// Returns the next step. It stays the same until [`handle`](Self::handle) or
    /// [`succeeded`](Self::succeeded) is called.
    #[must_use]
    pub fn poll(&self) -> PeriodStep {
        let raise = |seconds: u64| PeriodStep::Raise { seconds: seconds.min(Token::MAX.get()) };
        match self.state {
            State::Probing => raise(PROBE),
            State::Claiming(seconds) => raise(seconds),
            State::Recording => raise(self.period.end),
            State::Decided(step) => step,
        }
    }

    /// Takes the result of [`PeriodStep::Raise`]: `None` if the fence admitted the token, and its
    /// higher token if not. At any other step it does nothing.
    pub fn handle(&mut self, unix_now: Duration, higher: Option<u64>) {
        let SelectedPeriod { time, end, rule, .. } = self.period;
        let now = unix_now.max(time);
        self.state = match (self.state, higher) {
            (State::Probing, Some(record)) if time.as_secs() < record => self.skip(now, record),
            (State::Probing, _) => match rule {
                Rule::UntilSuccess => State::Decided(PeriodStep::Run),
                Rule::OneAttempt | Rule::Interval { from_due: true, .. } => State::Claiming(end),
                Rule::Interval { interval, from_due: false } => {
                    State::Claiming(round_up(now.saturating_add(interval)))
                }
            },
            (State::Claiming(_), Some(record)) => self.skip(now, record),
            (State::Claiming(_), None) => State::Decided(PeriodStep::Run),
            (State::Recording, _) => State::Decided(PeriodStep::Recorded),
            (decided @ State::Decided(_), _) => decided,
        };
    }

    /// Reports that the job ran to its own end, with success. Do not call it for a job that
    /// [was told to stop](JobProgress), whatever that job returned.
    ///
    /// This records a success even if the run was skipped, so call it only if the job has run.
    pub fn succeeded(&mut self) {
        self.state = match self.period.rule {
            Rule::UntilSuccess => State::Recording,
            Rule::OneAttempt | Rule::Interval { .. } => State::Decided(PeriodStep::Recorded),
        };
    }

    /// Returns the pause before a failed [`PeriodStep::Raise`] is sent again, or `None` to give up.
    /// `elapsed` is the time since its first attempt, and `ttl` is that of the job's lock.
    ///
    /// A request is retried for the longer of 30 s and one TTL. Once the job has run, login and
    /// permission errors are retried too: they are often repaired quickly, and giving up would
    /// repeat the job.
    #[must_use]
    pub fn retry(
        &self,
        failure: RecordFailure,
        elapsed: Duration,
        ttl: Duration,
    ) -> Option<Duration> {
        let is_retryable = match failure {
            RecordFailure::Temporary => true,
            RecordFailure::Denied => self.state == State::Recording,
            RecordFailure::Permanent => false,
        };
        (is_retryable && elapsed < RETRY_FOR.max(ttl)).then_some(RETRY_PAUSE)
    }

    /// Decides why the run is skipped, given a record of "done until `until`".
    fn skip(&self, now: Duration, until: u64) -> State {
        let within = |span: Duration| until <= round_up(now.saturating_add(span));
        let explained = match self.period.rule {
            Rule::UntilSuccess | Rule::OneAttempt => until == self.period.end,
            Rule::Interval { interval, .. } => within(interval.saturating_add(CLOCK_TOLERANCE)),
        };
        State::Decided(if explained {
            PeriodStep::Done { until }
        } else if within(self.period.horizon) {
            PeriodStep::OtherRecord { until }
        } else {
            PeriodStep::RecordAhead { until }
        })
    }
}
