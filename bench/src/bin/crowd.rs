//! Compares Tenure with npm `redis-semaphore` when many tasks of one process contend for one lock
//! or semaphore on Redis. Prints a table in Markdown.
//!
//! Usage: `crowd REDIS_PORT`, with a server on 127.0.0.1 that has no other client. Each run is a
//! new process.

#[path = "../memory.rs"]
mod memory;

use std::{
    env,
    process::{Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use anyhow::{Result, bail, ensure};
use tenure::{Lock, Member, MultiLock, Semaphore};
use tokio::{
    runtime::Runtime,
    task::JoinSet,
    time::{Instant, sleep},
};

use crate::memory::memory_kib;

/// How long a task holds each grant.
const HOLD: Duration = Duration::from_millis(20);

#[derive(Clone, Copy)]
struct Workload {
    tasks: u32,
    /// The semaphore's limit. With a limit of 1, Tenure uses a plain lock.
    limit: u32,
    /// The number of grants for all tasks together.
    grants: u32,
}

const WORKLOADS: [Workload; 5] = [
    Workload { tasks: 100, limit: 1, grants: 500 },
    Workload { tasks: 100, limit: 4, grants: 2_000 },
    Workload { tasks: 1_000, limit: 50, grants: 2_000 },
    Workload { tasks: 1_000, limit: 128, grants: 2_000 },
    Workload { tasks: 10_000, limit: 50, grants: 20_000 },
];

/// The peer, `redis-semaphore`, is run with at most this many tasks. It polls, and would not finish
/// with more.
const MAX_PEER_TASKS: u32 = 1_000;

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let numbers: Vec<u32> = arguments.iter().map(|it| it.parse()).collect::<Result<_, _>>()?;
    match numbers[..] {
        [port] => compare(port),
        // A child process gets the same arguments as the peer. The last is `HOLD`.
        [port, tasks, limit, grants, _] => {
            Runtime::new()?.block_on(run_tasks(port, Workload { tasks, limit, grants }))
        }
        _ => bail!("usage: crowd REDIS_PORT"),
    }
}

fn compare(port: u32) -> Result<()> {
    println!(
        "| tasks | limit | library | grants/s | requests a grant | longest wait, in rounds | bytes a task |"
    );
    println!("|---|---|---|---|---|---|---|");
    for workload in WORKLOADS {
        run("Tenure", &mut Command::new(env::current_exe()?), port, workload)?;
        if workload.tasks <= MAX_PEER_TASKS {
            let program = concat!(env!("CARGO_MANIFEST_DIR"), "/peers/crowd.cjs");
            run("npm redis-semaphore", Command::new("node").arg(program), port, workload)?;
        }
    }
    Ok(())
}

/// Runs `program` and prints its row. The program prints its run time, its longest wait and
/// optionally its memory use in bytes.
fn run(library: &str, program: &mut Command, port: u32, workload: Workload) -> Result<()> {
    let Workload { tasks, limit, grants } = workload;
    let scripts_before = scripts(port)?;
    program.args([port, tasks, limit, grants].map(|it| it.to_string()));
    let output = program.arg(HOLD.as_millis().to_string()).stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "{library}: {}", output.status);
    let printed = str::from_utf8(&output.stdout)?.split_whitespace().map(str::parse);
    let figures: Vec<f64> = printed.collect::<Result<_, _>>()?;
    let [seconds, longest, ..] = figures[..] else { bail!("{library} printed no figures") };

    let rate = f64::from(grants) / seconds;
    let requests = (scripts(port)? - scripts_before) / f64::from(grants);
    // The longest wait, as a multiple of the time in which every task gets one grant.
    let relative_wait = longest / (f64::from(tasks) / rate);
    let bytes = figures.get(2).map(|bytes| bytes / f64::from(tasks));
    let shown = bytes.map_or_else(|| "–".to_owned(), |bytes| format!("{bytes:.0}"));
    println!(
        "| {tasks} | {limit} | {library} | {rate:.0} | {requests:.2} | {relative_wait:.1} | {shown} |"
    );
    Ok(())
}

/// Returns how many scripts the server has run. Both libraries send nothing else for a grant.
fn scripts(port: u32) -> Result<f64> {
    let mut connection = redis::Client::open(url(port))?.get_connection()?;
    let info: String = redis::cmd("INFO").arg("commandstats").query(&mut connection)?;
    let calls = |line: &str| {
        let (_, rest) = line.strip_prefix("cmdstat_eval")?.split_once(":calls=")?;
        rest.split(',').next()?.parse::<f64>().ok()
    };
    Ok(info.lines().filter_map(calls).sum())
}

/// Runs a workload with Tenure, and prints the three figures that [`run`] reads.
async fn run_tasks(port: u32, Workload { tasks, limit, grants }: Workload) -> Result<()> {
    let store = tenure::connect(&url(port)).await?;
    let grants_left = Arc::new(AtomicI64::new(grants.into()));
    let mut running = JoinSet::new();
    let memory = memory_kib("VmRSS:")?;
    let started = Instant::now();

    for _ in 0..tasks {
        let member: Member = match limit {
            1 => Lock::new(store.clone(), "bench-crowd")?.into(),
            _ => Semaphore::new(store.clone(), "bench-crowd", limit)?.into(),
        };
        let permits = MultiLock::from(member);
        let grants_left = Arc::clone(&grants_left);
        running.spawn(async move {
            let mut longest = Duration::ZERO;
            while grants_left.fetch_sub(1, Ordering::Relaxed) > 0 {
                let requested = Instant::now();
                let permit = permits.acquire().await?;
                longest = longest.max(requested.elapsed());
                sleep(HOLD).await;
                ensure!(permit.release().await.confirmed, "a release was not confirmed");
            }
            Ok(longest)
        });
    }

    let waits: Vec<_> = running.join_all().await.into_iter().collect::<Result<_>>()?;
    let longest = waits.into_iter().max().unwrap_or_default();
    let bytes = (memory_kib("VmHWM:")? - memory) * 1_024;
    println!("{} {} {bytes}", started.elapsed().as_secs_f64(), longest.as_secs_f64());
    Ok(())
}

fn url(port: u32) -> String {
    format!("redis://127.0.0.1:{port}")
}
