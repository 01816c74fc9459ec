//! The parameters that a seed chooses before the run: the server, the clients and their faults.

use std::ops::Range;

use crate::{
    random::{Ppm, Random},
    time::{MILLIS, Micros, SECONDS},
};

/// The configured drift bound. It is large, so that a missing allowance shows.
pub(crate) const DRIFT: Ppm = 50_000;

/// When the faults end.
pub(crate) const CALM: Micros = 12 * SECONDS;

/// When the leases that the faults left behind have expired.
pub(crate) const SETTLED: Micros = CALM + 5 * SECONDS;

/// The largest number of slots of a semaphore.
pub(crate) const LARGEST_LIMIT: u32 = 3;

const NAMES: [&str; 3] = ["a", "b", "c"];

/// The parameters of one run.
#[derive(Debug)]
pub(crate) struct Scenario {
    pub(crate) server: ServerKind,
    pub(crate) clients: Vec<Plan>,
}

/// The server that keeps the locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServerKind {
    /// A lease table whose rows list their readers.
    ReaderList,
    Etcd,
    ZooKeeper(tenure_dialects::zookeeper::Layout),
}

/// How a client takes one name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Read,
    Write,
    /// A plain `Lock`, whose writes are checked by a plain `Fence`.
    Old,
    Permit {
        limit: u32,
    },
}

/// Whether a client shares its local queues with others. A *crowd* is a group of clients that do,
/// as the tasks of one process would.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Company {
    Alone,
    /// The client shares its queues with the rest of the crowd, and never pauses between permits.
    InCrowd,
    /// The client has its own queues, and must get a permit although a crowd competes for it.
    BesideCrowd,
}

/// The parameters of one client.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    /// The names that it locks, in its own order. More than one make a multi-lock.
    pub(crate) members: Vec<(&'static str, Mode)>,
    pub(crate) company: Company,
    /// Whether it takes a permit in one request. Otherwise it takes the slot and the shared hold in
    /// separate requests, like a client of an earlier release.
    pub(crate) whole_permits: bool,
    /// The TTL of its leases.
    pub(crate) term: Micros,
    /// The clock's rate, in parts per million of real time.
    pub(crate) speed: u64,
    /// The share of requests that suffer a fault.
    pub(crate) fault_rate: Ppm,
    /// When the process is suspended.
    pub(crate) pauses: Vec<Range<Micros>>,
    /// A name, and the interval in which all of the client's requests for that name are lost.
    pub(crate) outage: Option<(&'static str, Range<Micros>)>,
    pub(crate) seed: u64,
}

impl Scenario {
    pub(crate) fn new(seed: u64) -> Self {
        use tenure_dialects::zookeeper::Layout;
        let random = &mut Random::new(seed);
        let zookeeper = ServerKind::ZooKeeper(random.pick(&[Layout::Curator, Layout::Kazoo]));
        let list = ServerKind::ReaderList;
        let server = random.pick(&[list, list, ServerKind::Etcd, zookeeper]);

        // Each workload is paired with whether its clients form a crowd.
        let workloads: [(fn(&mut Random) -> _, _); 4] =
            [(readers_and_writers, false), (permits, false), (multi_locks, false), (crowd, true)];
        let (workload, is_crowd) = random.pick(&workloads);
        // In parts per million: 0%, 1%, 5% or 20%.
        let fault_rate = random.pick(&[0, 10_000, 50_000, 200_000]);
        let clients: Vec<Members> = workload(random);

        let client = |(index, members)| {
            let company = match index {
                _ if !is_crowd => Company::Alone,
                0 => Company::BesideCrowd,
                _ => Company::InCrowd,
            };
            let whole_permits = server == list && random.coin();
            Plan { company, whole_permits, ..plan(random, members, fault_rate) }
        };
        Self { server, clients: clients.into_iter().enumerate().map(client).collect() }
    }

    pub(crate) fn largest_limit(&self) -> u32 {
        let limit = |&(_, mode): &(_, Mode)| match mode {
            Mode::Permit { limit } => limit,
            Mode::Read | Mode::Write | Mode::Old => 0,
        };
        self.clients.iter().flat_map(|plan| &plan.members).map(limit).max().unwrap_or(0)
    }
}

/// The names that one client locks, each with its mode.
type Members = Vec<(&'static str, Mode)>;

/// Returns two to four readers and two exclusive clients, all of one name.
fn readers_and_writers(random: &mut Random) -> Vec<Members> {
    let mut modes = vec![Mode::Read; random.between(2, 4) as usize];
    modes.push(Mode::Write);
    modes.push(random.pick(&[Mode::Write, Mode::Old, Mode::Old]));
    modes.into_iter().map(|mode| vec![(NAMES[0], mode)]).collect()
}

/// Returns three to five clients of a semaphore, whose limits may differ, and perhaps a writer.
fn permits(random: &mut Random) -> Vec<Members> {
    let limits = [1, 2, LARGEST_LIMIT].map(|limit| Mode::Permit { limit });
    let limits = [random.pick(&limits), random.pick(&limits)];
    let mut modes: Vec<_> = (0..random.between(3, 5)).map(|_| random.pick(&limits)).collect();
    if let Some(exclusive) = random.pick(&[None, Some(Mode::Write), Some(Mode::Old)]) {
        modes.push(exclusive);
    }
    modes.into_iter().map(|mode| vec![(NAMES[0], mode)]).collect()
}

/// Returns the clients of a semaphore that has three more clients than slots.
fn crowd(random: &mut Random) -> Vec<Members> {
    let limit = random.pick(&[1, 1, 2]);
    vec![vec![(NAMES[0], Mode::Permit { limit })]; limit as usize + 3]
}

/// Returns two to four clients that each lock up to three names, in a random order.
fn multi_locks(random: &mut Random) -> Vec<Members> {
    const MODES: [Mode; 5] =
        [Mode::Old, Mode::Write, Mode::Write, Mode::Read, Mode::Permit { limit: 2 }];
    let count = random.between(2, 4);
    let client = |_| {
        let mut names = NAMES.to_vec();
        let size = random.pick(&[1, 2, 2, 2, 3]);
        let member = |_| {
            let index = random.between(0, names.len() as u64 - 1) as usize;
            (names.remove(index), random.pick(&MODES))
        };
        (0..size).map(member).collect()
    };
    (0..count).map(client).collect()
}

fn plan(random: &mut Random, members: Members, fault_rate: Ppm) -> Plan {
    let term = random.pick(&[1, 1, 2]) * SECONDS;
    let slowest = SECONDS - u64::from(DRIFT);
    let fastest = SECONDS + u64::from(DRIFT);
    let any_speed = random.between(slowest, fastest);
    let speed = random.pick(&[slowest, slowest, fastest, any_speed]);

    let mut interval = |within: Range<Micros>| {
        let start = random.between(within.start / MILLIS, within.end / MILLIS) * MILLIS;
        let length = random.between(1, 3 * term / MILLIS) * MILLIS;
        random.coin().then_some(start..within.end.min(start + length))
    };
    let pauses = [0..CALM / 2, CALM / 2..CALM].into_iter().filter_map(&mut interval).collect();
    let outage = interval(0..CALM).map(|during| (random.pick(&members).0, during));
    Plan {
        members,
        company: Company::Alone,
        whole_permits: false,
        term,
        speed,
        fault_rate,
        pauses,
        outage,
        seed: random.next(),
    }
}
