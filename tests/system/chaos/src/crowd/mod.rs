//! Five hundred wait for one lock, in twenty processes of which a tenth is killed. The others must have it one by one,
//! and afterwards the store must keep nothing of anybody.

mod client;
mod remains;

use std::{env, path::Path, process::ExitCode, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use fastrand::Rng;
use rustix::process::Signal;
use tenure::Lock;
use tenure_catalogue::{Deployment, Entry};
use tenure_servers::Server;
use tokio::{
    io::AsyncWriteExt as _,
    process::Command,
    task::block_in_place,
    time::{Instant, sleep, timeout},
};

use self::{client::Round, remains::Allowed};
use crate::{
    crew::Crew,
    log::{Act, Event},
    stores::{Place, SLACK, connect, prepare, retry},
    trials, verdict,
};

/// The first argument of a run, and of the processes that it starts.
pub(crate) const ROLE: &str = "crowd";
const CLIENT: &str = "client";

const CLIENTS: usize = 20;
const LOCK: &str = "room";

/// Its term is long enough that keeping all these places is not all that a server does.
const STORM: Round = Round { waiters: 25, term: Duration::from_secs(8), keeps: false };
/// Its term outlasts the test, so what is forgotten does not go away by itself.
const CALM: Round = Round { waiters: 3, term: Duration::from_secs(300), keeps: false };

/// Arguments: `[--store NAME] [--seed N]`.
pub(crate) fn main(args: &[String]) -> Result<ExitCode> {
    if let Some((role, job)) = args.split_first()
        && role == CLIENT
    {
        return client::main(job).map(|()| ExitCode::SUCCESS);
    }
    let (mut only, mut seed) = (None, fastrand::u64(..1_000_000));
    for pair in args.chunks(2) {
        match pair {
            [option, value] if option == "--store" => only = Some(value.as_str()),
            [option, value] if option == "--seed" => seed = value.parse().context("--seed N")?,
            _ => bail!("crowd [--store NAME] [--seed N]"),
        }
    }
    let stores = trials::choose(only, |store| remains::signs_of_use(store).is_some())?;
    println!("seed {seed}");
    let run = move |store| async move { run(store, seed).await.context(format!("seed {seed}")) };
    // One store at a time: its 500 waiters and their server keep a processor busy.
    Ok(trials::run(stores, 1, run))
}

async fn run(store: &'static Entry, seed: u64) -> Result<()> {
    let Deployment { servers, folder, .. } = block_in_place(|| store.start())?;
    let mut scene = Scene::start(store.name, servers, folder.path(), seed).await?;
    scene.storm().await?;
    scene.kill_the_last().await?;
    // The others live: the end of a process would clear away what it had forgotten.
    let clients = scene.living.len();
    let allowed = Allowed { clients, spare_leases: 0, sessions: clients };
    scene.nothing_remains(allowed).await.context("after the kills")?;

    let living = scene.living.clone();
    let from = scene.begin(CALM, &living).await?;
    scene.all_said(from, &living, Act::Ends).await?;
    // One that is given up may not be back yet when the next attempt begins.
    let allowed = Allowed { spare_leases: clients * CALM.waiters * 3, ..allowed };
    scene.nothing_remains(allowed).await.context("within a term")?;

    scene.crew.workers.iter_mut().for_each(|client| client.process.stdin = None);
    scene.nothing_remains(Allowed { clients: 0, ..allowed }).await.context("without stores")?;
    for client in living {
        ensure!(scene.crew.workers[client].process.try_wait()?.is_none(), "a client has ended");
    }
    let turns = one_by_one(&scene.crew.log.events())?;
    ensure!(turns >= clients * (STORM.waiters + CALM.waiters), "only {turns} turns were seen");
    println!("{}: {turns} turns one by one, and nothing remains", store.name);
    Ok(())
}

struct Scene {
    store: &'static str,
    place: Place,
    crew: Crew,
    /// In the order in which they would be killed.
    living: Vec<usize>,
    chance: Rng,
}

impl Scene {
    async fn start(
        store: &'static str,
        servers: Vec<Server>,
        folder: &Path,
        seed: u64,
    ) -> Result<Self> {
        let place = Place::of(&servers, folder);
        prepare(store, &place).await?;
        // Past the proxies: the connections that a server counts are to be the clients' own.
        let direct = place.words();
        let hire = move |_: &[u16], number: usize| {
            let mut command = Command::new(env::current_exe()?);
            command.args([ROLE, CLIENT, store]).args(&direct);
            command.arg(seed.wrapping_add(number as u64).to_string());
            Ok(command)
        };
        let crew = Crew::of(CLIENTS, servers, Box::new(hire)).await?;
        let (mut chance, mut living) = (Rng::with_seed(seed), Vec::from_iter(0..CLIENTS));
        chance.shuffle(&mut living);
        Ok(Self { store, place, crew, living, chance })
    }

    /// All wait at once, and one client is killed at any moment before it is done.
    async fn storm(&mut self) -> Result<()> {
        let store =
            timeout(SLACK * 6, retry(async || connect(self.store, &self.place).await)).await?;
        let door = Lock::builder(store, LOCK).ttl(STORM.term).build()?.acquire().await?;
        let from = self.begin(STORM, &self.living.clone()).await?;
        self.all_said(from, &self.living, Act::Waits).await?;
        door.release().await;

        let (victim, mut next) = (self.living.remove(0), from);
        for _ in 0..self.chance.usize(..STORM.waiters) {
            next = self.all_said(next, &[victim], Act::Holds).await?;
        }
        self.crew.workers[victim].signal(Signal::KILL);
        self.all_said(from, &self.living, Act::Ends).await.map(drop)
    }

    /// A client dies that holds the lock and waits for it, and nobody comes after it who could tidy up.
    async fn kill_the_last(&mut self) -> Result<()> {
        let victim = self.living.remove(0);
        let from = self.begin(Round { keeps: true, ..STORM }, &[victim]).await?;
        self.all_said(from, &[victim], Act::Stops).await?;
        let signs =
            remains::signs_of_use(self.store).context("nothing counts what is in this store")?;
        let all_seen = |found: &str| signs.iter().all(|sign| found.contains(sign));
        let seen = self.count_until(Allowed::default(), all_seen).await;
        seen.with_context(|| format!("a count that misses one of {signs:?} now shows nothing"))?;
        self.crew.workers[victim].signal(Signal::KILL);
        Ok(())
    }

    /// The number of its first event.
    async fn begin(&mut self, round: Round, clients: &[usize]) -> Result<usize> {
        let from = self.crew.log.events().len();
        for &client in clients {
            let input = self.crew.workers[client].process.stdin.as_mut().context("no input")?;
            input.write_all(round.line().as_bytes()).await?;
        }
        Ok(from)
    }

    /// Has patience for as long as anybody says anything. The number of the next event.
    async fn all_said(&self, mut next: usize, clients: &[usize], act: Act) -> Result<usize> {
        let mut silent = clients.to_vec();
        while !silent.is_empty() {
            let what = format!("the clients {silent:?} said {act:?}");
            next = self.crew.log.until(next, &what, |_, _| true).await?;
            let (client, event) = &self.crew.log.events()[next - 1];
            silent.retain(|other| (other, act) != (client, event.act));
        }
        Ok(next)
    }

    async fn nothing_remains(&self, allowed: Allowed) -> Result<()> {
        self.count_until(allowed, str::is_empty).await
    }

    async fn count_until(&self, allowed: Allowed, good: impl Fn(&str) -> bool) -> Result<()> {
        /// The longest that anything may last by right: the first session of a ZooKeeper's client, where a busy server
        /// answered too late and was asked for another.
        const LONGEST: Duration = Duration::from_secs(30);
        let limit = Instant::now() + LONGEST + SLACK;
        loop {
            let overdue = Instant::now() > limit;
            let found = remains::of(self.store, &self.crew.servers, &self.place, allowed).await?;
            if good(&found) {
                return Ok(());
            }
            ensure!(!overdue, "the store has {found}");
            sleep(Duration::from_millis(250)).await;
        }
    }
}

/// How many turns there were, if none overlapped and each had a higher token than the last.
fn one_by_one(events: &[(usize, Event)]) -> Result<usize> {
    let mut grants = Vec::new();
    for (_, event) in events.iter().filter(|(_, event)| event.act == Act::Holds) {
        grants.push((event.micros, verdict::token(&event.entry)?));
    }
    grants.sort_unstable();
    let back = grants.windows(2).find(|pair| pair[0].1 >= pair[1].1);
    ensure!(back.is_none(), "a token did not rise: {back:?}");
    verdict::exclusive(events, &(0..0))
}
