//! What one renewal costs a process that holds many locks: by Tenure, by the raw client's pipeline of
//! one script a lock, and by its one script for all of them. On the Redis of `TENURE_STORE`, which
//! nobody else uses meanwhile.
//!
//! Arguments, each with a default: locks (1000), seconds to hold them each way (60), milliseconds of
//! the term (3000). The processor's time is that of the whole process, and the server counts what was
//! renewed.

use std::{convert::Infallible, env, time::Duration};

use anyhow::{Context as _, Result, bail};
use futures_util::future::try_join_all;
use redis::{Client, Pipeline, Script, aio::MultiplexedConnection};
use rustix::time::{ClockId, clock_gettime};
use tenure::{Guard, Lock, redis::RedisStore};
use tokio::{
    runtime::Builder,
    time::{Interval, MissedTickBehavior, interval, sleep, timeout},
};

/// The value of a raw client's locks.
const HOLDER: &str = "abababababababababababababababab";

fn main() -> Result<()> {
    let url = env::var("TENURE_STORE").context("TENURE_STORE is not set")?;
    let locks = argument(1, 1_000)?;
    let hold = Duration::from_secs(argument(2, 60)?);
    let term = Duration::from_millis(argument(3, 3_000)?);
    let bench = Bench { url, locks, hold, term };

    println!("{locks} locks with a TTL of {term:?}, held for {hold:?} each way");
    println!("{:>20} {:>9} {:>13} {:>9}", "", "renewals", "µs a renewal", "scripts");
    println!("on the current-thread runtime");
    Builder::new_current_thread().enable_all().build()?.block_on(bench.compare())?;
    println!("on the multi-thread runtime");
    let runtime = Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(runtime.spawn(async move { bench.compare().await }))??;
    Ok(())
}

fn argument(index: usize, default: u64) -> Result<u64> {
    env::args().nth(index).map_or(Ok(default), |given| {
        given.parse().with_context(|| format!("argument {index}: {given} is no number"))
    })
}

struct Bench {
    url: String,
    locks: u64,
    hold: Duration,
    term: Duration,
}

impl Bench {
    /// Prints what a renewal costs each way.
    async fn compare(&self) -> Result<()> {
        let one_script = self.by_one_script().await?;
        let pipeline = self.by_pipeline().await?;
        let tenure = self.by_tenure().await?;
        println!(
            "to a pipeline {:.1}, to one script for all {:.1}",
            tenure / pipeline,
            tenure / one_script,
        );
        Ok(())
    }

    async fn by_tenure(&self) -> Result<f64> {
        let mut server = Server::connect(&self.url).await?;
        let others = server.connections().await?;
        let store = RedisStore::connect(&self.url).await?;
        let lock = |key| Lock::builder(store.clone(), key).ttl(self.term).build();
        let locks: Vec<Lock> = self.keys().map(lock).collect::<Result<_, _>>()?;
        let guards: Vec<Guard> = try_join_all(locks.iter().map(Lock::try_acquire)).await?;

        let held = async {
            sleep(self.hold).await;
            Ok(())
        };
        let cost = self.measure("tenure", &mut server, held).await?;
        let connections = server.connections().await? - others;
        let lost = guards.iter().filter(|guard| guard.held().is_none()).count();
        if (lost, connections) != (0, 1) {
            bail!("{lost} locks lost, {connections} connections");
        }
        try_join_all(guards.into_iter().map(|guard| async {
            if guard.release().await.confirmed { Ok(()) } else { bail!("not released") }
        }))
        .await?;
        Ok(cost)
    }

    async fn by_pipeline(&self) -> Result<f64> {
        let script = Script::new(
            "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return redis.error_reply('LOST ' .. KEYS[1]) end
             return redis.call('PEXPIRE', KEYS[1], ARGV[2])",
        );
        self.by_raw("pipeline", async |mut connection, mut ticks, millis| {
            script.load_async(&mut connection).await?;
            let keys: Vec<String> = self.keys().collect();
            loop {
                ticks.tick().await;
                let mut pipeline = Pipeline::with_capacity(keys.len());
                for key in &keys {
                    let call = pipeline.cmd("EVALSHA").arg(script.get_hash()).arg(1).arg(key);
                    call.arg(HOLDER).arg(millis).ignore();
                }
                pipeline.query_async::<()>(&mut connection).await?;
            }
        })
        .await
    }

