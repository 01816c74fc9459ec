//! A worker process: it acquires the lock, writes to the registers and releases, in a loop.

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
    stores::{self, LOCK, Location, Pace, retry},
};

/// The first argument of a worker process.
pub(crate) const ROLE: &str = "work";

/// The timeout of each read and write of a register.
pub(crate) const REGISTER_TIMEOUT: Duration = Duration::from_secs(5);

/// The registers that a holder writes to, by name.
pub(crate) type Registers = Vec<(&'static str, Box<dyn Register>)>;

/// The name of the register without a fence.
pub(crate) const UNFENCED: &str = "unfenced";

/// Returns the store's register, if it has one, and a fenced and an unfenced register in the
/// PostgreSQL server on the port `resource`.
pub(crate) fn all_registers(
    store: &str,
    in_store: Option<Box<dyn Register>>,
    resource: u16,
) -> Registers {
    let mut registers: Registers =
        in_store.map(|register| ("store", register)).into_iter().collect();
    let unfenced = format!("{store}-{UNFENCED}");
    registers.push(("postgres", Box::new(registers::postgres::register(resource, store, true))));
    registers.push((UNFENCED, Box::new(registers::postgres::register(resource, &unfenced, false))));
    registers
}

/// Runs a worker. `job` is the store, its ports, its folder, the PostgreSQL port and the worker's
/// number.
pub(crate) fn main(job: &[String]) -> Result<()> {
    let [store, ports, folder, resource, number] = job else { anyhow::bail!("not five arguments") };
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let location = Location::from_args(ports, folder)?;
    let resource = resource.parse().context("no port")?;
    let stop_requested = watch_stdin();

    Runtime::new()?.block_on(async {
        let client = retry(async || stores::connect(store, &location).await).await;
        let register = retry(async || stores::register(store, &location).await).await;
        let Pace { ttl, shortest_pause, longest_pause } = stores::pace(store);
        let lock = Lock::builder(client, LOCK)
            .ttl(ttl)
            .poll_pause(shortest_pause, longest_pause)
            .build()?;
        let mut registers = all_registers(store, register, resource);

        for round in 0..u64::MAX {
            // If the store is unreachable, try again in the next round.
            if let Ok(guard) = lock.acquire().await {
                hold(guard, &mut registers, &format!("{number}.{round}"), &stop_requested).await;
            }
            // Pause as long as a waiter may, so that every worker gets the lock.
            sleep(longest_pause).await;
        }
        Ok(())
    })
}

/// Writes to each register as a careful program would, then releases the lock. Meanwhile it keeps
/// reporting that its lease is valid.
pub(crate) async fn hold(
    guard: Guard,
    registers: &mut Registers,
    round: &str,
    stop_requested: &AtomicBool,
) {
    let token = guard.token();
    let event = |act, register: &str| Event::now(act, register, format_args!("{token}.{round}"));
    let report = |act, register: &str| println!("{}", event(act, register));
    report(Act::Holds, "-");

    let report_validity = async {
        loop {
            // Timed before the check: a lease that is valid afterwards was valid then.
            let valid = event(Act::Valid, "-");
            if guard.remaining().is_some() {
                println!("{valid}");
            }
            sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        () = write(&guard, registers, round, report, stop_requested) => {}
        () = report_validity => {}
    }

    guard.release().await;
    report(Act::Ends, "-");
}

/// Appends an entry to each register: reads them all, checks the lease, and writes them back.
async fn write(
    guard: &Guard,
    registers: &mut Registers,
    round: &str,
    report: impl Fn(Act, &str),
    stop_requested: &AtomicBool,
) {
    let token = guard.token();
    let mut texts = Vec::new();
    for (name, register) in registers.iter_mut() {
        let read = timeout(REGISTER_TIMEOUT, register.read(token)).await;
        if matches!(&read, Ok(Err(error)) if is_stale(error)) {
            report(Act::Refused, name);
        }
        texts.push(read.ok().and_then(Result::ok));
    }
    if guard.held().is_none() {
        return;
    }

    // From here to the write, only a fence can stop a deposed holder.
    let has_read_all = texts.iter().all(Option::is_some);
    let stopped = has_read_all && stop_requested.swap(false, Ordering::Relaxed);
    if stopped {
        report(Act::Stops, "-");
        let _ = kill_process(getpid(), Signal::STOP);
    }

    for ((name, register), text) in registers.iter_mut().zip(texts) {
        let Some(text) = text else { continue };
        report(Act::Writes, name);
        let text = format!("{text} {token}.{round}");
        let act = loop {
            match timeout(REGISTER_TIMEOUT, register.write(token, text.trim())).await {
                Ok(Ok(())) => break Act::Wrote,
                Ok(Err(error)) if is_stale(&error) => break Act::Refused,
                // This write must reach the fence, even if its connection ended during the pause.
                Ok(Err(_)) | Err(_) if stopped => sleep(Duration::from_millis(100)).await,
                Ok(Err(_)) | Err(_) => break Act::Failed,
            }
        };
        report(act, name);
    }
}

/// Returns a flag that each line of standard input sets, to make the worker suspend itself before
/// its next write. The process exits when its input ends.
pub(crate) fn watch_stdin() -> Arc<AtomicBool> {
    let stop_requested = Arc::<AtomicBool>::default();
    let flag = Arc::clone(&stop_requested);
    thread::spawn(move || {
        for _line in io::stdin().lock().lines().map_while(Result::ok) {
            flag.store(true, Ordering::Relaxed);
        }
        process::exit(0);
    });
    stop_requested
}
