//! The figures of one run, computed in the same way for every library.

use anyhow::{Result, ensure};

use crate::workload::{LIMIT, Workload};

/// One grant. Times are in seconds since the start of the run.
#[derive(Clone, Copy)]
pub(crate) struct Grant {
    pub(crate) client: usize,
    pub(crate) writes: bool,
    pub(crate) requested: f64,
    pub(crate) granted: f64,
    /// When the release began.
    pub(crate) ended: f64,
}

/// The figures of one run. Times are in seconds.
pub(crate) struct Outcome {
    /// Grants per second.
    pub(crate) rate: f64,
    pub(crate) p50: f64,
    pub(crate) p99: f64,
    /// The grants of the most successful client, divided by those of the least successful.
    pub(crate) spread: f64,
    /// The 90th percentile of how long a writer kept waiting after all earlier requests had been
    /// served and released. It is infinite if no writer got the lock.
    pub(crate) writers_extra_wait: f64,
}

impl Outcome {
    /// Computes the figures. Fails if grants overlap that must exclude each other.
    pub(crate) fn of(workload: &Workload, mut all: Vec<Grant>) -> Result<Self> {
        all.sort_by(|one, other| one.granted.total_cmp(&other.granted));
        check_exclusion(workload, &all)?;

        // The first half of the run is the warm-up.
        let seconds = workload.duration.as_secs_f64();
        let measured =
            || all.iter().filter(|grant| (seconds..2.0 * seconds).contains(&grant.granted));
        let waits: Vec<_> = measured().map(|grant| grant.granted - grant.requested).collect();
        let writers = measured().filter(|grant| grant.writes);
        let extra_waits = writers.map(|writer| extra_wait(writer, &all)).collect();

        let clients = workload.clients.iter().map(|clients| clients.count).sum();
        let grants_of = |client| measured().filter(|grant| grant.client == client).count();
        let most = (0..clients).map(grants_of).max().unwrap_or(0);
        let fewest = (0..clients).map(grants_of).min().unwrap_or(0);

        Ok(Self {
            rate: waits.len() as f64 / seconds,
            p50: percentile(waits.clone(), 50),
            p99: percentile(waits, 99),
            spread: most as f64 / fewest.max(1) as f64,
            writers_extra_wait: percentile(extra_waits, 90),
        })
    }
}

/// Fails if a lock ever had too many holders. `grants` must be sorted by the time of the grant.
fn check_exclusion(workload: &Workload, grants: &[Grant]) -> Result<()> {
    let has_limit = workload.clients.iter().any(|clients| clients.kind.has_limit());
    let mut holders: Vec<Grant> = Vec::new();
    for grant in grants {
        holders.retain(|holder| holder.ended > grant.granted);
        holders.push(*grant);
        let allowed = if holders.iter().any(|holder| holder.writes) {
            1
        } else if has_limit {
            LIMIT as usize
        } else {
            usize::MAX
        };
        ensure!(holders.len() <= allowed, "{} holders at once", holders.len());
    }
    Ok(())
}

/// Returns how long `writer` waited after the last of the earlier requests had ended.
fn extra_wait(writer: &Grant, all: &[Grant]) -> f64 {
    let earlier = all.iter().filter(|grant| grant.requested < writer.requested);
    let unblocked = earlier.map(|grant| grant.ended).fold(writer.requested, f64::max);
    (writer.granted - unblocked).max(0.0)
}

/// Returns a percentile of `figures`, or infinity if there are none.
pub(crate) fn percentile(mut figures: Vec<f64>, percent: usize) -> f64 {
    figures.sort_by(f64::total_cmp);
    figures.get(figures.len() * percent / 100).copied().unwrap_or(f64::INFINITY)
}
