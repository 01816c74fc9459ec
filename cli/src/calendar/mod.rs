//! Computes the *firings* of a cron expression, which are the instants that it matches in a time
//! zone, and the periods between them.
//!
//! When clocks change, it does what cron does:
//!
//! - Fixed times that are skipped fire once, at the change. A repeated one fires the first time.
//! - Any other expression follows the clock: a skipped time does not fire, and a repeated one fires
//!   twice.

mod cron;
mod mismatch;
#[cfg(test)]
mod tests;
mod zone;

use std::{
    ops::Range,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use jiff::{
    Timestamp,
    civil::DateTime,
    tz::{AmbiguousOffset, Offset, TimeZone},
};

pub(crate) use self::{
    cron::Cron,
    mismatch::explain_skip,
    zone::{default as default_zone, parse as parse_zone},
};

/// A run that starts at most this long before a firing already belongs to that firing.
const EARLY_START: Duration = Duration::from_secs(5);

/// A cron expression in a time zone. Its methods return `None` outside the years 1970 to 5000.
#[derive(Clone, Debug)]
pub(crate) struct Calendar {
    pub(crate) cron: Cron,
    pub(crate) zone: TimeZone,
}

impl Calendar {
    /// Returns the period of a run that starts at `time`: from its firing to the next.
    pub(crate) fn period(&self, time: SystemTime) -> Option<Range<SystemTime>> {
        let time = timestamp(time.checked_add(EARLY_START)?)?;
        Some(system_time(self.last_by(time)?)?..system_time(self.first_after(time)?)?)
    }

    /// Returns the second firing after the end of the period of `time`. A later record is wrong: a
    /// clock was wrong, a `--due` was in the future, or the period was shortened.
    pub(crate) fn horizon(&self, time: SystemTime) -> Option<SystemTime> {
        let end = timestamp(self.period(time)?.end)?;
        system_time(self.first_after(self.first_after(end)?)?)
    }

    /// Returns the first firing after `time`. Each iteration searches at one offset from UTC.
    fn first_after(&self, mut time: Timestamp) -> Option<Timestamp> {
        let mut inclusive = false;
        loop {
            let offset = self.zone.to_offset(time);
            let local = self.cron.next(offset.to_datetime(time), inclusive)?;
            let firing = offset.to_timestamp(local).ok()?;
            // If the clocks change before this firing, search again from the change.
            (time, inclusive) = match self.zone.following(time).next() {
                Some(change) if change.timestamp() <= firing => {
                    if self.cron.has_fixed_times()
                        && local < change.offset().to_datetime(change.timestamp())
                    {
                        return Some(change.timestamp());
                    }
                    (change.timestamp(), true)
                }
                _ if self.has_fired(local, offset) => (firing, false),
                _ => return Some(firing),
            };
        }
    }

    /// Returns the last firing at or before `time`.
    fn last_by(&self, mut time: Timestamp) -> Option<Timestamp> {
        loop {
            let offset = self.zone.to_offset(time);
            let local = self.cron.previous(offset.to_datetime(time))?;
            let firing = offset.to_timestamp(local).ok()?;
            // If the clocks have changed since this firing, search again from before the change.
            time = match self.zone.preceding(shifted(time, 1)?).next().map(|it| it.timestamp()) {
                Some(change) if firing < change => {
                    let before = shifted(change, -1)?;
                    if self.cron.has_fixed_times()
                        && local >= self.zone.to_offset(before).to_datetime(change)
                    {
                        return Some(change);
                    }
                    before
                }
                _ if self.has_fired(local, offset) => shifted(firing, -1)?,
                _ => return Some(firing),
            };
        }
    }

    /// Returns whether `local` at `offset` is the repetition of a fixed time after the clocks went
    /// back. Such a time has already fired, at its first occurrence.
    fn has_fired(&self, local: DateTime, offset: Offset) -> bool {
        let offsets = self.zone.to_ambiguous_timestamp(local).offset();
        self.cron.has_fixed_times()
            && matches!(offsets, AmbiguousOffset::Fold { after, .. } if after == offset)
    }
}

fn shifted(time: Timestamp, seconds: i64) -> Option<Timestamp> {
    Timestamp::from_second(time.as_second() + seconds).ok()
}

/// Converts a time, and drops the fraction of a second.
fn timestamp(time: SystemTime) -> Option<Timestamp> {
    Timestamp::from_second(time.duration_since(UNIX_EPOCH).ok()?.as_secs().try_into().ok()?).ok()
}

fn system_time(time: Timestamp) -> Option<SystemTime> {
    UNIX_EPOCH.checked_add(Duration::from_secs(time.as_second().try_into().ok()?))
}
