//! Checks that other projects' locks and `tenure run` exclude each other, and likewise their
//! elections and `tenure elect`. Each such project is an *opponent*.
//!
//! `cargo xtask interop` installs the opponents. It passes their locations in `TENURE` (the
//! command), `TENURE_PYTHON`, and the variables that Node.js reads.

mod client;
mod opponents;
mod scenarios;

use std::{
    process::ExitCode,
    sync::{Arc, Mutex, PoisonError},
};

use anyhow::Result;
use libtest_mimic::{Arguments, Trial};

use crate::{
    opponents::{Deployment, OPPONENTS, Opponent},
    scenarios::SCENARIOS,
};

fn main() -> ExitCode {
    let mut deployments = Vec::new();
    let mut trials = Vec::new();
    for opponent in OPPONENTS {
        let deployment = Arc::<Mutex<Option<Arc<Deployment>>>>::default();
        for (number, scenario) in SCENARIOS.iter().enumerate() {
            if !(scenario.applies_to)(opponent) {
                continue;
            }
            let deployment = Arc::clone(&deployment);
            let name = format!("{}::{}", opponent.name, scenario.name);
            trials.push(Trial::test(name, move || {
                let run = || {
                    let deployment = get_or_start(&deployment, opponent)?;
                    (scenario.run)(&opponent.clients(&deployment, number))
                };
                run().map_err(|error| format!("{error:#}").into())
            }));
        }
        deployments.push(deployment);
    }

    let conclusion = libtest_mimic::run(&Arguments::from_args(), trials);
    // Stop the servers explicitly, because exiting runs no destructors.
    drop(deployments);
    conclusion.exit_code()
}

/// Returns the servers that an opponent's scenarios share. The first call starts them.
fn get_or_start(
    deployment: &Mutex<Option<Arc<Deployment>>>,
    opponent: &Opponent,
) -> Result<Arc<Deployment>> {
    let mut deployment = deployment.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(deployment) = &*deployment {
        return Ok(Arc::clone(deployment));
    }
    Ok(Arc::clone(deployment.insert(Arc::new((opponent.start)()?))))
}
