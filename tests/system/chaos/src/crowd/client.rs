//! A process with one client of the store, and many who want the lock through it.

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
    stores::{Place, connect, retry},
};

/// What a client is told to do: a line of its standard input.
#[derive(Clone, Copy)]
pub(super) struct Round {
    pub(super) waiters: usize,
    pub(super) term: Duration,
    /// Whoever gets the lock keeps it for ever.
    pub(super) keeps: bool,
}

impl Round {
    pub(super) fn line(self) -> String {
        format!("{} {} {}\n", self.waiters, self.term.as_secs(), self.keeps)
    }

    fn read(line: &str) -> Result<Self> {
        let words: Vec<_> = line.split(' ').collect();
        let [waiters, term, keeps] = words[..] else { bail!("no round: {line}") };
        let term = Duration::from_secs(term.parse()?);
        Ok(Self { waiters: waiters.parse()?, term, keeps: keeps.parse()? })
    }
}

/// Arguments: the store, its ports, its folder, a seed. When its standard input ends it drops the store, and lives on.
pub(super) fn main(job: &[String]) -> Result<()> {
    let [store, ports, folder, seed] = job else { bail!("not four arguments") };
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let (place, runtime) = (Place::read(ports, folder)?, Runtime::new()?);
    let mut chance = Rng::with_seed(seed.parse()?);
    let store = runtime.block_on(retry(async || connect(store, &place).await));
    for line in io::stdin().lines() {
        let round = Round::read(&line?)?;
        let lock = Lock::builder(Arc::clone(&store), LOCK).ttl(round.term).build()?;
        runtime.block_on(play(round, &lock, &mut chance));
    }
    drop(store);
    runtime.block_on(pending())
}

/// Each has a turn, and before and after it makes an attempt that it soon gives up.
async fn play(round: Round, lock: &Lock, chance: &mut Rng) {
    let (mut waiters, together) = (JoinSet::new(), Arc::new(Barrier::new(round.waiters)));
    for _ in 0..round.waiters {
        let mut waiter = Waiter { lock: lock.clone(), chance: chance.fork(), keeps: false };
        let together = Arc::clone(&together);
        waiters.spawn(async move {
            waiter.impatiently().await;
            if together.wait().await.is_leader() {
                println!("{}", Event::now(Act::Waits, "-", "-"));
            }
            waiter.keeps = round.keeps;
            waiter.patiently().await;
            waiter.impatiently().await;
        });
    }
    waiters.join_all().await;
    println!("{}", Event::now(Act::Ends, "-", "-"));
}

struct Waiter {
    lock: Lock,
    chance: Rng,
    keeps: bool,
}

impl Waiter {
    async fn patiently(&mut self) {
        match self.lock.acquire().await {
            Ok(guard) => self.hold(guard).await,
            Err(error) => panic!("one that would wait for ever was sent away: {error}"),
        }
    }

    async fn impatiently(&mut self) {
        // From the middle of its first request to well into the wait.
        let patience = Duration::from_millis(1 << self.chance.u8(..9));
        let guard = match self.chance.u8(..3) {
            0 => self.lock.try_acquire().await.ok(),
            1 => self.lock.acquire_timeout(patience).await.ok(),
            _ => timeout(patience, self.lock.acquire()).await.ok().and_then(Result::ok),
        };
        if let Some(guard) = guard {
            self.hold(guard).await;
        }
    }

    async fn hold(&mut self, guard: Guard) {
        let say = |act| {
            // Of a moment before the look at the lease: what is valid afterwards was so then.
            let event = Event::now(act, "-", guard.token());
            if guard.held().is_some() {
                println!("{event}");
            }
        };
        say(Act::Holds);
        say(Act::Valid);
        sleep(Duration::from_millis(1)).await;
        say(Act::Valid);
        if self.keeps {
            say(Act::Stops);
            pending::<()>().await;
        }
        if self.chance.bool() {
            guard.release().await;
        }
    }
}
