//! Jobs that run once per period.
//!
//! To *record* a run is to raise a fence in the store to the time until which the job is done, so
//! that other machines skip it.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tenure::{Period, admin::JobState};

use crate::{
    acquire::{acquire, tenure_client_member},
    boundary::{Output, array, call},
    ending::Ending,
    error::{Error, Result},
    handles,
    lease::tenure_client_lease,
    lease_state::{Lease, either},
    options::{Settings, tenure_client_options},
    status::tenure_client_status,
    store::tenure_client_store,
};

/// The end of the year 9999. A later time is probably in milliseconds, and would block the job.
const LATEST: u64 = 253_402_300_799;

/// How often a job may run. Start from all zeros, and set one of `once_per_ms`, `at_least_ms`, or
/// `start` and `end`. Times are in Unix seconds, as from time().
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct tenure_client_schedule {
    /// The job runs until it has succeeded once in each period of this length, which must be a whole
    /// number of seconds. Periods count from 1970 in UTC.
    pub once_per_ms: u64,
    /// Moves the boundaries of `once_per_ms` later, by a whole number of seconds.
    pub offset_ms: u64,
    /// The shortest time between the starts of two runs, successful or not.
    pub at_least_ms: u64,
    /// The start of one period of your own calendar, such as a month or a local day.
    pub start: i64,
    /// Its end, which should be the start of the next period.
    pub end: i64,
    /// The time for which this run was scheduled, if a delay could move it into the next period. The
    /// default is `start`, or else the time of the call.
    pub due: i64,
    /// If not 0, the period is recorded before the run, so a run that fails is not repeated.
    pub no_retry: u32,
    /// For later options. Must be zero.
    pub reserved: [u32; 7],
}

/// Like tenure_client_acquire_all(), for a job that many machines start and one should run. The
/// first member is the job's lock, which must be exclusive; its store must have fences. After a
/// successful run, call tenure_client_done(). A release records nothing.
///
/// Returns TENURE_CLIENT_ALREADY_DONE or TENURE_CLIENT_SKIPPED if the job is not due. The timeout and
/// the canceller also cover that check, which gets at least 1 s, or half the TTL with a timeout of 0.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_acquire_scheduled(
    store: tenure_client_store,
    members: *const tenure_client_member,
    count: usize,
    schedule: *const tenure_client_schedule,
    options: *const tenure_client_options,
    timeout_ms: i64,
    lease: *mut tenure_client_lease,
) -> tenure_client_status {
    call(|| {
        // Check the output pointer, and read the three inputs.
        // SAFETY: the header requires valid pointers.
        let (lease, settings, members, schedule) = unsafe {
            (
                Output::handle("lease", lease)?,
                Settings::read(store, options)?,
                array("members", members, count)?,
                array("schedule", schedule, 1)?[0],
            )
        };
        settings.ensure_no_mode("tenure_client_acquire_scheduled")?;
        let period = schedule.period()?;
        // SAFETY: as above.
        lease.write(unsafe { acquire(&settings, members, Some(period), timeout_ms) }?.wait()?);
        Ok(())
    })
}

/// Writes the start and the end of the lease's period, in Unix seconds.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_client_get_period(
    lease: tenure_client_lease,
    start: *mut i64,
    end: *mut i64,
) -> tenure_client_status {
    call(|| {
        // SAFETY: the header requires valid pointers.
        let (start, end) = unsafe { (Output::new("start", start)?, Output::new("end", end)?) };
        let lease = handles::get::<Lease>(lease.id)?;
        let message = "only a lease from tenure_client_acquire_scheduled() has a period";
        let due = lease.due.as_ref().ok_or_else(|| Error::argument(message))?;
        start.write(unix_seconds(due.start()));
        end.write(unix_seconds(due.end()));
        Ok(())
    })
}

/// Records that the job has succeeded in its period, and then releases the lease. For a lease without
/// a period it is tenure_client_release(). The handle is invalid afterwards, whatever the status.
///
/// A job that was told to stop is only released, with TENURE_CLIENT_STOPPING or
/// TENURE_CLIENT_LEASE_LOST. A record that fails is retried for the longer of 30 s and one TTL, even
/// if the lease is lost meanwhile; after that the status is the store's error, and the job may run
/// again. With TENURE_CLIENT_UNCONFIRMED the run is recorded. It is also recorded if only the release
/// reveals a loss, and the error's message then says so.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_done(lease: tenure_client_lease) -> tenure_client_status {
    call(|| Ending::done(Lease::remove(lease.id)?)?.wait())
}

/// Reports that the job has returned, for a program that cannot call tenure_client_done() at once. A
/// later warning or loss then does not prevent the record. It does not block.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_end_job(lease: tenure_client_lease) -> tenure_client_status {
    call(|| {
        let lease = handles::get::<Lease>(lease.id)?;
        lease.with(|any| either!(any, guard => guard.as_async().watch().end_job())).map(drop)
    })
}

/// Reports that the job has returned because the program told it to stop, as at a shutdown. After the
/// release, its attempt is shown as stopped, and not as failed. It does not block.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_stop_job(lease: tenure_client_lease) -> tenure_client_status {
    call(|| {
        let lease = handles::get::<Lease>(lease.id)?;
        let watch = lease.with(|any| either!(any, guard => guard.as_async().watch()))?;
        watch.note_job_ending(JobState::Stopped);
        Ok(())
    })
}

impl tenure_client_schedule {
    /// Checks the schedule, and converts it to a [`Period`].
    pub(crate) fn period(&self) -> Result<Period> {
        if self.reserved.iter().any(|word| *word != 0) {
            return Err(Error::argument(
                "`reserved` is not zero: zero the schedule before setting fields, and use a library \
                 that is at least as new as the header",
            ));
        }

        // Exactly one of `once_per_ms`, `at_least_ms` and the two bounds must be set.
        let has_bounds = (self.start, self.end) != (0, 0);
        let mut period = match (self.once_per_ms, self.at_least_ms, has_bounds) {
            (length @ 1.., 0, false) => Period::of(Duration::from_millis(length))
                .offset(Duration::from_millis(self.offset_ms)),
            _ if self.once_per_ms == 0 && self.offset_ms != 0 => {
                return Err(Error::argument("`offset_ms` needs `once_per_ms`"));
            }
            (0, interval @ 1.., false) => Period::at_least(Duration::from_millis(interval)),
            (0, 0, true) => Period::between(time("start", self.start)?, time("end", self.end)?),
            _ => {
                let choices = "`once_per_ms`, `at_least_ms`, or `start` and `end`";
                return Err(Error::argument(format!("set exactly one of {choices}")));
            }
        };
        if self.due != 0 {
            period = period.due(time("due", self.due)?);
        }
        Ok(if self.no_retry == 0 { period } else { period.no_retry() })
    }
}

fn time(field: &str, unix_seconds: i64) -> Result<SystemTime> {
    let seconds = u64::try_from(unix_seconds).ok().filter(|seconds| *seconds <= LATEST);
    let message = || format!("`{field}` must be in Unix seconds, between 1970 and 9999");
    Ok(UNIX_EPOCH + Duration::from_secs(seconds.ok_or_else(|| Error::argument(message()))?))
}

fn unix_seconds(time: SystemTime) -> i64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs().try_into().unwrap_or(i64::MAX)
}
