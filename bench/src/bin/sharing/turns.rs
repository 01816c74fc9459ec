//! The figures of one run, computed in the same way for every library.

use anyhow::{Result, ensure};

use crate::workload::{LIMIT, Workload};

/// One grant. Times are in seconds since the start of the run.
#[derive(Clone, Copy)]
pub(crate) struct Turn {
    pub(crate) client: usize,
    pub(crate) writes: bool,
    pub(crate) asked: f64,
    pub(crate) granted: f64,
    /// When the release began.
    pub(crate) ended: f64,
}

/// Times are in seconds.
pub(crate) struct Outcome {
    /// Grants a second.
    pub(crate) rate: f64,
    pub(crate) p50: f64,
    pub(crate) p99: f64,
    /// The grants of the most successful client, divided by those of the least successful.
    pub(crate) spread: f64,
    /// The 90th percentile of how long a writer went on waiting after all who asked before it had
    /// ended. It is infinite if no writer got in.
    pub(crate) writers_extra_wait: f64,
}

impl Outcome {
    /// Fails if the turns show holders that must exclude each other.
    pub(crate) fn of(workload: &Workload, mut all: Vec<Turn>) -> Result<Self> {
        all.sort_by(|one, other| one.granted.total_cmp(&other.granted));
        let has_limit = workload.clients.iter().any(|clients| clients.kind.has_limit());
        let mut holders: Vec<Turn> = Vec::new();
        for turn in &all {
            holders.retain(|holder| holder.ended > turn.granted);
            holders.push(*turn);
            let most = if holders.iter().any(|holder| holder.writes) {
                1
            } else if has_limit {
                LIMIT as usize
            } else {
                usize::MAX
            };
            ensure!(holders.len() <= most, "{} holders at once", holders.len());
        }

        let seconds = workload.duration.as_secs_f64();
        let counted = || all.iter().filter(|turn| (seconds..2.0 * seconds).contains(&turn.granted));
        let waits: Vec<_> = counted().map(|turn| turn.granted - turn.asked).collect();
        let clients = workload.clients.iter().map(|clients| clients.count).sum();
        let counts =
            || (0..clients).map(|client| counted().filter(|it| it.client == client).count());
        let extra_wait = |writer: &Turn| {
            let earlier = all.iter().filter(|turn| turn.asked < writer.asked);
            (writer.granted - earlier.map(|turn| turn.ended).fold(writer.asked, f64::max)).max(0.0)
        };
        let extra_waits = counted().filter(|turn| turn.writes).map(extra_wait).collect();
        Ok(Self {
            rate: waits.len() as f64 / seconds,
            p50: percentile(waits.clone(), 50),
            p99: percentile(waits, 99),
            spread: counts().max().unwrap_or(0) as f64 / counts().min().unwrap_or(0).max(1) as f64,
            writers_extra_wait: percentile(extra_waits, 90),
        })
    }
}

/// Returns infinity if there are no figures.
pub(crate) fn percentile(mut figures: Vec<f64>, percent: usize) -> f64 {
    figures.sort_by(f64::total_cmp);
    figures.get(figures.len() * percent / 100).copied().unwrap_or(f64::INFINITY)
}
