//! Locks that others wrote, and `tenure run`, on the same lock: they must exclude each other. So must
//! leaders that others elect, and `tenure elect`.
//!
//! `cargo xtask interop` installs the opponents, and says where they are: TENURE (the command),
//! TENURE_PYTHON, and what Node.js reads itself.

mod attempt;
mod opponents;
mod scenarios;

use std::{
    process::ExitCode,
    sync::{Arc, Mutex, PoisonError},
};

use anyhow::Result;
use libtest_mimic::{Arguments, Trial};

use crate::{
    opponents::{Ground, OPPONENTS, Opponent},
    scenarios::SCENARIOS,
};

fn main() -> ExitCode {
    let mut grounds = Vec::new();
    let mut trials = Vec::new();
    for opponent in OPPONENTS {
        let ground = Arc::<Mutex<Option<Arc<Ground>>>>::default();
        for (number, scenario) in SCENARIOS.iter().enumerate() {
            if !(scenario.is_for)(opponent) {
                continue;
            }
            let ground = Arc::clone(&ground);
            let name = format!("{}::{}", opponent.name, scenario.name);
            trials.push(Trial::test(name, move || {
                let run = || {
                    let ground = started(&ground, opponent)?;
                    (scenario.run)(&opponent.meet(&ground, number))
                };
                run().map_err(|error| format!("{error:#}").into())
            }));
        }
        grounds.push(ground);
    }
    let conclusion = libtest_mimic::run(&Arguments::from_args(), trials);
    // Not at exit, which drops nothing: the servers must end.
    drop(grounds);
    conclusion.exit_code()
}

/// The servers that the scenarios of an opponent share; the first one starts them.
fn started(ground: &Mutex<Option<Arc<Ground>>>, opponent: &Opponent) -> Result<Arc<Ground>> {
    let mut ground = ground.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(ground) = &*ground {
        return Ok(Arc::clone(ground));
    }
    Ok(Arc::clone(ground.insert(Arc::new((opponent.start)()?))))
}
