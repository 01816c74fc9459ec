//! Measures the CPU cost of one renewal in a process that holds many locks. It compares Tenure with
//! two baselines on the raw client: a pipeline with one script call per lock, and one script call
//! for all locks. It runs on the Redis at `TENURE_STORE`, which nothing else may use meanwhile.
//!
//! The arguments are the number of locks (default 1000), the seconds to hold them with each method
//! (60), and the TTL in milliseconds (3000). The CPU time is that of the whole process, and the
//! number of renewals comes from the server's statistics.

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
    let ttl = Duration::from_millis(argument(3, 3_000)?);
    let bench = Bench { url, locks, hold, ttl };

    println!("{locks} locks with a TTL of {ttl:?}, held for {hold:?} each way");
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
        given.parse().with_context(|| format!("argument {index}: {given} is not a number"))
    })
}

struct Bench {
    url: String,
    locks: u64,
    hold: Duration,
    ttl: Duration,
}

impl Bench {
    /// Prints the cost of a renewal with each method.
    async fn compare(&self) -> Result<()> {
        let one_script = self.measure_one_script().await?;
        let pipeline = self.measure_pipeline().await?;
        let tenure = self.measure_tenure().await?;
        println!(
            "to a pipeline {:.1}, to one script for all {:.1}",
            tenure / pipeline,
            tenure / one_script,
        );
        Ok(())
    }

    async fn measure_tenure(&self) -> Result<f64> {
        let mut server = Server::connect(&self.url).await?;
        let connections_before = server.connections().await?;
        let store = RedisStore::connect(&self.url).await?;
        let lock = |key| Lock::builder(store.clone(), key).ttl(self.ttl).build();
        let locks: Vec<Lock> = self.keys().map(lock).collect::<Result<_, _>>()?;
        let guards: Vec<Guard> = try_join_all(locks.iter().map(Lock::try_acquire)).await?;

        let held = async {
            sleep(self.hold).await;
            Ok(())
        };
        let cost = self.measure("tenure", &mut server, held).await?;
        let connections = server.connections().await? - connections_before;
        let lost = guards.iter().filter(|guard| guard.held().is_none()).count();
        if lost != 0 || connections != 1 {
            bail!("{lost} locks lost, {connections} connections");
        }
        try_join_all(guards.into_iter().map(|guard| async {
            if guard.release().await.confirmed { Ok(()) } else { bail!("not released") }
        }))
        .await?;
        Ok(cost)
    }

    async fn measure_pipeline(&self) -> Result<f64> {
        let script = Script::new(
            "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return redis.error_reply('LOST ' .. KEYS[1]) end
             return redis.call('PEXPIRE', KEYS[1], ARGV[2])",
        );
        self.measure_raw("pipeline", async |mut connection, mut ticks, millis| {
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

    /// Measures the cheapest possible method, in which all locks are renewed or lost together.
    async fn measure_one_script(&self) -> Result<f64> {
        let script = Script::new(
            "for _, key in ipairs(KEYS) do
                 if redis.call('GET', key) ~= ARGV[1] then return redis.error_reply('LOST ' .. key) end
                 redis.call('PEXPIRE', key, ARGV[2])
             end
             return 'OK'",
        );
        self.measure_raw("one script for all", async |mut connection, mut ticks, millis| {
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

    /// Acquires the locks with the raw client, and measures `renew`, which loops until it is
    /// dropped. `renew` gets the connection, the timer for its renewals, and the TTL in ms.
    async fn measure_raw(
        &self,
        label: &str,
        renew: impl AsyncFnOnce(MultiplexedConnection, Interval, u64) -> Result<Infallible>,
    ) -> Result<f64> {
        let mut server = Server::connect(&self.url).await?;
        let mut connection = Client::open(&*self.url)?.get_multiplexed_async_connection().await?;
        let millis = u64::try_from(self.ttl.as_millis())?;
        let mut acquire_all = Pipeline::new();
        let mut release_all = redis::cmd("DEL");
        for key in self.keys() {
            acquire_all.cmd("SET").arg(&key).arg(HOLDER).arg("PX").arg(millis).ignore();
            release_all.arg(&key);
        }
        acquire_all.exec_async(&mut connection).await?;

        // Renew as often as Tenure does.
        let mut ticks = interval(self.ttl / 3);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let held = async {
            match timeout(self.hold, renew(connection, ticks, millis)).await {
                Ok(ended) => ended.map(|never| match never {}),
                Err(_) => Ok(()),
            }
        };
        let cost = self.measure(label, &mut server, held).await?;
        release_all.exec_async(&mut server.0).await?;
        Ok(cost)
    }

    /// Prints a row for the renewals during `held`, and returns the CPU microseconds per renewal.
    async fn measure(
        &self,
        label: &str,
        server: &mut Server,
        held: impl Future<Output = Result<()>>,
    ) -> Result<f64> {
        let before = server.calls().await?;
        let spent_before = clock_gettime(ClockId::ProcessCPUTime);
        held.await?;
        let spent = clock_gettime(ClockId::ProcessCPUTime) - spent_before;
        let after = server.calls().await?;

        let renewals = after.renewals - before.renewals;
        let scripts = after.scripts - before.scripts;
        let cost = (spent.tv_sec as f64 * 1e6 + spent.tv_nsec as f64 / 1e3) / renewals as f64;
        println!("{label:>20} {renewals:>9} {cost:>13.2} {scripts:>9}");
        Ok(cost)
    }

    fn keys(&self) -> impl Iterator<Item = String> {
        (0..self.locks).map(|number| format!("bench-renewals-{number}"))
    }
}

/// A connection for reading the server's statistics.
struct Server(MultiplexedConnection);

/// The numbers of commands that the server has run.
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
        number_after(&info, "connected_clients:").context("INFO lacks connected_clients")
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
