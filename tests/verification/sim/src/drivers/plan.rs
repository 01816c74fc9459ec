//! The parameters that a seed chooses: the store, its outages, and the clients' drivers.
//!
//! A run consists of *phases* of equal length. Nodes fail or recover only between phases.

use std::time::Duration;

use tenure_core::{Election, Lease, LeaseConfig, Quorum, QuorumElection, Waiting};
use tenure_monitor::{Monitor, Settings};

use crate::{
    clock::{MILLIS, Micros, SECONDS},
    machine::Machine,
    random::Random,
};

pub(super) const TTL: Micros = 30 * SECONDS;
pub(super) const ATTEMPT_TIMEOUT: Micros = TTL / 6;
pub(super) const GRACE: Micros = TTL / 10;

/// How long the nodes' health stays the same. A node that is down for this long loses its lock.
pub(super) const PHASE: Micros = 3 * TTL;

/// When everything that the first phase may have left in the nodes has expired.
pub(super) const SETTLED: Micros = PHASE + TTL + 2 * ATTEMPT_TIMEOUT;

const PHASES: usize = 6;
/// The length of a run.
pub(super) const LENGTH: Micros = PHASES as Micros * PHASE;

/// The order in which a driver calls `handle` and `poll`. A machine must work with each (C7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Driver {
    /// Polls until `Wait` after each input.
    Draining,
    /// Waits for each request's result, and passes it in before it polls again.
    Blocking,
    /// Does not wait for results, but passes in any number of inputs between two polls.
    Interleaving,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StoreKind {
    Quorum {
        nodes: usize,
    },
    /// One store that grants at most `max_ttl`. If it `fails_over`, it occasionally loses a renewal
    /// and the leader's value.
    Single {
        max_ttl: Micros,
        fails_over: bool,
    },
    /// A queue that never gives a usable grant. It answers every claim with `Gone` if it
    /// `loses_entries`, and otherwise with a grant that is too short.
    BrokenQueue {
        loses_entries: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Health {
    Up,
    /// Drops every request.
    Silent,
    /// Refuses connections.
    Refusing,
}

/// The parameters of one run.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) store: StoreKind,
    /// The driver of each client.
    pub(super) drivers: Vec<Driver>,
    /// Whether the clients run elections instead of plain locks.
    pub(super) elects: bool,
    /// The longest delay of a message.
    pub(super) latency: Micros,
    pub(super) longest_hold: Micros,
    /// Each node's health in each phase. Only in the first phase can a majority be down. After
    /// that, outages of a minority alternate with phases without any.
    health: [Vec<Health>; PHASES],
}

impl Plan {
    pub(super) fn new(random: &mut Random) -> Self {
        // One run in ten has a broken queue, two have a single store, and the rest a quorum.
        let store = match random.between(0, 9) {
            0 => StoreKind::BrokenQueue { loses_entries: random.coin() },
            1 | 2 => StoreKind::Single {
                max_ttl: random.pick(&[4 * SECONDS, 10 * SECONDS, TTL]),
                fails_over: random.coin(),
            },
            _ => StoreKind::Quorum { nodes: random.pick(&[3, 3, 4, 5, 5, 9]) },
        };
        let nodes = store.nodes();
        let drivers = [Driver::Draining, Driver::Blocking, Driver::Interleaving];
        let clients = random.between(1, 2);

        // This is the highest latency that the core's README allows. It is used only for a lone
        // client, because contention on such a link has no useful time limit.
        let slowest = ATTEMPT_TIMEOUT / (2 * nodes as u64 + 2) / 2;
        let is_slow = nodes > 1 && clients == 1 && random.coin();

        Self {
            store,
            drivers: (0..clients).map(|_| random.pick(&drivers)).collect(),
            elects: nodes <= 3 && random.coin(),
            latency: if is_slow { slowest - MILLIS } else { random.pick(&[MILLIS, 10 * MILLIS]) },
            longest_hold: random.pick(&[2 * SECONDS, TTL, LENGTH]),
            health: std::array::from_fn(|phase| match phase {
                // Any number of nodes may be down at first. Later, a minority may be in odd phases.
                0 if nodes > 1 => outage(random, nodes, nodes),
                _ => outage(random, nodes, phase % 2 * (nodes - 1) / 2),
            }),
        }
    }

    pub(super) fn config(&self) -> LeaseConfig {
        let builder = LeaseConfig::builder().ttl(Duration::from_micros(TTL));
        let builder = match self.store {
            StoreKind::Quorum { .. } => builder,
            StoreKind::BrokenQueue { .. } => builder.waiting(Waiting::Queue),
            StoreKind::Single { .. } => builder
                .poll_pause(Duration::from_millis(20), Duration::from_micros(ATTEMPT_TIMEOUT)),
        };
        builder.grace(Duration::from_micros(GRACE)).build().expect("the settings are valid")
    }

    pub(super) fn machine(&self, instance: u32) -> Box<dyn Machine> {
        let config = self.config();
        match self.store.nodes() {
            1 if self.elects => Box::new(Election::new(config, instance)),
            1 => Box::new(Lease::new(config, instance)),
            3 if self.elects => Box::new(QuorumElection::<3>::new(config, instance)),
            3 => Box::new(Quorum::<3>::new(config, instance)),
            4 => Box::new(Quorum::<4>::new(config, instance)),
            5 => Box::new(Quorum::<5>::new(config, instance)),
            _ => Box::new(Quorum::<9>::new(config, instance)),
        }
    }

    /// Returns enough time for the round trips of any step, even if nodes are asked one by one.
    pub(super) fn round_trips(&self) -> Micros {
        SECONDS.max(8 * self.store.nodes() as u64 * self.latency)
    }

    pub(super) fn monitor(&self) -> Monitor {
        // The drift bound and the margins are the documented defaults.
        let settings = Settings {
            ttl: Duration::from_micros(TTL),
            grace: Duration::from_micros(GRACE),
            drift_ppm: 1_000,
            margin: Duration::from_millis(2),
        };
        match self.store.nodes() {
            1 => Monitor::lease(settings),
            nodes => Monitor::quorum(settings, nodes),
        }
    }

    pub(super) fn health(&self, now: Micros) -> &[Health] {
        &self.health[(now / PHASE) as usize]
    }

    /// Returns the largest number of nodes that have had this health at once, from `start` to
    /// `end`.
    pub(super) fn count(&self, health: Health, start: Micros, end: Micros) -> u64 {
        let phases = self.health[(start / PHASE) as usize..=(end / PHASE) as usize].iter();
        let counts = phases.map(|nodes| nodes.iter().filter(|node| **node == health).count());
        counts.max().unwrap_or(0) as u64
    }
}

impl StoreKind {
    pub(super) const fn nodes(self) -> usize {
        if let Self::Quorum { nodes } = self { nodes } else { 1 }
    }
}

/// Returns the health of `nodes` nodes, of which at most `down` are not up.
fn outage(random: &mut Random, nodes: usize, down: usize) -> Vec<Health> {
    let mut health = vec![Health::Up; nodes];
    for _ in 0..down {
        let node = random.between(0, nodes as u64 - 1) as usize;
        health[node] = random.pick(&[Health::Silent, Health::Refusing]);
    }
    health
}
