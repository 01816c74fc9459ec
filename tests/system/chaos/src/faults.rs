//! The faults that a run injects, and their random schedule.

use std::{fmt, time::Duration};

use fastrand::Rng;

/// A fault of one worker or server, which is given by its index.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    /// The worker is suspended (SIGSTOP).
    Stop { worker: usize, time: Duration },
    /// The worker is killed (SIGKILL) and replaced.
    Kill { worker: usize },
    /// The worker's connections to the store are closed.
    Cut { worker: usize },
    /// The store's replies arrive late.
    Delay { worker: usize, time: Duration },
    /// The worker's connections stay open, but its requests are dropped.
    HalfOpen { worker: usize, time: Duration },
    /// A server is suspended (SIGSTOP).
    Freeze { server: usize, time: Duration },
    /// A server is killed, and started again.
    Restart { server: usize },
    /// The server loses all its data.
    Flush,
    /// The primary is killed, its replica is promoted, and the old primary is started again.
    Failover,
}

/// The numbers of workers and servers, and which faults the servers support.
#[derive(Clone, Copy)]
pub(crate) struct Targets {
    pub(crate) workers: usize,
    pub(crate) servers: usize,
    /// The store's TTL. Some faults last longer.
    pub(crate) ttl: Duration,
    pub(crate) restart: bool,
    pub(crate) flush: bool,
    pub(crate) failover: bool,
}

/// Returns the faults of a run, each with the pause before it. The same seed gives the same plan.
///
/// There are about two faults a second, and each kind occurs at least once. A server's faults occur
/// only once for each server, because they stall all workers.
pub(crate) fn plan(seed: u64, seconds: u64, targets: Targets) -> Vec<(Duration, Fault)> {
    const WORKER_FAULTS: [fn(usize, Duration) -> Fault; 5] = [
        |worker, time| Fault::Stop { worker, time },
        |worker, _| Fault::Kill { worker },
        |worker, _| Fault::Cut { worker },
        |worker, time| Fault::Delay { worker, time: time / 4 },
        |worker, time| Fault::HalfOpen { worker, time },
    ];
    // A store without servers has no connections, so only `Stop` and `Kill` apply.
    let kinds = if targets.servers == 0 { &WORKER_FAULTS[..2] } else { &WORKER_FAULTS };
    let mut rng = Rng::with_seed(seed);
    let time = |rng: &mut Rng| targets.ttl.mul_f64(rng.f64() * 1.5);

    let mut faults = Vec::new();
    if targets.flush {
        faults.push(Fault::Flush);
    }
    if targets.failover {
        faults.push(Fault::Failover);
    }
    for server in 0..targets.servers {
        faults.push(Fault::Freeze { server, time: time(&mut rng) });
        if targets.restart {
            faults.push(Fault::Restart { server });
        }
    }

    // The workers' faults fill the rest: first one of each kind, then random kinds.
    let count = usize::try_from(seconds * 2).unwrap_or(usize::MAX).saturating_sub(faults.len());
    for number in 0..count.max(kinds.len()) {
        let kind = kinds.get(number).unwrap_or_else(|| &kinds[rng.usize(..kinds.len())]);
        faults.push(kind(rng.usize(..targets.workers), time(&mut rng)));
    }

    rng.shuffle(&mut faults);
    faults.into_iter().map(|fault| (Duration::from_millis(rng.u64(100..900)), fault)).collect()
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Stop { .. } => "stopped",
            Self::Kill { .. } => "killed",
            Self::Cut { .. } => "cut off",
            Self::Delay { .. } => "slow answers",
            Self::HalfOpen { .. } => "half-open",
            Self::Freeze { .. } => "server stopped",
            Self::Restart { .. } => "server restarted",
            Self::Flush => "FLUSHALL",
            Self::Failover => "failover",
        })
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, mem::discriminant};

    use super::*;
    use crate::stores::TTL;

    #[test]
    fn plan_is_repeatable_and_has_every_kind() {
        let all = Targets {
            workers: 8,
            servers: 3,
            ttl: TTL,
            restart: true,
            flush: true,
            failover: true,
        };
        for seed in 0..50 {
            let schedule = || format!("{:?}", plan(seed, 4, all));
            assert_eq!(schedule(), schedule());
            let kinds = |targets| {
                let faults = plan(seed, 4, targets).into_iter();
                let kinds = faults.map(|(_, fault)| format!("{:?}", discriminant(&fault)));
                kinds.collect::<BTreeSet<_>>().len()
            };
            assert_eq!(kinds(all), 9);
            assert_eq!(kinds(Targets { restart: false, flush: false, ..all }), 7);
            assert_eq!(kinds(Targets { servers: 0, flush: false, failover: false, ..all }), 2);
        }
    }
}
