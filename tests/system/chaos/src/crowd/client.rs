//! A process with one client of the store, through which many tasks wait for the lock.

use std::{future::pending, io, sync::Arc, time::Duration};

use anyhow::{Result, bail};
use fastrand::Rng;
use rustix::process::{Signal, set_parent_process_death_signal};
use tenure::{Guard, Lock};
use tokio::{
    runtime::Runtime,
    sync::Barrier,
    task::JoinSet,
    time::{sleep, timeout},
};

use super::LOCK;
use crate::{
    log::{Act, Event},
    stores::{Location, connect, retry},
};

/// A command to a client, sent as one line of its standard input.
#[derive(Clone, Copy)]
pub(super) struct Round {
    pub(super) waiters: usize,
    pub(super) ttl: Duration,
    /// Whether the first waiter to get the lock keeps it forever.
    pub(super) keeps: bool,
}

impl Round {
    pub(super) fn line(self) -> String {
        format!("{} {} {}\n", self.waiters, self.ttl.as_secs(), self.keeps)
    }

    fn parse(line: &str) -> Result<Self> {
        let words: Vec<_> = line.split(' ').collect();
        let [waiters, ttl, keeps] = words[..] else { bail!("no round: {line}") };
        let ttl = Duration::from_secs(ttl.parse()?);
        Ok(Self { waiters: waiters.parse()?, ttl, keeps: keeps.parse()? })
    }
}

/// Runs a client. `job` is the store, its ports, its folder and a seed.
///
/// When its standard input ends, it drops the store but keeps running.
pub(super) fn main(job: &[String]) -> Result<()> {
    let [store, ports, folder, seed] = job else { bail!("not four arguments") };
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let location = Location::from_args(ports, folder)?;
    let runtime = Runtime::new()?;
    let mut rng = Rng::with_seed(seed.parse()?);
    let store = runtime.block_on(retry(async || connect(store, &location).await));

    for line in io::stdin().lines() {
        let round = Round::parse(&line?)?;
        let lock = Lock::builder(Arc::clone(&store), LOCK).ttl(round.ttl).build()?;
        runtime.block_on(play(round, &lock, &mut rng));
    }

    drop(store);
    runtime.block_on(pending())
}

/// Lets each waiter hold the lock once. Before and after that, each makes an attempt that it soon
/// abandons.
async fn play(round: Round, lock: &Lock, rng: &mut Rng) {
    let mut waiters = JoinSet::new();
    let barrier = Arc::new(Barrier::new(round.waiters));
    for _ in 0..round.waiters {
        let mut waiter = Waiter { lock: lock.clone(), rng: rng.fork(), keeps: false };
        let barrier = Arc::clone(&barrier);
        waiters.spawn(async move {
            waiter.try_briefly().await;
            if barrier.wait().await.is_leader() {
                println!("{}", Event::now(Act::Waits, "-", "-"));
            }
            waiter.keeps = round.keeps;
            waiter.wait_and_hold().await;
            waiter.try_briefly().await;
        });
    }
    waiters.join_all().await;
    println!("{}", Event::now(Act::Ends, "-", "-"));
}

struct Waiter {
    lock: Lock,
    rng: Rng,
    keeps: bool,
}

impl Waiter {
    async fn wait_and_hold(&mut self) {
        match self.lock.acquire().await {
            Ok(guard) => self.hold(guard).await,
            Err(error) => panic!("one that would wait for ever was sent away: {error}"),
        }
    }

    /// Tries to acquire in one of three ways, and gives up after at most 256 ms.
    async fn try_briefly(&mut self) {
        // The timeout falls anywhere from within the first request to well into the wait.
        let limit = Duration::from_millis(1 << self.rng.u8(..9));
        let guard = match self.rng.u8(..3) {
            0 => self.lock.try_acquire().await.ok(),
            1 => self.lock.acquire_timeout(limit).await.ok(),
            _ => timeout(limit, self.lock.acquire()).await.ok().and_then(Result::ok),
        };
        if let Some(guard) = guard {
            self.hold(guard).await;
        }
    }

    async fn hold(&mut self, guard: Guard) {
        let report = |act| {
            // Timed before the check: a lease that is valid afterwards was valid then.
            let event = Event::now(act, "-", guard.token());
            if guard.held().is_some() {
                println!("{event}");
            }
        };
        report(Act::Holds);
        report(Act::Valid);
        sleep(Duration::from_millis(1)).await;
        report(Act::Valid);
        if self.keeps {
            report(Act::Stops);
            pending::<()>().await;
        }
        // Otherwise the guard is released by being dropped.
        if self.rng.bool() {
            guard.release().await;
        }
    }
}
