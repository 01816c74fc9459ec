//! `--once-per` and `--at-least`.

use std::time::{Duration, SystemTime};

use tenure::{ErrorKind, Period, Request};

use super::report::Report;
use crate::{args::Schedule, exit::Failure, timestamp};

/// Adds the period of this run to `request`, if it has a schedule. A run belongs to the period in
/// which it was `started`, however long it then waits for the store and the lock.
pub(super) fn apply(
    schedule: &Schedule,
    started: SystemTime,
    request: Request,
    report: &Report,
) -> Result<Request, Failure> {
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
        (None, None) => return Ok(request),
    };
    match request.period(period) {
        Ok(request) => Ok(request),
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
