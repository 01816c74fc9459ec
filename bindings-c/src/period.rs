//! Jobs that run once per period: the C functions of the core's `PeriodCheck`.

use core::{ffi::c_char, fmt::Write as _, time::Duration};

use tenure_core::{PeriodCheck, PeriodStep, RecordFailure, Role, Schedule};
use tenure_period_step_kind::*;
use tenure_record_failure::*;
use tenure_schedule_kind::*;

use crate::{
    TENURE_NEVER,
    boundary::{OutParam, bytes, call, concatenate, read},
    input::{kinds, micros, token},
    opaque::{Opaque, init, open},
    tenure_result::{self, TENURE_ERROR_NO_SUCH_VALUE, TENURE_ERROR_UNSUPPORTED},
    text::Text,
};

/// The end of the year 9999. A later time is probably in a smaller unit, and would block the job.
const LATEST: u64 = 253_402_300_799;

/// How often a job may run. Set the fields that `kind` does not use to zero. Periods use the time of
/// day, so **all their times are Unix seconds**, as from time(). Durations are in microseconds.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_schedule {
    /// A tenure_schedule_kind.
    pub kind: u32,
    /// EVERY, BETWEEN: if not 0, the period is recorded before the run instead of after its success.
    pub no_retry: u32,
    /// EVERY: the length of a period, a whole number of seconds. AT_LEAST: the interval.
    pub length: u64,
    /// EVERY: moves the boundaries later, by a whole number of seconds.
    pub offset: u64,
    /// BETWEEN: the start of the period.
    pub start: u64,
    /// BETWEEN: its end, which should be the start of the next period.
    pub end: u64,
    /// The time for which the run was scheduled. With 0 it is `start`, or else the current time.
    pub due: u64,
}

#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_schedule_kind {
    /// Periods of one length, counted from 1970 in UTC.
    TENURE_SCHEDULE_EVERY = 1,
    /// A minimum time between the starts of two runs, successful or not.
    TENURE_SCHEDULE_AT_LEAST = 2,
    /// One period of your own calendar.
    TENURE_SCHEDULE_BETWEEN = 3,
}

/// Decides whether one run of a scheduled job is due, and what to record. The record is a fence in
/// the lock's store, whose token is the time until which the job is done.
#[repr(C)]
#[derive(Debug)]
pub struct tenure_period {
    opaque: [u64; 24],
}

impl Opaque for tenure_period {
    type Inner = PeriodCheck;

    const MARK: u64 = u64::from_be_bytes(*b"tnrPerio");
}

/// What to do next for a tenure_period.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_period_step {
    /// A tenure_period_step_kind.
    pub kind: u32,
    /// RAISE: the token to admit. DONE, OTHER_RECORD, RECORD_AHEAD: the record. Otherwise 0.
    pub record: u64,
    /// The start of the run's period.
    pub start: u64,
    /// Its end.
    pub end: u64,
}

#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_period_step_kind {
    /// Admit the token at the record's fence, and pass the result to tenure_period_handle(). Never
    /// read the fence instead, because a replica could answer.
    TENURE_PERIOD_RAISE = 1,
    /// Check that the lease is still held, and run the job.
    TENURE_PERIOD_RUN = 2,
    /// Skip the job: it has run in this period, or its minimum interval has not passed.
    TENURE_PERIOD_DONE = 3,
    /// Skip the job, with a warning. The record does not show that this period has run: it comes from
    /// a later period, another schedule or an operator.
    TENURE_PERIOD_OTHER_RECORD = 4,
    /// Fail. The record is so far ahead that a clock is wrong, or the period was shortened.
    TENURE_PERIOD_RECORD_AHEAD = 5,
    /// The run is recorded. Release the lock.
    TENURE_PERIOD_RECORDED = 6,
}

/// How a request for the record failed.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_record_failure {
    /// No reply came, or the store refused for now.
    TENURE_RECORD_TEMPORARY = 1,
    /// The store refused the login or a permission.
    TENURE_RECORD_DENIED = 2,
    /// The store refused for another permanent reason.
    TENURE_RECORD_PERMANENT = 3,
}

kinds!(tenure_schedule_kind {
    TENURE_SCHEDULE_EVERY,
    TENURE_SCHEDULE_AT_LEAST,
    TENURE_SCHEDULE_BETWEEN,
});
kinds!(tenure_record_failure {
    TENURE_RECORD_TEMPORARY,
    TENURE_RECORD_DENIED,
    TENURE_RECORD_PERMANENT,
});

/// Selects the period of a run that starts at `unix_now`. Call it before waiting for the job's lock,
/// so that a long wait does not move the run into the next period.
///
/// Returns TENURE_ERROR_NO_SUCH_VALUE if a period is empty or not a whole number of seconds, a time is
/// not in Unix seconds, or a field of the schedule does not suit its kind.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_period_init(
    period: *mut tenure_period,
    schedule: *const tenure_schedule,
    unix_now: u64,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        let schedule = unsafe { read(schedule) }?.try_into()?;
        let check =
            PeriodCheck::new(schedule, time(unix_now)?).or(Err(TENURE_ERROR_NO_SUCH_VALUE))?;
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { init(period, check) }
    })
}

/// Writes 1 if the period ended more than 20 years before `unix_now`, or starts more than 10 years
/// after it, and otherwise 0. Warn your user if it is 1: `due` is probably in the wrong unit, and runs
/// would then be skipped.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_period_is_distant(
    period: *const tenure_period,
    unix_now: u64,
    distant: *mut u32,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows tenure.h, and the period is only read.
        let (place, check) = unsafe { (OutParam::at(distant)?, open(period.cast_mut())?) };
        place.put(check.is_distant(time(unix_now)?).into());
        Ok(())
    })
}

