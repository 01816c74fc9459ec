//! Eight processes write to registers under one lock, while they are suspended, killed and cut off,
//! and while the lock's servers are suspended and restarted.
//!
//! A register's value is its own history: a writer reads it, appends an entry, and writes it all
//! back. An entry that was overwritten is therefore missing at the end. Two registers refuse stale
//! tokens, one in the lock's own store and one in PostgreSQL. They must have every entry, in token
//! order. A third has no fence, and is written by the same holders at the same moments. It must
//! have lost an entry, or else the faults were too mild to prove anything.
//!
//! A fence that refuses stale tokens does not prove mutual exclusion. So each holder also keeps
//! reporting that its lease is valid, and no two holders may do so at the same time.

mod crowd;
mod elections;
mod failover;
mod faults;
mod log;
mod network;
mod picture;
mod registers;
mod run;
mod runs;
mod sharing;
mod stores;
mod testbed;
mod trials;
mod verdict;
mod worker;

use std::{env, process::ExitCode};

use anyhow::{Context as _, Result, bail};
use tenure_servers::postgres;
use tokio::runtime::Runtime;

use crate::run::Plan;

/// How many stores are tested at the same time.
const AT_ONCE: usize = 3;

fn main() -> ExitCode {
    if tenure_mock_sqlserver::served() {
        return ExitCode::FAILURE;
    }
    let args: Vec<String> = env::args().skip(1).collect();
    let outcome = match args.split_first() {
        Some((first, job)) if first == worker::ROLE => {
            worker::main(job).map(|()| ExitCode::SUCCESS)
        }
        Some((first, args)) if first == elections::ROLE => elections::main(args),
        Some((first, args)) if first == failover::ROLE => failover::main(args),
        Some((first, args)) if first == network::ROLE => network::main(args),
        Some((first, [millis])) if first == runs::job::ROLE => runs::job::main(millis),
        Some((first, args)) if first == crowd::ROLE => crowd::main(args),
        Some((first, job)) if first == sharing::WORKER => sharing::work(job),
        Some((first, args)) if first == sharing::ROLE => {
            test_stores(args, sharing::covers, sharing::run)
        }
        _ => test_stores(&args, |_| true, run::run),
    };
    outcome.unwrap_or_else(|error| {
        eprintln!("chaos: {error:#}");
        ExitCode::FAILURE
    })
}

/// Runs `run` on each store that it `covers`. `args` is `[--store NAME] [--seed N] [--seconds N]`.
fn test_stores<F: Future<Output = Result<()>> + 'static>(
    args: &[String],
    covers: fn(&str) -> bool,
    run: fn(Plan) -> F,
) -> Result<ExitCode> {
    let mut only = None;
    let mut seed = fastrand::u64(..1_000_000);
    let mut seconds = 15;
    for pair in args.chunks(2) {
        let [option, value] = pair else { bail!("{} needs a value", pair.concat()) };
        match option.as_str() {
            "--store" => only = Some(value.as_str()),
            "--seed" => seed = value.parse().context("--seed N")?,
            "--seconds" => seconds = value.parse().context("--seconds N")?,
            _ => bail!("[--store NAME] [--seed N] [--seconds N]"),
        }
    }
    let stores = trials::choose(only, covers)?;
    println!("seed {seed}");

    let server = postgres::start(&[("max_connections", "400")])?;
    let resource = server.port();
    Runtime::new()?.block_on(registers::postgres::prepare(resource))?;
    Ok(trials::run(stores, AT_ONCE, move |store| run(Plan { store, seed, seconds, resource })))
}
