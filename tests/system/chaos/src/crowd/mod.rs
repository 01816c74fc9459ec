//! Five hundred tasks in twenty processes wait for one lock, and two of the processes are killed.
//! The others must get the lock one at a time, and afterwards nothing may be left in the store.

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
    log::{Act, Event},
    stores::{Location, SLACK, connect, prepare, retry},
    testbed::Testbed,
    trials, verdict,
};

/// The first argument of a run, and of the processes that it starts.
pub(crate) const ROLE: &str = "crowd";
const CLIENT: &str = "client";

const CLIENTS: usize = 20;
const LOCK: &str = "room";

/// The round with the most waiters. Its TTL is long enough that renewing their places does not take
/// all of the server's time.
const STORM: Round = Round { waiters: 25, ttl: Duration::from_secs(8), keeps: false };
/// A round whose TTL outlasts the test, so that anything left behind does not expire.
const CALM: Round = Round { waiters: 3, ttl: Duration::from_secs(300), keeps: false };

/// Runs the test. `args` is `[--store NAME] [--seed N]`.
pub(crate) fn main(args: &[String]) -> Result<ExitCode> {
    if let Some((role, job)) = args.split_first()
        && role == CLIENT
    {
        return client::main(job).map(|()| ExitCode::SUCCESS);
    }

    let mut only = None;
    let mut seed = fastrand::u64(..1_000_000);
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
    let mut scenario = Scenario::start(store.name, servers, folder.path(), seed).await?;
    scenario.storm().await?;
    scenario.kill_last_user().await?;
    // The other clients keep running, because an exit would clean up what a process has leaked.
    let clients = scenario.living.len();
    let allowed = Allowed { clients, spare_leases: 0, sessions: clients };
    scenario.nothing_remains(allowed).await.context("after the kills")?;

    let living = scenario.living.clone();
    let from = scenario.begin(CALM, &living).await?;
    scenario.wait_for_all(from, &living, Act::Ends).await?;
    // Each waiter makes three attempts. An abandoned attempt's lease may not be reusable yet when
    // the next begins.
    let allowed = Allowed { spare_leases: clients * CALM.waiters * 3, ..allowed };
    scenario.nothing_remains(allowed).await.context("within a term")?;

    // Closing its input makes a client drop its store.
    for client in &mut scenario.testbed.workers {
        client.process.stdin = None;
    }
    scenario.nothing_remains(Allowed { clients: 0, ..allowed }).await.context("without stores")?;
    for client in living {
        ensure!(
            scenario.testbed.workers[client].process.try_wait()?.is_none(),
            "a client has ended"
        );
    }

    let grants = count_exclusive_grants(&scenario.testbed.log.events())?;
    ensure!(grants >= clients * (STORM.waiters + CALM.waiters), "only {grants} turns were seen");
    println!("{}: {grants} turns one by one, and nothing remains", store.name);
    Ok(())
}

struct Scenario {
    store: &'static str,
    location: Location,
    testbed: Testbed,
    /// The clients that have not been killed, in the order in which they are chosen as victims.
    living: Vec<usize>,
    rng: Rng,
}

impl Scenario {
    async fn start(
        store: &'static str,
        servers: Vec<Server>,
        folder: &Path,
        seed: u64,
    ) -> Result<Self> {
        let location = Location::of(&servers, folder);
        prepare(store, &location).await?;

        // Bypass the proxies, so that the connections that a server counts are the clients' own.
        let direct = location.to_args();
        let worker_command = move |_: &[u16], number: usize| {
            let mut command = Command::new(env::current_exe()?);
            command.args([ROLE, CLIENT, store]).args(&direct);
            command.arg(seed.wrapping_add(number as u64).to_string());
            Ok(command)
        };
        let testbed = Testbed::start(CLIENTS, servers, Box::new(worker_command)).await?;

        let mut rng = Rng::with_seed(seed);
        let mut living = Vec::from_iter(0..CLIENTS);
        rng.shuffle(&mut living);
        Ok(Self { store, location, testbed, living, rng })
    }

