use std::{collections::BTreeSet, env, fs, ops::Range, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use rustix::process::Signal;
use tempfile::TempDir;
use tenure::{Lock, Token};
use tenure_catalogue::{Deployment, Entry};
use tenure_servers::{Proxy, Server, redis::cli, redis_sentinel};
use tokio::{
    io::AsyncWriteExt as _,
    process::Command,
    task::block_in_place,
    time::{sleep, timeout},
};

use crate::{
    crew::Crew,
    faults::{self, Fault, Targets},
    log::{Act, Event, now},
    picture,
    stores::{LOCK, Place, SLACK, TERM, connect, pace, prepare, register},
    verdict::{self, token},
    worker::{ROLE, UNFENCED, desk},
};

const WORKERS: usize = 8;

/// The store whose server is made to forget everything.
const FLUSHED: &str = "redis";

/// Where its counter begins, as that of a server which has been in use. Counted anew from 1 it then repeats no token of
/// this run before it is put right: no fence tells two holders of one token apart (`Fencing::LostWithData`).
const IN_USE: u64 = 1_000_000;

/// The judge's token: nobody writes after it. A higher one Azurite would round, as JavaScript does.
const LAST: Token = Token::new(1 << 52).expect("a token");

/// What is tried, and for how long.
pub(crate) struct Plan {
    pub(crate) store: &'static Entry,
    pub(crate) seed: u64,
    pub(crate) seconds: u64,
    /// The port of the Postgres that everybody writes to.
    pub(crate) resource: u16,
}

/// Has the workers suffer, and judges what they left. The picture is drawn of a failure, too.
pub(crate) async fn run(plan: Plan) -> Result<()> {
    let started = now();
    let mut scene = Scene::start(&plan).await?;
    let suffering = scene.play(&plan).await;
    let events = scene.crew.log.events().clone();
    let mut overwritten = BTreeSet::new();
    let outcome = match suffering {
        Ok(free_after) => scene.judge(&plan, free_after, &events, &mut overwritten).await,
        Err(error) => Err(error),
    };
    let picture = picture::draw(&plan, started, &events, &scene.crew.suffered, &overwritten)?;
    outcome.with_context(|| format!("seed {}, {}", plan.seed, picture.display()))
}

/// The servers, and who uses them.
struct Scene {
    store: &'static str,
    folder: TempDir,
    crew: Crew,
    /// The one that the store grants.
    term: Duration,
    /// The names of the registers.
    registers: Vec<&'static str>,
    /// What was in the store's register when the server forgot it.
    flushed: Vec<String>,
    /// When terms may last that the server forgot.
    forgotten: Range<u64>,
    /// What its counter was put right to.
    mended: u64,
}

impl Scene {
    async fn start(plan: &Plan) -> Result<Self> {
        let Deployment { servers, folder, .. } = block_in_place(|| plan.store.start())?;
        let (store, resource) = (plan.store.name, plan.resource);
        let place = Place::of(&servers, folder.path());
        prepare(store, &place).await?;
        let (client, register) = (connect(store, &place).await?, register(store, &place).await?);
        let term = pace(store).0.max(client.profile().terms.0);
        let registers = desk(store, register, resource).iter().map(|(name, _)| *name).collect();
        if store == FLUSHED {
            set_counter(&servers[0], IN_USE)?;
        }
        let path = folder.path().display().to_string();
        let hire = move |ports: &[u16], number: usize| {
            let place = Place { ports: ports.to_vec(), folder: path.clone() };
            let mut command = Command::new(env::current_exe()?);
            command.args([ROLE, store]).args(place.words());
            command.args([resource.to_string(), number.to_string()]);
            Ok(command)
        };
        let crew = Crew::of(WORKERS, servers, Box::new(hire)).await?;
        Ok(Self {
            store,
            folder,
            crew,
            term,
            registers,
            flushed: Vec::new(),
            forgotten: 0..0,
            mended: 0,
        })
    }

    /// All faults, and the end. How long the lock was not to be had then.
    async fn play(&mut self, plan: &Plan) -> Result<Duration> {
        self.depose_a_writer().await?;
        let failover = self.store == "redis-sentinel";
        let targets = Targets {
            workers: WORKERS,
            // Not the Sentinel, which comes last: after a pause it promotes nothing for 30 s.
            servers: self.crew.servers.len() - usize::from(failover),
            term: self.term,
            restart: plan.store.traits.served,
            flush: self.store == FLUSHED,
            failover,
        };
        for (pause, fault) in faults::plan(plan.seed, plan.seconds, targets) {
            sleep(pause).await;
            let suffered = if matches!(fault, Fault::Flush) {
                self.flush().await
            } else if matches!(fault, Fault::Failover) {
                self.fail_over().await
            } else {
                self.crew.suffer(fault).await
            };
            suffered.with_context(|| format!("{fault:?}"))?;
        }
        self.recover().await?;
        self.end().await
    }

    /// Reads the registers, and says what is in them.
    async fn judge(
        &self,
        plan: &Plan,
        free_after: Duration,
        events: &[(usize, Event)],
        overwritten: &mut BTreeSet<String>,
    ) -> Result<()> {
        let register = register(self.store, &self.place()).await?;
        let fenced: Vec<_> =
            events.iter().filter(|(_, event)| !self.had_no_fence(event)).cloned().collect();
        let mut story = String::new();
        for (name, mut register) in desk(self.store, register, plan.resource) {
            let mut texts = if name == "store" { self.flushed.clone() } else { Vec::new() };
            texts.push(register.read(LAST).await?);
            if name == UNFENCED {
                *overwritten = verdict::count(name, &texts, events).overwritten;
            } else {
                let written = verdict::judge(name, &texts, &fenced)?.written.len();
                story.push_str(&format!("{written} writes in {name}, "));
            }
        }
        let terms = verdict::exclusive(events, &self.forgotten)?;
        story.push_str(&format!("{terms} terms one by one, "));
        let (lost, seconds) = (overwritten.len(), free_after.as_secs_f64());
        println!("{}: {story}{lost} lost without a fence; free after {seconds:.1} s", self.store);
        ensure!(lost > 0, "nothing was overwritten without a fence, so this shows nothing");
        ensure!(free_after < self.term + SLACK, "the lock was free only after {free_after:?}");
        Ok(())
    }

    /// The store without proxies.
    fn place(&self) -> Place {
        Place::of(&self.crew.servers, self.folder.path())
    }

    /// Stops a holder between its last look at the lease and its write, until another one has written. Each
    /// fence must then refuse it.
    async fn depose_a_writer(&mut self) -> Result<()> {
        const WRITER: usize = 0;
        let log = Arc::clone(&self.crew.log);
        let input = self.crew.workers[WRITER].process.stdin.as_mut().context("no input")?;
        input.write_all(b"stop\n").await?;
        let stopped = |place, event: &Event| place == WRITER && event.act == Act::Stops;
        let from = log.until(0, "a holder stopped", stopped).await?;
        self.crew.suffered.push((now(), Fault::Stop { worker: WRITER, time: self.term }));
        // A session goes on as long as its connection does, and a file's lock as long as the file.
        self.crew.proxies[WRITER].iter().for_each(Proxy::cut);
        if self.store == "file" {
            fs::remove_file(self.folder.path().join("locks").join(LOCK).with_extension("lock"))?;
        }
        self.all_are_written().await?;
        self.crew.workers[WRITER].signal(Signal::CONT);
        for &name in &self.registers {
            let answered = |place, event: &Event| {
                place == WRITER
                    && event.register == name
                    && matches!(event.act, Act::Wrote | Act::Refused)
            };
            let next =
                log.until(from, &format!("the stopped one wrote to {name}"), answered).await?;
            let taken = log.events()[next - 1].1.act == Act::Wrote;
            ensure!(!taken || name == UNFENCED, "{name}: the fence took a deposed holder's write");
        }
        Ok(())
    }

    /// Waits for a write to each register. By the clock: an earlier one may be heard of only now.
    async fn all_are_written(&self) -> Result<()> {
        let (from, since) = (self.crew.log.events().len(), now());
        for &name in &self.registers {
            let wrote = |_, event: &Event| {
                event.act == Act::Wrote && event.register == name && event.micros > since
            };
            self.crew.log.until(from, &format!("somebody wrote to {name}"), wrote).await?;
        }
        Ok(())
    }

    async fn flush(&mut self) -> Result<()> {
        let from = now();
        self.crew.suffered.push((from, Fault::Flush));
        let flush = "local text = redis.call('GET', KEYS[1]) redis.call('FLUSHALL') return text";
        self.flushed.push(cli(&self.crew.servers[0], &["EVAL", flush, "1", "register"])?);
        self.forgotten = from..now() + u64::try_from(TERM.as_micros())?;
        sleep(Duration::from_secs(1)).await;
        let tokens = self
            .crew
            .log
            .events()
            .iter()
            .map(|(_, event)| token(&event.entry))
            .collect::<Result<Vec<_>>>();
        // Some may have been given that were not told yet.
        self.mended = tokens?.into_iter().max().unwrap_or_default() + 1_000;
        set_counter(&self.crew.servers[0], self.mended)
    }

    /// The replica may not know the last lease, so two may hold the lock for one TTL. Their tokens
    /// follow the clock, and the fenced register must still lose nothing.
    async fn fail_over(&mut self) -> Result<()> {
        let from = now();
        self.crew.suffered.push((from, Fault::Failover));
        let [primary, replica, sentinel] = &mut self.crew.servers[..] else {
            bail!("a failover needs a primary, a replica and a Sentinel");
        };
        let detect_in = |millis| {
            cli(
                sentinel,
                &["SENTINEL", "SET", redis_sentinel::NAME, "down-after-milliseconds", millis],
            )
        };
        primary.kill();
        detect_in("1000")?;
        let promoted = async {
            let named =
                || cli(sentinel, &["SENTINEL", "GET-MASTER-ADDR-BY-NAME", redis_sentinel::NAME]);
            while !named()?.ends_with(&replica.port().to_string()) {
                sleep(Duration::from_millis(100)).await;
            }
            anyhow::Ok(())
        };
        timeout(6 * SLACK, promoted).await.context("the replica was not promoted")??;
        detect_in("60000")?;
        self.forgotten = from..now() + u64::try_from(TERM.as_micros())?;
        block_in_place(|| primary.restart())?;
        self.all_are_written().await
    }

    /// Whether this is a write that no fence kept: the one in the store was forgotten with all else, and stands again
    /// from the first token of the counter that was put right.
    fn had_no_fence(&self, event: &Event) -> bool {
        (event.act, event.register.as_str()) == (Act::Wrote, "store")
            && event.micros >= self.forgotten.start
            && token(&event.entry).is_ok_and(|token| token <= self.mended)
    }

    /// Ends the trouble, and waits until everybody has written again.
    async fn recover(&self) -> Result<()> {
        self.crew.recover();
        let from = self.crew.log.events().len();
        for worker in 0..WORKERS {
            let wrote = |place, event: &Event| {
                place == worker && event.act == Act::Wrote && event.register == "postgres"
            };
            let what = format!("worker {} wrote after all that", worker + 1);
            self.crew.log.until(from, &what, wrote).await?;
        }
        // A cluster's node that has the register may be back later than the lock's.
        self.all_are_written().await
    }

    /// Kills all workers where they are. How long the lock was not to be had then.
    async fn end(&mut self) -> Result<Duration> {
        let killed = self.crew.dismiss().await?;
        let client = connect(self.store, &self.place()).await?;
        let lock = Lock::builder(client, LOCK).ttl(pace(self.store).0).build()?;
        let guard = lock.acquire_timeout(Duration::from_secs(60)).await?;
        let free_after = Duration::from_micros(now() - killed);
        guard.release().await;
        Ok(free_after)
    }
}

fn set_counter(redis: &Server, token: u64) -> Result<()> {
    cli(redis, &["SET", "__tenure:1:token", &token.to_string()]).map(drop)
}
