//! Runs the loads of `scenarios.tsv`, whose head describes the columns. This client has only
//! exclusive locks, and polls every store.

use std::cell::RefCell;

use futures_util::future::join_all;
use tenure_lite::{Client, Tokio};

use super::backend::Simulated;
use crate::world::{World, ms, sleep};

const TABLE: &str = include_str!("../../../../../tests/verification/sim-client/scenarios.tsv");
const SEEDS: u64 = 2;

/// `KIND` or `KIND:NUMBER`.
type Choice = (&'static str, u64);

#[derive(Clone)]
struct Load {
    name: &'static str,
    round_trips: Vec<u64>,
    callers: Choice,
    hold: u64,
    wait: Choice,
    length: u64,
    expectations: Vec<Choice>,
}

fn choice(cell: &'static str) -> Choice {
    cell.split_once(':').map_or((cell, 0), |(kind, number)| (kind, number.parse().unwrap()))
}

fn round_trips(group: &str) -> Vec<u64> {
    let (processes, round_trip) = group.split_once('x').unwrap();
    vec![round_trip.parse().unwrap(); processes.parse().unwrap()]
}

fn loads() -> impl Iterator<Item = Load> {
    let rows = TABLE.lines().filter(|line| !line.starts_with('#')).skip(1);
    rows.filter_map(|row| {
        let cells: [_; 9] = row.split('\t').collect::<Vec<_>>().try_into().unwrap();
        let [name, lock, store, processes, callers, hold, wait, length, expect] = cells;
        (lock == "exclusive" && store != "blocking").then(|| Load {
            name,
            round_trips: processes.split(',').flat_map(round_trips).collect(),
            callers: choice(callers),
            hold: hold.parse().unwrap(),
            wait: choice(wait),
            length: length.parse().unwrap(),
            expectations: expect.split(',').map(choice).collect(),
        })
    })
}

/// A call that has got the lock.
struct Served {
    called_at: u64,
    granted_at: u64,
}

struct Process<'a> {
    world: &'a World,
    load: &'a Load,
    locks: Client<World, Simulated>,
    served: RefCell<Vec<Served>>,
}

impl Process<'_> {
    fn around(&self, mean: u64) -> u64 {
        mean / 2 + self.world.below(mean + 1)
    }

    async fn call(&self) {
        let called_at = self.world.millis();
        let work = async |_| {
            self.served.borrow_mut().push(Served { called_at, granted_at: self.world.millis() });
            sleep(self.around(self.load.hold)).await;
        };

        match self.load.wait {
            ("forever", _) => self.locks.with("a", work).await.unwrap(),
            // A call that is dropped takes its attempt with it, which L15 excepts.
            ("timeout" | "cancel", limit) => {
                _ = self.locks.with_timeout("a", ms(limit), work).await
            }
            other => panic!("unknown wait: {other:?}"),
        }
    }

    async fn call_at(&self, time: u64) {
        sleep(time).await;
        self.call().await;
    }

    async fn call_in_a_loop(&self) {
        while self.world.millis() < self.load.length {
            self.call().await;
            sleep(self.around(self.load.hold)).await;
        }
    }

    async fn run(&self) {
        match self.load.callers {
            ("loop", count) => join_all((0..count).map(|_| self.call_in_a_loop())).await,
            ("random", per_second) => {
                let count = per_second * self.load.length / 1_000;
                join_all((0..count).map(|_| self.call_at(self.world.below(self.load.length)))).await
            }
            other => panic!("unknown callers: {other:?}"),
        };
    }
}

/// Returns each process's calls that got the lock, in the order of their grants.
async fn run(load: &Load, seed: u64) -> Vec<Vec<Served>> {
    let world = &World::new(seed);
    world.state().transit = 1;
    let run_process = async |round_trip: &u64| {
        let backend = Simulated { world: world.clone(), delay: round_trip - 2, jitter: 0 };
        let locks = Client::new(world.clone(), backend, Tokio::spawn);
        let process = Process { world, load, locks, served: RefCell::default() };
        process.run().await;
        process.served.take()
    };
    join_all(load.round_trips.iter().map(run_process)).await
}

/// Returns how many grants each process got while callers arrived.
fn shares(load: &Load, processes: &[Vec<Served>]) -> Vec<u64> {
    let is_in_time = |call: &&Served| call.granted_at < load.length;
    processes.iter().map(|served| served.iter().filter(is_in_time).count() as u64).collect()
}

/// Returns the figure that misses `expectation`, if it is missed.
async fn miss(
    load: &Load,
    seed: u64,
    run_of: &[Vec<Served>],
    expectation: Choice,
) -> Option<String> {
    let grants = shares(load, run_of);
    match expectation {
        ("served", percent) => {
            // Nobody gives up while grants are counted.
            let control = Load { wait: ("timeout", load.length), ..load.clone() };
            let possible: u64 = shares(load, &run(&control, seed).await).iter().sum();
            let served: u64 = grants.iter().sum();
            (served == 0 || 100 * served < percent * possible)
                .then(|| format!("{served} of {possible} were served"))
        }
        ("shares", ratio) => {
            let is_unfair =
                grants.iter().max() > grants.iter().min().map(|least| ratio * least).as_ref();
            is_unfair.then(|| format!("the shares are {grants:?}"))
        }
        ("wait", limit) => {
            let waits = run_of.iter().flatten().map(|call| call.granted_at - call.called_at);
            waits.max().filter(|wait| *wait > limit).map(|wait| format!("a call waited {wait} ms"))
        }
        ("order", _) => {
            let in_order = |served: &Vec<Served>| served.is_sorted_by_key(|call| call.called_at);
            (!run_of.iter().all(in_order)).then(|| "a caller was overtaken".into())
        }
        other => panic!("unknown expectation: {other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn serves_the_loads_of_the_table() {
    assert!(loads().count() >= 6);

    let mut misses = Vec::new();
    for load in loads() {
        for seed in 0..SEEDS {
            let processes = run(&load, seed).await;
            for &expectation in &load.expectations {
                let miss = miss(&load, seed, &processes, expectation).await;
                misses.extend(miss.map(|miss| format!("{}, seed {seed}: {miss}", load.name)));
            }
        }
    }
    assert!(misses.is_empty(), "{misses:#?}");
}
