//! Compares what the current command stores with what each release stored.

mod fixture;
mod sqlserver;

use std::{env, process::ExitCode, thread::sleep, time::Duration};

use anyhow::Result;
use libtest_mimic::{Arguments, Trial};
use tenure_compat::{Deployment, FORMAT_2_STORES, STORES, Store, Tenure, awkward_names};

/// The stores on which a long waiter reserves the next grant.
const WITH_RESERVATIONS: [&str; 2] = ["redis", "postgres"];

fn main() -> ExitCode {
    let mut trials =
        vec![trial("sqlserver", || fixture::compare("sqlserver", &sqlserver::columns()))];
    for store in STORES.iter().chain(FORMAT_2_STORES) {
        trials.push(trial(store.name, || locks(store)));
        trials.push(trial(&format!("{}_sharing", store.name), || sharing(store)));
        if WITH_RESERVATIONS.contains(&store.name) {
            trials.push(trial(&format!("{}_reservation", store.name), || reservation(store)));
        }
    }
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

fn trial(store: &str, run: impl FnOnce() -> Result<()> + Send + 'static) -> Trial {
    Trial::test(format!("{store}::keeps_the_released_layout"), || {
        run().map_err(|error| format!("{error:#}").into())
    })
}

/// Checks the data of storage format 1: locks, waiters, fences and elections.
fn locks(store: &'static Store) -> Result<()> {
    let deployment = store.deploy(Tenure::current)?;
    let tenure = Tenure::current(&deployment.url)?;
    tenure.lock_once("released")?;
    tenure.lock_once("released")?;
    let [special, long] = awkward_names();
    let mut running = Vec::new();
    for name in ["held", &special, &long] {
        let mut holder = tenure.lock(name)?;
        holder.token()?;
        running.push(holder);
        if store.has_fence {
            tenure.exits(0, &["fence", "install", name, "42"])?;
        }
    }
    running.push(tenure.lead("election", "node-1:8080")?);
    running.push(tenure.lock("held")?);
    record_or_match(store.name, &deployment)
}

/// Checks what storage format 2 adds: readers, permits, periods and the names of holders.
fn sharing(store: &'static Store) -> Result<()> {
    let deployment = store.deploy(Tenure::current)?;
    let tenure = Tenure::current(&deployment.url)?;
    let mut holders: Vec<(_, &[_])> =
        vec![("named", &["--label=text"]), ("slots", &["--limit=1", "--slots-only"])];
    if store.has_fence {
        holders.push(("daily", &["--once-per=1d", "--due=1600000000", "--no-retry"]));
    }
    if store.has_readers {
        holders.push(("permits", &["--limit=1"]));
        holders.push(("read", &["--shared"]));
    }
    let mut running = Vec::new();
    for (name, options) in holders {
        let mut holder = tenure.lock_with(options, name)?;
        holder.token()?;
        running.push(holder);
    }
    if store.name == "redis_fair" {
        // Its layout has the channel for hand-offs, to which only a client that waits subscribes.
        running.push(tenure.lock("named")?);
    }
    record_or_match(&format!("{}_sharing", store.name), &deployment)
}

/// Checks reservation format 1: what a long waiter stores to get the next grant.
fn reservation(store: &'static Store) -> Result<()> {
    let deployment = store.deploy(Tenure::current)?;
    let tenure = Tenure::current(&deployment.url)?;
    let mut holder = tenure.lock("held")?;
    holder.token()?;
    let _waiter = tenure.lock("held")?;
    record_or_match(&format!("{}_reservation", store.name), &deployment)
}

/// Writes the fixture `name` if a release is being recorded, and otherwise compares with it.
fn record_or_match(name: &str, deployment: &Deployment) -> Result<()> {
    let Some(release) = env::var_os("TENURE_RECORD") else { return matches(name, deployment) };
    sleep(Duration::from_secs(5));
    let mut dump = deployment.dump()?;
    // A short job can end before its holder is recorded.
    dump.retain(|line| !line.contains("released~holder") && !line.contains("released.holder"));
    fixture::record(release.as_ref(), name, &dump)
}

/// Compares the stored data with the fixture `name`. It retries with growing pauses, because waiters
/// join their queue and holders record their names in the background.
fn matches(name: &str, deployment: &Deployment) -> Result<()> {
    let compare = || fixture::compare(name, &deployment.dump()?);
    for pause in 0..35 {
        if compare().is_ok() {
            return Ok(());
        }
        sleep(Duration::from_millis(50) * pause);
    }
    compare()
}
