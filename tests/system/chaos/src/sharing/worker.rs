//! A process that reads under a shared lock, or writes under the exclusive one, until it is killed.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use anyhow::{Context as _, Result, bail};
use rustix::process::{Signal, getpid, kill_process, set_parent_process_death_signal};
use tenure::{
    Client, Lock, ReadGuard, ReadToken, RwLock, Store, Token, etcd::EtcdStore, redis::RedisStore,
};
use tenure_servers::url;
use tokio::{
    runtime::Runtime,
    time::{sleep, timeout},
};

use super::verdict::SHARED;
use crate::{
    log::{Act, Event},
    registers::{self, NAME, Register, is_stale},
    stores::{self, LOCK, Location, TTL, retry},
    worker::{self, REGISTER_TIMEOUT, Registers, UNFENCED},
};

const SHORTEST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_millis(100);

/// Runs a worker. `writes` decides from the worker's number and the round whether it writes.
pub(super) fn main(job: &[String], writes: fn(usize, u64) -> bool) -> Result<()> {
    let [store, ports, folder, resource, number] = job else { bail!("not five arguments") };
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let location = Location::from_args(ports, folder)?;
    let resource = resource.parse()?;
    let number = number.parse()?;
    let stop_requested = worker::watch_stdin();

    Runtime::new()?.block_on(async {
        let client = retry(async || stores::connect(store, &location).await).await;
        let mut registers =
            retry(async || writer_registers(store, &location, resource).await).await;
        let mut views = retry(async || views(store, &location, resource).await).await;
        let lock = Lock::builder(client, LOCK)
            .ttl(TTL)
            .poll_pause(SHORTEST_PAUSE, LONGEST_PAUSE)
            .build()?;
        let lock = RwLock::from_lock(lock)?;

        for round in 0..u64::MAX {
            let name = format!("{number}.{round}");
            if writes(number, round) {
                if let Ok(guard) = lock.write().await {
                    worker::hold(guard, &mut registers, &name, &stop_requested).await;
                }
                // Writers that never pause starve readers.
                sleep(LONGEST_PAUSE * 3).await;
            } else if let Ok(guard) = lock.read().await {
                hold(guard, &mut views, &name, &stop_requested).await;
            }
            sleep(SHORTEST_PAUSE).await;
        }
        Ok(())
    })
}

/// Returns the registers as writers use them.
pub(super) async fn writer_registers(
    store: &str,
    location: &Location,
    resource: u16,
) -> Result<Registers> {
    Ok(worker::all_registers(store, stores::register(store, location).await?, resource))
}

/// A register as a reader uses it.
struct View {
    name: &'static str,
    source: Source,
}

enum Source {
    Redis(RedisStore),
    Etcd(EtcdStore),
    /// A row, and the store and name of its fence. The row itself is read without the fence.
    Postgres(Box<dyn Register>, Option<(Client, String)>),
}

/// Returns a reader's views of the registers of [`writer_registers`].
async fn views(store: &str, location: &Location, resource: u16) -> Result<Vec<View>> {
    let row = async |port, name: &str, fenced: bool| {
        let fence = match fenced {
            true => Some((tenure::connect(&url("postgres", &[port])).await?, name.to_owned())),
            false => None,
        };
        let register = registers::postgres::register(port, name, false);
        anyhow::Ok(Source::Postgres(Box::new(register), fence))
    };
    let address = url(store, &location.ports);
    let in_store = match store {
        "redis" => Source::Redis(RedisStore::connect(&address).await?),
        "etcd" => Source::Etcd(EtcdStore::connect(&address).await?),
        _ => row(location.ports[0], store, true).await?,
    };
    Ok(vec![
        View { name: "store", source: in_store },
        View { name: "postgres", source: row(resource, store, true).await? },
        View {
            name: UNFENCED,
            source: row(resource, &format!("{store}-{UNFENCED}"), false).await?,
        },
    ])
}

impl View {
    async fn install(&self, token: ReadToken) -> Result<()> {
        let (store, name): (&dyn Store, &str) = match &self.source {
            Source::Redis(store) => (store, NAME),
            Source::Etcd(store) => (store, NAME),
            Source::Postgres(_, Some((store, name))) => (store, name),
            Source::Postgres(_, None) => return Ok(()),
        };
        Ok(store.fences().context("no fences")?.install_read(name.as_bytes(), token).await?)
    }

    async fn read(&mut self, token: ReadToken) -> Result<Vec<u8>> {
        let key = NAME.as_bytes();
        let (register, fence) = match &mut self.source {
            Source::Redis(store) => {
                return Ok(store.read(key, token, key).await?.unwrap_or_default());
            }
            Source::Etcd(store) => {
                return Ok(store.read(key, token, key).await?.unwrap_or_default());
            }
            Source::Postgres(register, fence) => (register, fence),
        };
        let text = register.read(Token::MIN).await?;
        // A fence only rises, so if it admits the token now, it did during the read.
        if let Some((store, name)) = fence {
            store.fences().context("no fences")?.admit_read(name.as_bytes(), token).await?;
        }
        Ok(text.into_bytes())
    }
}

/// Reads each register twice and releases the lock. Meanwhile it keeps reporting that its lease is
/// valid.
async fn hold(guard: ReadGuard, views: &mut [View], round: &str, stop_requested: &AtomicBool) {
    let token = guard.token();
    let event = |act, register: &str| Event::now(act, register, format_args!("{token}.{round}"));
    let report_validity = async {
        loop {
            // Timed before the check: a lease that is valid afterwards was valid then.
            let valid = event(Act::Valid, SHARED);
            if guard.remaining().is_some() {
                println!("{valid}");
            }
            sleep(Duration::from_millis(5)).await;
        }
    };
    let report = |act, register: &str| println!("{}", event(act, register));
    tokio::select! {
        () = read_twice(&guard, views, report, stop_requested) => {}
        () = report_validity => {}
    }
    guard.release().await;
}

async fn read_twice(
    guard: &ReadGuard,
    views: &mut [View],
    report: impl Fn(Act, &str),
    stop_requested: &AtomicBool,
) {
    let token = guard.token();
    let mut texts = Vec::new();
    for view in views.iter_mut() {
        let first = async {
            view.install(token).await?;
            view.read(token).await
        };
        let read = timeout(REGISTER_TIMEOUT, first).await;
        if matches!(&read, Ok(Err(error)) if is_stale(error)) {
            report(Act::Refused, view.name);
        }
        texts.push(read.ok().and_then(Result::ok));
    }

    sleep(Duration::from_millis(50)).await;
    if guard.held().is_none() {
        return;
    }

    // From here to the second read, only a fence can help.
    let stopped =
        texts.iter().all(Option::is_some) && stop_requested.swap(false, Ordering::Relaxed);
    if stopped {
        report(Act::Stops, "-");
        let _ = kill_process(getpid(), Signal::STOP);
    }

    for (view, first) in views.iter_mut().zip(texts) {
        let Some(first) = first else { continue };
        let act = loop {
            match timeout(REGISTER_TIMEOUT, view.read(token)).await {
                Ok(Ok(second)) if second == first => break Act::Read,
                Ok(Ok(_)) => break Act::Torn,
                Ok(Err(error)) if is_stale(&error) => break Act::Refused,
                // This read must reach the fence, even if its connection ended during the pause.
                Ok(Err(_)) | Err(_) if stopped => sleep(Duration::from_millis(100)).await,
                Ok(Err(_)) | Err(_) => break Act::Failed,
            }
        };
        report(act, view.name);
    }
}
