//! Measures many waiters for one lock, on a server whose CPU time is limited. Prints a table row,
//! and fails if the queue hardly moves. Linux only.
//!
//! Usage: `throttled TITLE URL PID PERCENT`. The server's process `PID` is suspended whenever it
//! has used more than `PERCENT` of one processor.

use std::{env, fs, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tenure::Lock;
use tokio::{
    runtime::Runtime,
    task::JoinSet,
    time::{Instant, sleep, timeout_at},
};

const WAITERS: usize = 500;
/// How long the first holder keeps the lock while the waiters queue.
const HOLD: Duration = Duration::from_secs(15);
const TIME_LIMIT: Duration = Duration::from_secs(80);

/// With fewer grants within the time limit, the queue has stalled.
const MIN_GRANTS: usize = 50;

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [title, url, pid, percent] = &arguments[..] else {
        bail!("usage: throttled TITLE URL PID PERCENT");
    };
    let pid = Pid::from_raw(pid.parse()?).context("not a process ID")?;
    let share = percent.parse::<f64>()? / 100.0;

    let times = Runtime::new()?.block_on(async {
        let lock = Lock::new(tenure::connect(url).await?, "bench-throttled")?;
        tokio::select! {
            times = drain_queue(lock) => times,
            failed = throttle(pid, share) => failed,
        }
    });
    kill_process(pid, Signal::CONT)?;
    let times = times?;

    // The time until `MIN_GRANTS` waiters had been served, and until all had.
    let [some, all] = [MIN_GRANTS, WAITERS].map(|count| {
        times.get(count - 1).map_or_else(|| "–".into(), |it| format!("{:.1} s", it.as_secs_f64()))
    });
    println!("| {title} | {percent}% | {} | {some} | {all} |", times.len());
    ensure!(times.len() >= MIN_GRANTS, "{title}: the queue stalled after {} grants", times.len());
    Ok(())
}

/// Queues the waiters behind a holder. Returns the time from its release to each waiter's release.
async fn drain_queue(lock: Lock) -> Result<Vec<Duration>> {
    let holder = lock.acquire().await?;
    let waiter = |lock: Lock| async move { anyhow::Ok(lock.acquire().await?.release().await) };
    let mut waiters: JoinSet<_> = (0..WAITERS).map(|_| waiter(lock.clone())).collect();
    sleep(HOLD).await;

    let released = Instant::now();
    let mut times = Vec::new();
    drop(holder);
    while let Ok(Some(result)) = timeout_at(released + TIME_LIMIT, waiters.join_next()).await {
        result??;
        times.push(released.elapsed());
    }
    Ok(times)
}

/// Limits the process to `share` of a processor, as a container runtime does. Returns only on
/// error.
async fn throttle<T>(pid: Pid, share: f64) -> Result<T> {
    const PERIOD: Duration = Duration::from_millis(20);
    let mut quota = cpu_time(pid)?;
    loop {
        sleep(PERIOD).await;
        let used = cpu_time(pid)?;
        // An idle process can save up at most one period of CPU time.
        quota = (quota + PERIOD.mul_f64(share)).min(used + PERIOD);
        kill_process(pid, if used > quota { Signal::STOP } else { Signal::CONT })?;
    }
}

fn cpu_time(pid: Pid) -> Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero()))?;
    let (_, fields) = stat.rsplit_once(") ").context("an unknown format of /proc/PID/stat")?;
    // Fields 14 and 15 of the file are the user and system times, in ticks of 10 ms.
    let ticks = fields.split(' ').skip(11).take(2).map(str::parse::<u32>);
    Ok(Duration::from_millis(10) * ticks.sum::<Result<u32, _>>()?)
}
