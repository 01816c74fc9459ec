//! A process that takes the lock, writes, and gives it back, for ever.

use std::{
    io::{self, BufRead as _},
    process,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result};
use rustix::process::{Signal, getpid, kill_process, set_parent_process_death_signal};
use tenure::{Guard, Lock};
use tokio::{
    runtime::Runtime,
    time::{sleep, timeout},
};

use crate::{
    log::{Act, Event},
    registers::{self, Register, is_stale},
    stores::{self, LOCK, Place, retry},
};

/// The first argument of a process that is one.
pub(crate) const ROLE: &str = "work";

/// What a worker's register may take for an answer.
pub(crate) const PATIENCE: Duration = Duration::from_secs(5);

/// The registers that a holder writes to, by name.
pub(crate) type Desk = Vec<(&'static str, Box<dyn Register>)>;

/// The register without a fence.
pub(crate) const UNFENCED: &str = "unfenced";

/// The registers: in the store, if it has one, and in Postgres at this port.
pub(crate) fn desk(store: &str, in_store: Option<Box<dyn Register>>, resource: u16) -> Desk {
    let mut desk: Desk = in_store.map(|register| ("store", register)).into_iter().collect();
    let unfenced = format!("{store}-{UNFENCED}");
    desk.push(("postgres", Box::new(registers::postgres::register(resource, store, true))));
    desk.push((UNFENCED, Box::new(registers::postgres::register(resource, &unfenced, false))));
    desk
}

/// Arguments: the store, its ports, its folder, the port of the Postgres, the worker's number.
pub(crate) fn main(job: &[String]) -> Result<()> {
    let [store, ports, folder, resource, number] = job else { anyhow::bail!("not five arguments") };
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let place = Place::read(ports, folder)?;
    let resource = resource.parse().context("no port")?;
    let stops = listen();
    Runtime::new()?.block_on(async {
        let client = retry(async || stores::connect(store, &place).await).await;
        let register = retry(async || stores::register(store, &place).await).await;
        let (term, [shortest, longest]) = stores::pace(store);
        let lock = Lock::builder(client, LOCK).ttl(term).poll_pause(shortest, longest).build()?;
        let mut desk = desk(store, register, resource);
        for turn in 0_u64.. {
            // Whoever is told that the store is not there tries again.
            if let Ok(guard) = lock.acquire().await {
                hold(guard, &mut desk, &format!("{number}.{turn}"), &stops).await;
            }
            // As long as the others sleep at most, so that each gets its turn.
            sleep(longest).await;
        }
        Ok(())
    })
}

/// Does what a careful program does, and a little more slowly.
pub(crate) async fn hold(guard: Guard, desk: &mut Desk, turn: &str, stops: &AtomicBool) {
    let token = guard.token();
    let event = |act, register: &str| Event::now(act, register, format_args!("{token}.{turn}"));
    let say = |act, register: &str| println!("{}", event(act, register));
    say(Act::Holds, "-");
    let vouch = async {
        loop {
            // Of a moment before the look at the lease: what is valid afterwards was so then.
            let valid = event(Act::Valid, "-");
            if guard.remaining().is_some() {
                println!("{valid}");
            }
            sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        () = write(&guard, desk, turn, say, stops) => {}
        () = vouch => {}
    }
    guard.release().await;
    say(Act::Ends, "-");
}

/// Adds an entry to each register.
async fn write(
    guard: &Guard,
    desk: &mut Desk,
    turn: &str,
    say: impl Fn(Act, &str),
    stops: &AtomicBool,
) {
    let token = guard.token();
    let mut texts = Vec::new();
    for (name, register) in desk.iter_mut() {
        let read = timeout(PATIENCE, register.read(token)).await;
        if matches!(&read, Ok(Err(error)) if is_stale(error)) {
            say(Act::Refused, name);
        }
        texts.push(read.ok().and_then(Result::ok));
    }
    if guard.held().is_some() {
        // From here to the write nothing but a fence can help.
        let stopped = texts.iter().all(Option::is_some) && stops.swap(false, Ordering::Relaxed);
        if stopped {
            say(Act::Stops, "-");
            let _ = kill_process(getpid(), Signal::STOP);
        }
        for ((name, register), text) in desk.iter_mut().zip(texts) {
            let Some(text) = text else { continue };
            say(Act::Writes, name);
            let text = format!("{text} {token}.{turn}");
            let act = loop {
                match timeout(PATIENCE, register.write(token, text.trim())).await {
                    Ok(Ok(())) => break Act::Wrote,
                    Ok(Err(error)) if is_stale(&error) => break Act::Refused,
                    // This write is to meet the fence, and not only a connection that has ended meanwhile.
                    Ok(Err(_)) | Err(_) if stopped => sleep(Duration::from_millis(100)).await,
                    Ok(Err(_)) | Err(_) => break Act::Failed,
                }
            };
            say(act, name);
        }
    }
}

/// A line on the standard input tells it to stop itself before its next write. It ends with whoever
/// started it.
pub(crate) fn listen() -> Arc<AtomicBool> {
    let stops = Arc::<AtomicBool>::default();
    let told = Arc::clone(&stops);
    thread::spawn(move || {
        io::stdin()
            .lock()
            .lines()
            .map_while(Result::ok)
            .for_each(|_| told.store(true, Ordering::Relaxed));
        process::exit(0);
    });
    stops
}