/// Writes the next step, to be taken while holding the job's lock. It stays the same until
/// tenure_period_handle() or tenure_period_succeeded() is called.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_period_poll(
    period: *const tenure_period,
    step: *mut tenure_period_step,
) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows tenure.h, and the period is only read.
        let (place, check) = unsafe { (OutParam::at(step)?, open(period.cast_mut())?) };
        let (kind, record) = match check.poll() {
            PeriodStep::Raise { seconds } => (TENURE_PERIOD_RAISE, seconds),
            PeriodStep::Run => (TENURE_PERIOD_RUN, 0),
            PeriodStep::Done { until } => (TENURE_PERIOD_DONE, until),
            PeriodStep::OtherRecord { until } => (TENURE_PERIOD_OTHER_RECORD, until),
            PeriodStep::RecordAhead { until } => (TENURE_PERIOD_RECORD_AHEAD, until),
            PeriodStep::Recorded => (TENURE_PERIOD_RECORDED, 0),
            _ => return Err(TENURE_ERROR_UNSUPPORTED),
        };
        place.put(tenure_period_step {
            kind: kind as u32,
            record,
            start: check.start(),
            end: check.end(),
        });
        Ok(())
    })
}

/// Takes the result of TENURE_PERIOD_RAISE. `higher` is 0 if the fence admitted the token, and
/// otherwise the fence's own token.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_period_handle(
    period: *mut tenure_period,
    unix_now: u64,
    higher: u64,
) -> tenure_result {
    call(|| {
        let higher = if higher == 0 { None } else { Some(token(higher)?.get()) };
        // The caller has rounded down to a whole second, which must not shorten a minimum interval.
        let latest = time(unix_now)?.saturating_add(Duration::from_millis(999));
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { open(period) }?.handle(latest, higher);
        Ok(())
    })
}

/// Reports that the job ran to its own end, with success. Do not call it for a job that was told to
/// stop. Poll until TENURE_PERIOD_RECORDED before you release the lock.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_period_succeeded(period: *mut tenure_period) -> tenure_result {
    // SAFETY: the caller follows the pointer rules in tenure.h.
    call(|| unsafe { open(period) }.map(PeriodCheck::succeeded))
}

/// Writes the pause before a failed TENURE_PERIOD_RAISE is sent again, or TENURE_NEVER to give up.
/// `failure` is a tenure_record_failure, `elapsed` is the time since the request's first attempt, and
/// `term` is the TTL of the job's lock. A request is retried for the longer of 30 s and one TTL.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_period_retry(
    period: *const tenure_period,
    failure: u32,
    elapsed: u64,
    term: u64,
    pause: *mut u64,
) -> tenure_result {
    call(|| {
        let failure = match tenure_record_failure::read(failure)? {
            TENURE_RECORD_TEMPORARY => RecordFailure::Temporary,
            TENURE_RECORD_DENIED => RecordFailure::Denied,
            TENURE_RECORD_PERMANENT => RecordFailure::Permanent,
        };
        // SAFETY: the caller follows tenure.h, and the period is only read.
        let (place, check) = unsafe { (OutParam::at(pause)?, open(period.cast_mut())?) };
        let elapsed = Duration::from_micros(elapsed);
        let term = Duration::from_micros(term);
        place.put(check.retry(failure, elapsed, term).map_or(TENURE_NEVER, micros));
        Ok(())
    })
}

/// Writes the name of the fence that is the record of the job `lock`, without a NUL, and its length.
/// After TENURE_ERROR_BUFFER_TOO_SMALL, `length` is the required size. `buffer` must not overlap `lock`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_period_record_name(
    lock: *const c_char,
    lock_length: usize,
    buffer: *mut c_char,
    capacity: usize,
    length: *mut usize,
) -> tenure_result {
    call(|| {
        let mut space = [0; 16];
        write!(Text(&mut space), "{}", Role::Done).or(Err(TENURE_ERROR_UNSUPPORTED))?;
        let suffix = space.split(|byte| *byte == 0).next().unwrap_or_default();
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe {
            concatenate(bytes(lock.cast(), lock_length)?, suffix, buffer.cast(), capacity, length)
        }
    })
}

impl TryFrom<tenure_schedule> for Schedule {
    type Error = tenure_result;

    fn try_from(given: tenure_schedule) -> Result<Self, tenure_result> {
        let length = Duration::from_micros(given.length);
        let offset = given.offset;
        let has_bounds = (given.start, given.end) != (0, 0);
        let mut schedule = match tenure_schedule_kind::read(given.kind)? {
            TENURE_SCHEDULE_EVERY if !has_bounds => {
                Self::every(length).offset(Duration::from_micros(offset))
            }
            TENURE_SCHEDULE_AT_LEAST if !has_bounds && offset == 0 => Self::at_least(length),
            TENURE_SCHEDULE_BETWEEN if length.is_zero() && offset == 0 => {
                Self::between(time(given.start)?, time(given.end)?)
            }
            TENURE_SCHEDULE_EVERY | TENURE_SCHEDULE_AT_LEAST | TENURE_SCHEDULE_BETWEEN => {
                return Err(TENURE_ERROR_NO_SUCH_VALUE);
            }
        };
        if given.due != 0 {
            schedule = schedule.due(time(given.due)?);
        }
        Ok(if given.no_retry == 0 { schedule } else { schedule.no_retry() })
    }
}

/// Converts Unix seconds from C, and rejects a time after [`LATEST`].
fn time(unix_seconds: u64) -> Result<Duration, tenure_result> {
    if unix_seconds > LATEST {
        return Err(TENURE_ERROR_NO_SUCH_VALUE);
    }
    Ok(Duration::from_secs(unix_seconds))
}
