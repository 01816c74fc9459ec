//! Finds out whether a start is skipped only because its scheduler reads the expression differently.
//!
//! A *firing* is a time at which an expression is due, and a *reading* is one interpretation of the
//! expression: a time zone, and a rule for days and clock changes.
//!
//! A run is lost if two of the scheduler's firings fall into one of our periods, and the start
//! belongs to the later one. It is also lost if the job is recorded as done only until the
//! scheduler's firing, as by a run that had the scheduler's reading. A reading that merely shifts
//! the firings loses no run, so its duplicate starts are not reported.

use std::{
    cmp::Reverse,
    time::{Duration, SystemTime},
};

use jiff::tz::TimeZone;

use super::{Calendar, Cron, shifted, system_time, timestamp, zone};
use crate::pod;

/// How soon after its firing a CronJob's pod is taken to start.
const POD_START: Duration = Duration::from_secs(30 * 60);

/// Returns the cause and the remedy, if another reading would run the skipped start at `time`.
/// `done_until` is the job's record. A zone that `--tz` has chosen is not questioned.
pub(crate) fn explain_skip(
    calendar: &Calendar,
    zone_is_chosen: bool,
    time: SystemTime,
    done_until: SystemTime,
) -> Option<String> {
    let start = calendar.period(time)?.start;

    // Pair each reading of the expression with the advice for it. Our own reading needs none.
    let mut crons = vec![(calendar.cron.clone(), None)];
    if let Some(text) = calendar.cron.as_in_kubernetes() {
        let advice = format!(
            "Kubernetes fires if either day field matches, but --schedule needs both, as cron does: \
             for a CronJob, write --schedule '{text}'"
        );
        if let Ok(cron) = Cron::parse(text) {
            crons.push((cron, Some(advice)));
        }
    }
    let is_pod = pod::is_inside();
    if is_pod && calendar.cron.has_fixed_times() {
        let advice = "Kubernetes fires twice at a time that a clock change repeats, but --schedule only \
                      once, as cron does: to run both, write the minute or the hour as N/STEP";
        crons.push((calendar.cron.following_the_clock(), Some(advice.to_owned())));
    }

    // Returns the advice for the reading whose latest firing is closest to the start. Of equal
    // readings, the one with the least advice wins.
    let explain = |zones: Vec<(TimeZone, Option<String>)>, earliest: SystemTime| {
        let readings = zones.iter().flat_map(|zone| crons.iter().map(move |cron| (zone, cron)));
        let lost = readings.filter_map(|((zone, for_zone), (cron, for_days))| {
            let other = Calendar { cron: cron.clone(), zone: zone.clone() };
            let firing = other.period(time)?.start;
            let previous = system_time(other.last_by(shifted(timestamp(firing)?, -1)?)?)?;
            let advice: Vec<_> = for_zone.iter().chain(for_days).map(String::as_str).collect();
            let is_lost = previous >= start || firing >= done_until;
            (is_lost && firing >= earliest).then_some((firing, advice))
        });
        let best = lost.min_by_key(|(firing, advice)| (Reverse(*firing), advice.len()));
        best.map(|(_, advice)| advice.join("; also, "))
    };

    let mut zones = vec![(calendar.zone.clone(), None)];
    if zone_is_chosen {
        return explain(zones, start);
    }
    let ours = name_of(&calendar.zone).unwrap_or("the local time zone");
    zones.extend(zone::of_schedulers().into_iter().map(|zone| {
        let theirs = name_of(&zone).unwrap_or("ZONE");
        let advice = format!(
            "--schedule is read in {ours}, but its scheduler may fire in another zone: add --tz \
             with the scheduler's zone on every machine, as in --tz {theirs}"
        );
        (zone, Some(advice))
    }));
    explain(zones, start).or_else(|| {
        // A pod cannot see its CronJob's zone, so any zone counts in which the job has just fired.
        if !is_pod {
            return None;
        }
        let advice = format!(
            "--schedule is read in {ours}, but has just fired in another zone: add --tz with the \
             CronJob's timeZone, or --tz UTC if it has none"
        );
        let zones = zone::all().map(|zone| (zone, Some(advice.clone())));
        explain(zones.collect(), time.checked_sub(POD_START)?)
    })
}

/// Returns the zone's name, if `--tz` accepts it.
fn name_of(zone: &TimeZone) -> Option<&str> {
    let name = zone.iana_name().filter(|name| zone::parse(name).is_ok())?;
    Some(if name == "Etc/UTC" { "UTC" } else { name })
}
