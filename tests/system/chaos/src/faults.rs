use std::{fmt, time::Duration};

use fastrand::Rng;

/// Something that happens to a worker, by its place, or to a server.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    /// The process stands still (SIGSTOP).
    Stop { worker: usize, time: Duration },
    /// The process ends (SIGKILL), and another takes its place.
    Kill { worker: usize },
    /// Its connections to the store end.
    Cut { worker: usize },
    /// The store's answers arrive late.
    Delay { worker: usize, time: Duration },
    /// Its connections stay, but nothing comes through.
    HalfOpen { worker: usize, time: Duration },
    /// A server stands still (SIGSTOP).
    Freeze { server: usize, time: Duration },
    /// A server is killed, and started again.
    Restart { server: usize },
    /// The server forgets everything, and somebody puts its token counter right a second later.
    Flush,
    /// The primary is killed, its replica is promoted, and the old primary is started again.
    Failover,
}

/// Who is there to suffer, and what the servers can take.
#[derive(Clone, Copy)]
pub(crate) struct Targets {
    pub(crate) workers: usize,
    pub(crate) servers: usize,
    /// The store's. Some faults outlast it.
    pub(crate) term: Duration,
    pub(crate) restart: bool,
    pub(crate) flush: bool,
    pub(crate) failover: bool,
}

/// The faults of a run, with the pause before each: two a second. Each kind comes at least once, to each server just
/// once, since that holds everybody up. The same seed gives the same ones.
pub(crate) fn plan(seed: u64, seconds: u64, targets: Targets) -> Vec<(Duration, Fault)> {
    const OF_WORKERS: [fn(usize, Duration) -> Fault; 5] = [
        |worker, time| Fault::Stop { worker, time },
        |worker, _| Fault::Kill { worker },
        |worker, _| Fault::Cut { worker },
        |worker, time| Fault::Delay { worker, time: time / 4 },
        |worker, time| Fault::HalfOpen { worker, time },
    ];
    // Without a server there is no connection.
    let kinds = if targets.servers == 0 { &OF_WORKERS[..2] } else { &OF_WORKERS };
    let mut rng = Rng::with_seed(seed);
    let time = |rng: &mut Rng| targets.term.mul_f64(rng.f64() * 1.5);

    let mut faults = Vec::from_iter(targets.flush.then_some(Fault::Flush));
    faults.extend(targets.failover.then_some(Fault::Failover));
    for server in 0..targets.servers {
        faults.push(Fault::Freeze { server, time: time(&mut rng) });
        faults.extend(targets.restart.then_some(Fault::Restart { server }));
    }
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
    use crate::stores::TERM;

    #[test]
    fn a_seed_gives_the_same_faults_again_and_each_kind_of_them() {
        let all = Targets {
            workers: 8,
            servers: 3,
            term: TERM,
            restart: true,
            flush: true,
            failover: true,
        };
        for seed in 0..50 {
            let told = || format!("{:?}", plan(seed, 4, all));
            assert_eq!(told(), told());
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
