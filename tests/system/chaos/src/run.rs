//! The main run: writers share one lock while faults are injected, and their registers are checked.

use std::{collections::BTreeSet, env, fs, ops::Range, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use rustix::process::Signal;
use tempfile::TempDir;
use tenure::{Lock, Token};
use tenure_catalogue::{Deployment, Entry};
use tenure_servers::{Proxy, redis::cli, redis_sentinel};
use tokio::{
    io::AsyncWriteExt as _,
    process::Command,
    task::block_in_place,
    time::{sleep, timeout},
};

use crate::{
    faults::{self, Fault, Targets},
    log::{Act, Event, now},
    picture,
    stores::{LOCK, Location, SLACK, TTL, connect, pace, prepare, register},
    testbed::Testbed,
    verdict::{self, token},
    worker::{ROLE, UNFENCED, all_registers},
};

const WORKERS: usize = 8;

/// The store whose server is flushed during the run.
const FLUSHED: &str = "redis";

/// The token of the final read, after which nobody can write. Azurite would round a higher one, as
/// JavaScript does.
const FINAL_TOKEN: Token = Token::new(1 << 52).expect("a token");

/// The parameters of a run.
pub(crate) struct Plan {
    pub(crate) store: &'static Entry,
    pub(crate) seed: u64,
    pub(crate) seconds: u64,
    /// The port of the PostgreSQL server that all workers write to.
    pub(crate) resource: u16,
}

/// Injects the faults, checks the registers, and draws a picture of the run, even if it fails.
pub(crate) async fn run(plan: Plan) -> Result<()> {
    let started = now();
    let mut scenario = Scenario::start(&plan).await?;
    let played = scenario.play(&plan).await;

    let events = scenario.testbed.log.events().clone();
    let mut overwritten = BTreeSet::new();
    let outcome = match played {
        Ok(free_after) => scenario.judge(&plan, free_after, &events, &mut overwritten).await,
        Err(error) => Err(error),
    };

    let picture = picture::draw(&plan, started, &events, &scenario.testbed.faults, &overwritten)?;
    outcome.with_context(|| format!("seed {}, {}", plan.seed, picture.display()))
}

/// The state of a run: its servers and workers, and what the faults have destroyed.
struct Scenario {
    store: &'static str,
    folder: TempDir,
    testbed: Testbed,
    /// The TTL that the store grants.
    ttl: Duration,
    /// The names of the registers.
    registers: Vec<&'static str>,
    /// The contents of the store's register at each flush.
    flushed: Vec<String>,
    /// The period, in microseconds, in which a lease that the server has lost may still be in use.
    unsafe_period: Range<u64>,
    /// The last token before the flush.
    last_flushed_token: u64,
}

impl Scenario {
    async fn start(plan: &Plan) -> Result<Self> {
        let Deployment { servers, folder, .. } = block_in_place(|| plan.store.start())?;
        let store = plan.store.name;
        let resource = plan.resource;
        let location = Location::of(&servers, folder.path());
        prepare(store, &location).await?;

        let client = connect(store, &location).await?;
        let register = register(store, &location).await?;
        let (min_ttl, _) = client.profile().terms;
        let ttl = pace(store).ttl.max(min_ttl);
        let registers =
            all_registers(store, register, resource).iter().map(|(name, _)| *name).collect();

        let path = folder.path().display().to_string();
        let worker_command = move |ports: &[u16], number: usize| {
            let location = Location { ports: ports.to_vec(), folder: path.clone() };
            let mut command = Command::new(env::current_exe()?);
            command.args([ROLE, store]).args(location.to_args());
            command.args([resource.to_string(), number.to_string()]);
            Ok(command)
        };
        let testbed = Testbed::start(WORKERS, servers, Box::new(worker_command)).await?;
        Ok(Self {
            store,
            folder,
            testbed,
            ttl,
            registers,
            flushed: Vec::new(),
            unsafe_period: 0..0,
            last_flushed_token: 0,
        })
    }

    /// Injects all faults, then kills the workers. Returns how long the lock then stayed held.
    async fn play(&mut self, plan: &Plan) -> Result<Duration> {
        self.depose_a_writer().await?;

        let failover = self.store == "redis-sentinel";
        let targets = Targets {
            workers: WORKERS,
            // The Sentinel, which is last, is spared: after a pause it promotes nothing for 30 s.
            servers: self.testbed.servers.len() - usize::from(failover),
            ttl: self.ttl,
            restart: plan.store.traits.served,
            flush: self.store == FLUSHED,
            failover,
        };
        for (pause, fault) in faults::plan(plan.seed, plan.seconds, targets) {
            sleep(pause).await;
            let outcome = if matches!(fault, Fault::Flush) {
                self.flush()
            } else if matches!(fault, Fault::Failover) {
                self.fail_over().await
            } else {
                self.testbed.inject(fault).await
            };
            outcome.with_context(|| format!("{fault:?}"))?;
        }

        self.recover().await?;
        self.end().await
    }

    /// Reads and checks the registers, and prints a summary. Sets `overwritten` to the entries that
    /// the unfenced register lost.
    async fn judge(
        &self,
        plan: &Plan,
        free_after: Duration,
        events: &[(usize, Event)],
        overwritten: &mut BTreeSet<String>,
    ) -> Result<()> {
        let register = register(self.store, &self.location()).await?;
        let fenced: Vec<_> =
            events.iter().filter(|(_, event)| !self.was_unfenced(event)).cloned().collect();
        let mut summary = String::new();
        for (name, mut register) in all_registers(self.store, register, plan.resource) {
            let mut texts = if name == "store" { self.flushed.clone() } else { Vec::new() };
            texts.push(register.read(FINAL_TOKEN).await?);
            if name == UNFENCED {
                *overwritten = verdict::count(name, &texts, events).overwritten;
            } else {
                let written = verdict::judge(name, &texts, &fenced)?.written.len();
                summary.push_str(&format!("{written} writes in {name}, "));
            }
        }

        let leases = verdict::exclusive(events, &self.unsafe_period)?;
        summary.push_str(&format!("{leases} terms one by one, "));
        let lost = overwritten.len();
        let seconds = free_after.as_secs_f64();
        println!("{}: {summary}{lost} lost without a fence; free after {seconds:.1} s", self.store);

        ensure!(lost > 0, "nothing was overwritten without a fence, so this shows nothing");
        ensure!(free_after < self.ttl + SLACK, "the lock was free only after {free_after:?}");
        Ok(())
    }

    /// Returns the store's location, without proxies.
    fn location(&self) -> Location {
        Location::of(&self.testbed.servers, self.folder.path())
    }

    /// Suspends a holder between its last check of the lease and its write, until another holder
    /// has written. Each fence must then refuse its write.
    async fn depose_a_writer(&mut self) -> Result<()> {
        const WRITER: usize = 0;
        let log = Arc::clone(&self.testbed.log);
        let input = self.testbed.workers[WRITER].process.stdin.as_mut().context("no input")?;
        input.write_all(b"stop\n").await?;
        let stopped = |worker, event: &Event| worker == WRITER && event.act == Act::Stops;
        let from = log.until(0, "a holder stopped", stopped).await?;
        self.testbed.faults.push((now(), Fault::Stop { worker: WRITER, time: self.ttl }));

        // A session lock lasts as long as its connection, and a file lock as long as its file.
        self.testbed.proxies[WRITER].iter().for_each(Proxy::cut);
        if self.store == "file" {
            fs::remove_file(self.folder.path().join("locks").join(LOCK).with_extension("lock"))?;
        }
        self.wait_for_writes().await?;

        self.testbed.workers[WRITER].signal(Signal::CONT);
        for &name in &self.registers {
            let answered = |worker, event: &Event| {
                worker == WRITER
                    && event.register == name
                    && matches!(event.act, Act::Wrote | Act::Refused)
            };
            let next =
                log.until(from, &format!("the stopped one wrote to {name}"), answered).await?;
            let (_, answer) = log.events()[next - 1].clone();
            let is_refused = answer.act != Act::Wrote;
            ensure!(
                is_refused || name == UNFENCED,
                "{name}: the fence took a deposed holder's write"
            );
        }
        Ok(())
    }

    /// Waits for a new write to each register. It compares timestamps, because an older write may
    /// be reported late.
    async fn wait_for_writes(&self) -> Result<()> {
        let from = self.testbed.log.events().len();
        let since = now();
        for &name in &self.registers {
            let wrote = |_, event: &Event| {
                event.act == Act::Wrote && event.register == name && event.micros > since
            };
            self.testbed.log.until(from, &format!("somebody wrote to {name}"), wrote).await?;
        }
        Ok(())
    }

    /// Deletes all of the server's data.
    fn flush(&mut self) -> Result<()> {
        let from = now();
        self.testbed.faults.push((from, Fault::Flush));
        let flush = "local token, text = redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2]) \
                     redis.call('FLUSHALL') return token .. ' ' .. (text or '')";
        let command = ["EVAL", flush, "2", "__tenure:1:token", "register"];
        let reply = cli(&self.testbed.servers[0], &command)?;

        let (token, text) = reply.split_once(' ').unwrap_or((&reply, ""));
        self.last_flushed_token = token.parse()?;
        self.flushed.push(text.to_owned());
        self.unsafe_period = from..now() + u64::try_from(TTL.as_micros())?;
        Ok(())
    }

    /// Kills the primary, and waits until its replica is promoted.
    ///
    /// The replica may not know the last lease, so two may hold the lock for one TTL. Their tokens
    /// follow the clock, and the fenced register must still lose nothing.
    async fn fail_over(&mut self) -> Result<()> {
        let from = now();
        self.testbed.faults.push((from, Fault::Failover));
        let [primary, replica, sentinel] = &mut self.testbed.servers[..] else {
            bail!("a failover needs a primary, a replica and a Sentinel");
        };
        let set_down_after = |millis| {
            cli(
                sentinel,
                &["SENTINEL", "SET", redis_sentinel::NAME, "down-after-milliseconds", millis],
            )
        };

        primary.kill();
        set_down_after("1000")?;
        let promoted = async {
            let named =
                || cli(sentinel, &["SENTINEL", "GET-MASTER-ADDR-BY-NAME", redis_sentinel::NAME]);
            while !named()?.ends_with(&replica.port().to_string()) {
                sleep(Duration::from_millis(100)).await;
            }
            anyhow::Ok(())
        };
        timeout(6 * SLACK, promoted).await.context("the replica was not promoted")??;

        set_down_after("60000")?;
        self.unsafe_period = from..now() + u64::try_from(TTL.as_micros())?;
        block_in_place(|| primary.restart())?;
        self.wait_for_writes().await
    }

    /// Returns whether `event` is a write that no fence protected. A flush deletes the store's
    /// fence, which works again from the next token.
    fn was_unfenced(&self, event: &Event) -> bool {
        event.act == Act::Wrote
            && event.register == "store"
            && event.micros >= self.unsafe_period.start
            && token(&event.entry).is_ok_and(|token| token <= self.last_flushed_token)
    }

    /// Ends all faults, and waits until every worker has written again.
    async fn recover(&self) -> Result<()> {
        self.testbed.recover();
        let from = self.testbed.log.events().len();
        for worker in 0..WORKERS {
            let wrote = |writer, event: &Event| {
                writer == worker && event.act == Act::Wrote && event.register == "postgres"
            };
            let what = format!("worker {} wrote after all that", worker + 1);
            self.testbed.log.until(from, &what, wrote).await?;
        }
        // In a cluster, the register's node may recover later than the lock's.
        self.wait_for_writes().await
    }

    /// Kills all workers, and returns how long it then takes to acquire the lock.
    async fn end(&mut self) -> Result<Duration> {
        let killed = self.testbed.kill_workers().await?;
        let client = connect(self.store, &self.location()).await?;
        let lock = Lock::builder(client, LOCK).ttl(pace(self.store).ttl).build()?;
        let guard = lock.acquire_timeout(Duration::from_secs(60)).await?;
        let free_after = Duration::from_micros(now() - killed);
        guard.release().await;
        Ok(free_after)
    }
}
