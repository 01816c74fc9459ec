use std::{fmt, time::Duration};

use fastrand::Rng;

use crate::stores::TERM;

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
}

/// Who is there to suffer, and what the servers can take.
#[derive(Clone, Copy)]
pub(crate) struct Targets {
    pub(crate) workers: usize,
    pub(crate) servers: usize,
    pub(crate) restart: bool,
    pub(crate) flush: bool,
}

/// Makes a fault of a worker, a server and a time.
type Kind = fn(usize, usize, Duration) -> Fault;

/// The faults of a run, with the pause before each: two a second. Each kind comes at least once, and
/// the same seed gives the same ones.
pub(crate) fn plan(seed: u64, seconds: u64, targets: Targets) -> Vec<(Duration, Fault)> {
    let served = targets.servers > 0;
    let often: [(bool, Kind); 5] = [
        (true, |worker, _, time| Fault::Stop { worker, time }),
        (true, |worker, _, _| Fault::Kill { worker }),
        (served, |worker, _, _| Fault::Cut { worker }),
        (served, |worker, _, time| Fault::Delay { worker, time: time / 4 }),
        (served, |worker, _, time| Fault::HalfOpen { worker, time }),
    ];
    // They hold everybody up.
    let once: [(bool, Kind); 3] = [
        (served, |_, server, time| Fault::Freeze { server, time }),
        (served && targets.restart, |_, server, _| Fault::Restart { server }),
        (targets.flush, |_, _, _| Fault::Flush),
    ];
    let possible = |(possible, kind): (bool, Kind)| possible.then_some(kind);
    let often: Vec<_> = often.into_iter().filter_map(possible).collect();
    let mut kinds: Vec<_> = once.into_iter().filter_map(possible).chain(often.clone()).collect();

    let mut rng = Rng::with_seed(seed);
    while kinds.len() < usize::try_from(seconds * 2).unwrap_or(usize::MAX) {
        kinds.extend(rng.choice(&often));
    }
    rng.shuffle(&mut kinds);
    let any = |kind: Kind| {
        let (worker, server) = (rng.usize(..targets.workers), rng.usize(..targets.servers.max(1)));
        let fault = kind(worker, server, TERM.mul_f64(rng.f64() * 1.5));
        (Duration::from_millis(rng.u64(100..900)), fault)
    };
    kinds.into_iter().map(any).collect()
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
        })
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, mem::discriminant};

    use super::*;

    #[test]
    fn a_seed_gives_the_same_faults_again_and_each_kind_of_them() {
        let all = Targets { workers: 8, servers: 3, restart: true, flush: true };
        for seed in 0..50 {
            let told = || format!("{:?}", plan(seed, 4, all));
            assert_eq!(told(), told());
            let kinds = |targets| {
                let faults = plan(seed, 4, targets).into_iter();
                let kinds = faults.map(|(_, fault)| format!("{:?}", discriminant(&fault)));
                kinds.collect::<BTreeSet<_>>().len()
            };
            assert_eq!(kinds(all), 8);
            assert_eq!(kinds(Targets { restart: false, flush: false, ..all }), 6);
            assert_eq!(kinds(Targets { servers: 0, flush: false, ..all }), 2);
        }
    }
}
