//! Eight processes write to registers under one lock, while they are stopped, killed and cut off, and
//! while the lock's servers stand still and restart.
//!
//! A register's value is its own history: who writes reads it, adds an entry, and writes all of it
//! back. So whatever was overwritten is missing at the end. Two registers refuse stale tokens, one in
//! the lock's own store and one in Postgres; they must have everything, in the order of the tokens. A
//! third, without a fence, is written by the same holders at the same moments, and must have lost
//! something: if it has not, the faults were too mild to show anything.
//!
//! That a fence refuses the stale does not show that the lock excludes anybody. So each holder says
//! all the time that its term lasts, and no two may do so at once.

mod crew;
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
mod trials;
mod verdict;
mod worker;

use std::{env, process::ExitCode};

use anyhow::{Context as _, Result, bail};
use tenure_servers::postgres;
use tokio::runtime::Runtime;

use crate::run::Plan;

/// How many stores are tried at the same time.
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
            try_out(args, sharing::covers, sharing::run)
        }
        _ => try_out(&args, |_| true, run::run),
    };
    outcome.unwrap_or_else(|error| {
        eprintln!("chaos: {error:#}");
        ExitCode::FAILURE
    })
}

/// Arguments: `[--store NAME] [--seed N] [--seconds N]`.
fn try_out<F: Future<Output = Result<()>> + 'static>(
    args: &[String],
    covers: fn(&str) -> bool,
    run: fn(Plan) -> F,
) -> Result<ExitCode> {
    let (mut only, mut seed, mut seconds) = (None, fastrand::u64(..1_000_000), 15);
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
