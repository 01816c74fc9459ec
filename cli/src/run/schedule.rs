//! `--once-per` and `--at-least`.

use std::time::{Duration, SystemTime};

use tenure::{Due, ErrorKind, Lock, Period};

use super::report::Report;
use crate::{args::Schedule, exit::Failure, timestamp};

/// Returns the period that this run is for, if it has a schedule. A run belongs to the period in
/// which it was `started`, however long it then waits for the store and the lock.
pub(super) fn due(
    schedule: &Schedule,
    started: SystemTime,
    lock: &Lock,
    report: &Report,
) -> Result<Option<Due>, Failure> {
    let (option, period) = match (schedule.once_per, schedule.at_least) {
        (Some(length), _) => {
            let offset = whole_seconds("--offset", schedule.offset.unwrap_or_default())?;
            let length = whole_seconds("--once-per", length)?;
            let time = schedule.due.unwrap_or(started);
            if time.duration_since(started).is_ok_and(|ahead| ahead > length) {
                report.advice(&format!(
                    "warning: --due is in the future: once this run is recorded, the job cannot run \
                     for any time before {}",
                    timestamp::in_seconds(time)
                ));
            }
            let period = Period::of(length).offset(offset).due(time);
            ("--once-per", if schedule.no_retry { period.no_retry() } else { period })
        }
        (None, Some(interval)) => ("--at-least", Period::at_least(interval)),
        (None, None) => return Ok(None),
    };
    match period.current(lock.store().clone(), lock.name().as_bytes()) {
        Ok(due) => Ok(Some(due)),
        Err(error) if error.kind() == ErrorKind::Unsupported => {
            Err(Failure::unsupported(format_args!(
                "this store has no fences, in which {option} records a run: use another store, such as \
             a single Redis server, PostgreSQL or etcd"
            )))
        }
        Err(error) => Err(error.into()),
    }
}

fn whole_seconds(option: &str, duration: Duration) -> Result<Duration, Failure> {
    if duration.subsec_nanos() != 0 {
        return Err(Failure::usage(format_args!("{option} must be a whole number of seconds")));
    }
    Ok(duration)
}
