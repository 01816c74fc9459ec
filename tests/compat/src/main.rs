//! Runs the released command (`TENURE_RELEASED`) and the current one (`TENURE`) side by side, on
//! stores that the released one has prepared.

use std::{
    process::ExitCode,
    sync::{Arc, OnceLock},
};

use anyhow::{Result, anyhow, ensure};
use libtest_mimic::{Arguments, Trial};
use tenure_compat::{Deployment, STORES, Tenure, awkward_names};

/// The exit code for a busy lock.
const BUSY: i32 = 75;
/// The exit code for a stale token.
const STALE: i32 = 77;

/// Takes the build that acts first, the other build, and a name that no other scenario uses.
type Scenario = fn(&Tenure, &Tenure, &str) -> Result<()>;

fn main() -> ExitCode {
    let mut trials = Vec::new();
    for store in STORES {
        let mut scenarios: Vec<(_, Scenario)> =
            vec![("exclusion", exclusion), ("tokens", tokens), ("leader", leader)];
        if store.has_fence {
            scenarios.push(("fence", fence));
        }
        // Started by the store's first trial, and dropped with its last.
        let shared = Arc::new(OnceLock::<Result<Deployment>>::new());
        for (name, scenario) in scenarios {
            for order in ["released_first", "current_first"] {
                let shared = Arc::clone(&shared);
                let run = move || {
                    let deployed = shared.get_or_init(|| store.deploy(Tenure::released));
                    let url = &deployed.as_ref().map_err(|error| anyhow!("{error:#}"))?.url;
                    let mut builds = [Tenure::released(url)?, Tenure::current(url)?];
                    if order == "current_first" {
                        builds.reverse();
                    }
                    let [first, second] = &builds;
                    let [special, long] = awkward_names();
                    ["plain", &special, &long].iter().try_for_each(|lock| {
                        scenario(first, second, &format!("{name}-{order}-{lock}"))
                    })
                };
                trials.push(Trial::test(format!("{}::{name}::{order}", store.name), move || {
                    run().map_err(|error| format!("{error:#}").into())
                }));
            }
        }
    }
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

/// A holder keeps the other build out, and its release lets the other build's waiter in.
fn exclusion(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    let mut holder = first.lock(name)?;
    let held = holder.token()?;
    let mut waiter = second.lock(name)?;
    second.exits(BUSY, &["run", "--no-wait", name, "--", "true"])?;
    second.exits(BUSY, &["status", name])?;
    ensure!(!waiter.has_started()?, "{name}: a second job started while the lock was held");
    holder.release()?;
    let next = waiter.token()?;
    ensure!(next > held, "{name}: token {next} followed {held}");
    waiter.release()
}

/// Tokens rise when the builds take turns.
fn tokens(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    let tokens = [first.lock_once(name)?, second.lock_once(name)?, first.lock_once(name)?];
    ensure!(tokens.is_sorted_by(|a, b| a < b), "{name}: the tokens {tokens:?} do not rise");
    Ok(())
}

/// A fence refuses the other build's older token, and the other build can raise it.
fn fence(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    let (older, newer) = (second.lock_once(name)?, first.lock_once(name)?);
    let [older, newer, newest] = [older, newer, newer + 1].map(|token| token.to_string());
    first.exits(0, &["fence", "install", name, &newer])?;
    second.exits(STALE, &["fence", "admit", name, &older])?;
    second.exits(STALE, &["fence", "install", name, &older])?;
    second.exits(0, &["fence", "admit", name, &newer])?;
    second.exits(0, &["fence", "install", name, &newest])?;
    first.exits(STALE, &["fence", "admit", name, &newer]).map(drop)
}

/// Each build sees the other's leader, also when one succeeds the other, and sees it resign.
fn leader(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    for (candidate, observer, value) in [(first, second, "first:80"), (second, first, "größe 2")]
    {
        let mut leader = candidate.lead(name, value)?;
        let (expected, seen) = (Some((leader.token()?, value.to_owned())), observer.leader(name)?);
        ensure!(seen == expected, "{name}: saw {seen:?} instead of {expected:?}");
        leader.release()?;
        let seen = observer.leader(name)?;
        ensure!(seen.is_none(), "{name}: saw {seen:?} after the leader resigned");
    }
    Ok(())
}