    /// Makes all clients wait at once, and kills one at a random moment before it has finished.
    async fn storm(&mut self) -> Result<()> {
        let store =
            timeout(SLACK * 6, retry(async || connect(self.store, &self.location).await)).await?;
        // Hold the lock until every client is waiting.
        let guard = Lock::builder(store, LOCK).ttl(STORM.ttl).build()?.acquire().await?;
        let from = self.begin(STORM, &self.living.clone()).await?;
        self.wait_for_all(from, &self.living, Act::Waits).await?;
        guard.release().await;

        let victim = self.living.remove(0);
        let mut next = from;
        for _ in 0..self.rng.usize(..STORM.waiters) {
            next = self.wait_for_all(next, &[victim], Act::Holds).await?;
        }
        self.testbed.workers[victim].signal(Signal::KILL);
        self.wait_for_all(from, &self.living, Act::Ends).await.map(drop)
    }

    /// Kills a client that both holds the lock and waits for it, while no other could clean up.
    async fn kill_last_user(&mut self) -> Result<()> {
        let victim = self.living.remove(0);
        let from = self.begin(Round { keeps: true, ..STORM }, &[victim]).await?;
        self.wait_for_all(from, &[victim], Act::Stops).await?;

        // Check that the count finds a lock in use. Otherwise an empty count would prove nothing.
        let signs =
            remains::signs_of_use(self.store).context("nothing counts what is in this store")?;
        let all_seen = |found: &str| signs.iter().all(|sign| found.contains(sign));
        let seen = self.count_until(Allowed::default(), all_seen).await;
        seen.with_context(|| format!("a count that misses one of {signs:?} now shows nothing"))?;

        self.testbed.workers[victim].signal(Signal::KILL);
        Ok(())
    }

    /// Starts `round` in `clients`. Returns the index that its first event will have.
    async fn begin(&mut self, round: Round, clients: &[usize]) -> Result<usize> {
        let from = self.testbed.log.events().len();
        for &client in clients {
            let input = self.testbed.workers[client].process.stdin.as_mut().context("no input")?;
            input.write_all(round.line().as_bytes()).await?;
        }
        Ok(from)
    }

    /// Waits until each of `clients` has reported `act`, and returns the index of the next event.
    /// It times out only if no client reports anything.
    async fn wait_for_all(&self, mut next: usize, clients: &[usize], act: Act) -> Result<usize> {
        let mut silent = clients.to_vec();
        while !silent.is_empty() {
            let what = format!("the clients {silent:?} said {act:?}");
            next = self.testbed.log.until(next, &what, |_, _| true).await?;
            let (client, event) = &self.testbed.log.events()[next - 1];
            if event.act == act {
                silent.retain(|other| other != client);
            }
        }
        Ok(next)
    }

    async fn nothing_remains(&self, allowed: Allowed) -> Result<()> {
        self.count_until(allowed, str::is_empty).await
    }

    /// Polls the store until `is_expected` accepts the description of what remains in it.
    async fn count_until(
        &self,
        allowed: Allowed,
        is_expected: impl Fn(&str) -> bool,
    ) -> Result<()> {
        /// The longest that anything may legitimately remain. It is the first session of a
        /// ZooKeeper client that asked for another, because a busy server answered too late.
        const LONGEST: Duration = Duration::from_secs(30);
        let limit = Instant::now() + LONGEST + SLACK;
        loop {
            let overdue = Instant::now() > limit;
            let found =
                remains::describe(self.store, &self.testbed.servers, &self.location, allowed)
                    .await?;
            if is_expected(&found) {
                return Ok(());
            }
            ensure!(!overdue, "the store has {found}");
            sleep(Duration::from_millis(250)).await;
        }
    }
}

/// Checks that no grants overlapped and that their tokens rose. Returns the number of grants.
fn count_exclusive_grants(events: &[(usize, Event)]) -> Result<usize> {
    let mut grants = Vec::new();
    for (_, event) in events.iter().filter(|(_, event)| event.act == Act::Holds) {
        grants.push((event.micros, verdict::token(&event.entry)?));
    }
    grants.sort_unstable();

    let unsorted = grants.windows(2).find(|pair| {
        let (_, earlier_token) = pair[0];
        let (_, later_token) = pair[1];
        earlier_token >= later_token
    });
    ensure!(unsorted.is_none(), "a token did not rise: {unsorted:?}");
    verdict::exclusive(events, &(0..0))
}
