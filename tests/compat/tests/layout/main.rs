//! Compares what the current command stores with what the released command stored.

mod fixture;
mod sqlserver;

use std::{env, process::ExitCode, thread::sleep, time::Duration};

use anyhow::Result;
use libtest_mimic::{Arguments, Trial};
use tenure_compat::{STORES, Store, Tenure, awkward_names};

fn main() -> ExitCode {
    let mut trials: Vec<_> =
        STORES.iter().map(|store| trial(store.name, || layout(store))).collect();
    trials.push(trial("sqlserver", || fixture::compare("sqlserver", &sqlserver::columns())));
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

fn trial(store: &str, run: impl FnOnce() -> Result<()> + Send + 'static) -> Trial {
    Trial::test(format!("{store}::keeps_the_released_layout"), || {
        run().map_err(|error| format!("{error:#}").into())
    })
}

fn layout(store: &'static Store) -> Result<()> {
    let records = env::var_os("TENURE_RECORD").is_some_and(|value| value == "1");
    let build = if records { Tenure::released } else { Tenure::current };
    let deployment = store.deploy(build)?;
    let tenure = build(&deployment.url)?;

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

    // The last command is a waiter, and may not be queued yet.
    if records {
        sleep(Duration::from_secs(5));
        return fixture::record(store.name, &deployment.dump()?);
    }
    let compare = || fixture::compare(store.name, &deployment.dump()?);
    for pause in 0..35 {
        if compare().is_ok() {
            return Ok(());
        }
        sleep(Duration::from_millis(50) * pause);
    }
    compare()
}