    /// The best that can be had, where all locks share one fate.
    async fn by_one_script(&self) -> Result<f64> {
        let script = Script::new(
            "for _, key in ipairs(KEYS) do
                 if redis.call('GET', key) ~= ARGV[1] then return redis.error_reply('LOST ' .. key) end
                 redis.call('PEXPIRE', key, ARGV[2])
             end
             return 'OK'",
        );
        self.by_raw("one script for all", async |mut connection, mut ticks, millis| {
            let mut call = script.prepare_invoke();
            for key in self.keys() {
                call.key(key);
            }
            call.arg(HOLDER).arg(millis);
            loop {
                ticks.tick().await;
                call.invoke_async::<()>(&mut connection).await?;
            }
        })
        .await
    }

    async fn by_raw(
        &self,
        what: &str,
        renew: impl AsyncFnOnce(MultiplexedConnection, Interval, u64) -> Result<Infallible>,
    ) -> Result<f64> {
        let mut server = Server::connect(&self.url).await?;
        let mut connection = Client::open(&*self.url)?.get_multiplexed_async_connection().await?;
        let millis = u64::try_from(self.term.as_millis())?;
        let mut take = Pipeline::new();
        let mut free = redis::cmd("DEL");
        for key in self.keys() {
            take.cmd("SET").arg(&key).arg(HOLDER).arg("PX").arg(millis).ignore();
            free.arg(&key);
        }
        take.exec_async(&mut connection).await?;

        // As often as Tenure renews.
        let mut ticks = interval(self.term / 3);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let held = async {
            match timeout(self.hold, renew(connection, ticks, millis)).await {
                Ok(ended) => ended.map(|never| match never {}),
                Err(_) => Ok(()),
            }
        };
        let cost = self.measure(what, &mut server, held).await?;
        free.exec_async(&mut server.0).await?;
        Ok(cost)
    }

    async fn measure(
        &self,
        what: &str,
        server: &mut Server,
        held: impl Future<Output = Result<()>>,
    ) -> Result<f64> {
        let before = server.calls().await?;
        let spent_before = clock_gettime(ClockId::ProcessCPUTime);
        held.await?;
        let spent = clock_gettime(ClockId::ProcessCPUTime) - spent_before;
        let after = server.calls().await?;
        let (renewals, scripts) =
            (after.renewals - before.renewals, after.scripts - before.scripts);
        let cost = (spent.tv_sec as f64 * 1e6 + spent.tv_nsec as f64 / 1e3) / renewals as f64;
        println!("{what:>20} {renewals:>9} {cost:>13.2} {scripts:>9}");
        Ok(cost)
    }

    fn keys(&self) -> impl Iterator<Item = String> {
        (0..self.locks).map(|number| format!("bench-renewals-{number}"))
    }
}

/// What the server says about itself.
struct Server(MultiplexedConnection);

/// How often it has run something.
struct Calls {
    renewals: u64,
    scripts: u64,
}

impl Server {
    async fn connect(url: &str) -> Result<Self> {
        Ok(Self(Client::open(url)?.get_multiplexed_async_connection().await?))
    }

    async fn connections(&mut self) -> Result<u64> {
        let info = self.info("clients").await?;
        number_after(&info, "connected_clients:").context("INFO counts no clients")
    }

    async fn calls(&mut self) -> Result<Calls> {
        let info = self.info("commandstats").await?;
        let calls = |command: &str| {
            number_after(&info, &format!("cmdstat_{command}:calls=")).unwrap_or_default()
        };
        Ok(Calls { renewals: calls("pexpire"), scripts: calls("evalsha") + calls("eval") })
    }

    async fn info(&mut self, section: &str) -> Result<String> {
        Ok(redis::cmd("INFO").arg(section).query_async(&mut self.0).await?)
    }
}

fn number_after(info: &str, name: &str) -> Option<u64> {
    let rest = info.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}
