//! Measures how evenly processes with different latencies share one saturated lock.
//!
//! It compares *reserving* processes, whose long waiters reserve the next grant, with *racing*
//! ones, which never do. A *distant* process connects through a relay that adds delay.
//!
//! Usage: `shares TITLE URL PORT`, where `PORT` is that of the URL's server on 127.0.0.1.

#[path = "../../delay.rs"]
mod delay;
mod worker;

use std::{
    env,
    io::{BufRead as _, BufReader},
    net::Ipv4Addr,
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};

/// The extra round-trip time of a distant process.
const EXTRA_DELAY: Duration = Duration::from_millis(1);

/// The last third of the processes are distant.
const DISTANT_SHARE: usize = 3;

struct Addresses {
    near: String,
    far: String,
}

/// The processes of one run, and the lock or semaphore that they share.
#[derive(Clone, Copy)]
struct Fleet {
    processes: usize,
    /// The semaphore's limit, or 0 for an exclusive lock.
    limit: u32,
}

/// The result of one process.
struct Share {
    grants: u32,
    /// In seconds.
    longest_wait: f64,
}

fn main() -> Result<()> {
    let arguments: Vec<_> = env::args().skip(1).collect();
    match arguments.as_slice() {
        [mode, url, limit, reserves] if mode == "worker" => {
            worker::run(url, limit.parse()?, reserves.parse()?)
        }
        [title, url, port] => compare(title, url, port.parse()?),
        _ => bail!("usage: shares TITLE URL PORT"),
    }
}

fn compare(title: &str, url: &str, port: u16) -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(tenure::init(url))?;

    let relay = delay::relay((Ipv4Addr::LOCALHOST, port).into(), EXTRA_DELAY)?;
    let far = url.replace(&format!(":{port}"), &format!(":{}", relay.port()));
    let addresses = Addresses { near: url.to_owned(), far };

    let lock = |processes| Fleet { processes, limit: 0 };
    for fleet in [lock(6), lock(12), lock(24), Fleet { processes: 12, limit: 2 }] {
        let racing = fleet.run(&addresses, |_| false)?;
        let reserving = fleet.run(&addresses, |_| true)?;

        let rate = f64::from(total(&reserving)) / f64::from(total(&racing));
        let kind = if fleet.limit == 0 { "lock" } else { "two permits" };
        let columns = format!("{} | {}", describe(racing.iter()), describe(reserving.iter()));
        println!("| {title}, {kind} | {} | {columns} | {rate:.2} |", fleet.processes);
    }

    // In a mixed fleet, the even processes race and the odd ones reserve.
    let mixed = lock(12).run(&addresses, |number| number % 2 == 1)?;
    let racing = describe(mixed.iter().step_by(2));
    let reserving = describe(mixed.iter().skip(1).step_by(2));
    println!("| {title}, mixed fleet | 6 + 6 | {racing} | {reserving} | – |");
    Ok(())
}

impl Fleet {
    /// Runs the processes. `reserves` tells by its number whether a process makes reservations.
    fn run(self, addresses: &Addresses, reserves: fn(usize) -> bool) -> Result<Vec<Share>> {
        let near_count = self.processes - self.processes / DISTANT_SHARE;
        let mut workers = Vec::new();
        for number in 0..self.processes {
            let url = if number < near_count { &addresses.near } else { &addresses.far };
            let mut worker = Command::new(env::current_exe()?)
                .args(["worker", url, &self.limit.to_string(), &reserves(number).to_string()])
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .spawn()?;
            let mut lines = BufReader::new(worker.stdout.take().context("no output")?).lines();
            lines.next().context("a worker could not connect")??;
            workers.push((worker, lines));
        }

        // A worker starts when its standard input is closed.
        for (worker, _) in &mut workers {
            worker.stdin = None;
        }

        let mut shares = Vec::new();
        for (mut worker, mut lines) in workers {
            ensure!(worker.wait()?.success(), "a worker failed");
            let line = lines.next().context("a worker printed no result")??;
            let (grants, longest_wait) = line.split_once(' ').context("a malformed result")?;
            shares.push(Share { grants: grants.parse()?, longest_wait: longest_wait.parse()? });
        }
        Ok(shares)
    }
}

fn total(shares: &[Share]) -> u32 {
    shares.iter().map(|share| share.grants).sum()
}

/// Returns two cells: the range of grants, and the longest wait.
fn describe<'a>(shares: impl Iterator<Item = &'a Share> + Clone) -> String {
    let grants = shares.clone().map(|share| share.grants);
    let least = grants.clone().min().unwrap_or(0);
    let most = grants.max().unwrap_or(0);
    let longest_wait = shares.map(|share| share.longest_wait).fold(0.0, f64::max);
    format!("{least} to {most} | {longest_wait:.1} s")
}
