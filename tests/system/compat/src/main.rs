//! Runs the released command (`TENURE_RELEASED`) and the current one (`TENURE`) side by side, on
//! stores that the released one has prepared.

use std::{
    process::ExitCode,
    sync::{Arc, OnceLock},
    thread,
};

use anyhow::{Result, anyhow, ensure};
use libtest_mimic::{Arguments, Trial};
use serde_json::Value;
use tenure_compat::{
    Deployment, FORMAT_2_STORES, STORES, Store, Tenure, awkward_names, compete, poll,
};

/// The exit code for a lease that has ended.
const ENDED: i32 = 70;
/// The exit code for a busy lock.
const BUSY: i32 = 75;
/// The exit code for a stale token.
const STALE: i32 = 77;

/// The stores on which the builds do not hear each other's releases.
const WITH_FLEET: [&str; 2] = ["redis", "redis_fair"];

/// Takes the build that acts first, the other build, and a name that no other scenario uses.
type Scenario = fn(&Tenure, &Tenure, &str) -> Result<()>;

/// Which build acts first.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    ReleasedFirst,
    CurrentFirst,
    /// The released one, after the current one has run `store init`.
    Upgraded,
}

/// The features of the released build that earlier releases lack.
struct Features {
    format_2: bool,
    schedule: bool,
    tickets: bool,
}

impl Features {
    /// Reads them from the command's help.
    fn of(released: &Tenure) -> Result<Self> {
        let options = released.exits(0, &["run", "--help"])?;
        let commands = released.exits(0, &["--help"])?;
        Ok(Self {
            format_2: options.contains("--shared"),
            schedule: options.contains("--schedule"),
            tickets: commands.contains("\n  acquire "),
        })
    }
}

fn main() -> Result<ExitCode> {
    let features = Features::of(&Tenure::released("")?)?;
    let newer_stores = if features.format_2 { FORMAT_2_STORES } else { &[] };

    let mut trials = Vec::new();
    for store in STORES.iter().chain(newer_stores) {
        // Started by the first trial that uses it, and dropped with the last.
        let deployment = Arc::default();
        for (name, scenario) in scenarios(store, &features) {
            for order in [Order::ReleasedFirst, Order::CurrentFirst] {
                trials.push(trial(store, &deployment, name, order, scenario));
            }
        }
        if store.has_readers {
            trials.push(trial(store, &Arc::default(), "readers", Order::Upgraded, readers));
        }
        if WITH_FLEET.contains(&store.name) {
            let run = || fleet(store).map_err(|error| format!("{error:#}").into());
            trials.push(Trial::test(format!("{}::fleet", store.name), run));
        }
    }
    Ok(libtest_mimic::run(&Arguments::from_args(), trials).exit_code())
}

/// Returns the scenarios that both `store` and the released build support, with their names.
fn scenarios(store: &Store, features: &Features) -> Vec<(&'static str, Scenario)> {
    let mut scenarios: Vec<(_, Scenario)> =
        vec![("exclusion", exclusion), ("tokens", tokens), ("leader", leader)];
    if store.has_fence {
        scenarios.push(("fence", fence));
    }
    if features.format_2 {
        scenarios.push(("permits", if store.has_readers { permits } else { slots }));
        scenarios.push(("holders", holders));
        if store.has_fence {
            scenarios.push(("periods", periods));
        }
        if store.has_readers {
            scenarios.push(("both_read", both_read));
        }
    }
    if features.schedule && store.has_fence {
        scenarios.push(("schedule", schedule));
    }
    if features.tickets && store.has_tickets() {
        scenarios.push(("tickets", tickets));
    }
    scenarios
}

/// Returns the test that runs `scenario` in this order, with a plain, a special and a long name.
fn trial(
    store: &'static Store,
    deployment: &Arc<OnceLock<Result<Deployment>>>,
    name: &'static str,
    order: Order,
    scenario: Scenario,
) -> Trial {
    let deployment = Arc::clone(deployment);
    let label = match order {
        Order::ReleasedFirst => "released_first",
        Order::CurrentFirst => "current_first",
        Order::Upgraded => "upgraded",
    };
    let run = move || {
        let deployed = deployment.get_or_init(|| store.deploy(Tenure::released));
        let url = &deployed.as_ref().map_err(|error| anyhow!("{error:#}"))?.url;
        let released = Tenure::released(url)?;
        let current = Tenure::current(url)?;
        if order == Order::Upgraded && store.needs_init {
            current.exits(0, &["store", "init"])?;
        }

        let (first, second) = if order == Order::CurrentFirst {
            (&current, &released)
        } else {
            (&released, &current)
        };
        let [special, long] = awkward_names();
        ["plain", &special, &long]
            .iter()
            .try_for_each(|lock| scenario(first, second, &format!("{name}-{label}-{lock}")))
    };
    Trial::test(format!("{}::{name}::{label}", store.name), move || {
        run().map_err(|error| format!("{error:#}").into())
    })
}

/// Processes of both builds compete for one lock. Their turns depend on the machine, and are only printed.
fn fleet(store: &'static Store) -> Result<()> {
    let deployment = store.deploy(Tenure::released)?;
    let builds = [&Tenure::released(&deployment.url)?, &Tenure::current(&deployment.url)?];
    let [released, current] = compete(builds, "fleet")?;
    println!(
        "{}: the released build had {released} turns, and the current one {current}",
        store.name
    );
    Ok(())
}

/// Readers and the released exclusive lock keep each other out, and draw from one counter.
fn readers(released: &Tenure, current: &Tenure, name: &str) -> Result<()> {
    let mut writer = released.lock(name)?;
    let before = writer.token()?;
    let mut first = current.read(name)?;
    current.exits(BUSY, &["run", "--shared", "--no-wait", name, "--", "true"])?;
    ensure!(!first.has_started()?, "{name}: a reader started beside a writer");
    writer.release()?;

    let earlier = first.token()?;
    let mut second = current.read(name)?;
    let later = second.token()?;
    let mut writer = released.lock(name)?;
    for reader in [second, first] {
        released.exits(BUSY, &["run", "--no-wait", name, "--", "true"])?;
        ensure!(!writer.has_started()?, "{name}: a writer started beside a reader");
        reader.release()?;
    }
    let tokens = [before, earlier, later, writer.token()?];
    ensure!(tokens.is_sorted_by(|a, b| a < b), "{name}: the tokens {tokens:?} do not rise");
    writer.release()
}

/// Readers of both builds share the lock, and each keeps the other's writers out.
fn both_read(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    let mut one = first.read(name)?;
    let earlier = one.token()?;
    second.exits(BUSY, &["run", "--no-wait", name, "--", "true"])?;
    let mut other = second.read(name)?;
    ensure!(other.token()? > earlier, "{name}: the read tokens do not rise");
    one.release()?;
    first.exits(BUSY, &["run", "--no-wait", name, "--", "true"])?;
    other.release()
}

/// The permits of both builds count towards one limit.
fn permits(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    count_permits(first, second, name, &["--limit=2"])
}

/// Like [`permits`], on a store without readers.
fn slots(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    count_permits(first, second, name, &["--limit=2", "--slots-only"])
}

fn count_permits(first: &Tenure, second: &Tenure, name: &str, options: &[&str]) -> Result<()> {
    let mut holders = Vec::new();
    for build in [first, second] {
        let mut holder = build.lock_with(options, name)?;
        holder.token()?;
        holders.push(holder);
    }

    let third = [&["run", "--no-wait"], options, &[name, "--", "true"]].concat();
    first.exits(BUSY, &third)?;
    second.exits(BUSY, &third)?;
    holders.remove(0).release()?;
    second.exits(0, &third)?;
    holders.remove(0).release()?;
    race_for_permits([first, second], name, options)
}

/// Runs commands of both builds at once. A job fails if its slot is in use or beyond the limit.
fn race_for_permits(builds: [&Tenure; 2], name: &str, options: &[&str]) -> Result<()> {
    const JOB: &str = r#"[ "$TENURE_SLOT" -lt 2 ] && mkdir "$0/$TENURE_SLOT" && sleep 0.05 && rmdir "$0/$TENURE_SLOT""#;
    let slots = tempfile::tempdir()?;
    let folder = slots.path().display().to_string();
    let run = [&["run"], options, &[name, "--", "sh", "-c", JOB, &folder]].concat();
    let run_thrice = |build: &Tenure| (0..3).try_for_each(|_| build.exits(0, &run).map(drop));
    thread::scope(|scope| {
        let racers = builds.repeat(3).into_iter().map(|build| scope.spawn(|| run_thrice(build)));
        let racers: Vec<_> = racers.collect();
        racers.into_iter().try_for_each(|racer| racer.join().map_err(|_| anyhow!("a panic"))?)
    })
}

/// A job that one build has run is skipped by the other.
fn periods(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    let job = ["run", "--at-least=1d", name, "--", "echo", "ran"];
    let printed = [first.exits(0, &job)?, second.exits(0, &job)?];
    ensure!(printed == ["ran\n", ""], "{name}: the jobs printed {printed:?}");
    Ok(())
}

/// A firing that one build has run is skipped by the other, which runs the next one.
fn schedule(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    const CRON: [&str; 3] = ["run", "--schedule=0 3 * * *", "--tz=Europe/London"];
    const JOB: [&str; 4] = ["--", "sh", "-c", "echo $TENURE_PERIOD_START $TENURE_PERIOD_END"];
    // Summer time ends during the first period, so it has 25 hours.
    for (build, due, expected) in [
        (first, "2020-10-24T02:00:00Z", "2020-10-24T02:00:00Z 2020-10-25T03:00:00Z\n"),
        (second, "2020-10-25T02:30:00Z", ""),
        (second, "2020-10-25T03:00:00Z", "2020-10-25T03:00:00Z 2020-10-26T03:00:00Z\n"),
        (first, "2020-10-25T03:00:00Z", ""),
    ] {
        let printed = build.exits(0, &[&CRON[..], &["--due", due, name], &JOB].concat())?;
        ensure!(printed == expected, "{name}: the job due at {due} printed {printed:?}");
    }
    Ok(())
}

/// A lease that one build has acquired is extended and released by the other, with its ticket.
fn tickets(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    let ticket = first.exits(0, &["acquire", "--ttl=1h", name])?;
    let issuer = first.with_ticket(&ticket);
    let receiver = second.with_ticket(&ticket);
    second.exits(BUSY, &["acquire", "--no-wait", name])?;
    receiver.exits(0, &["extend", "--ttl=3h"])?;
    // An extension never shortens a lease, so this one reports what the other build has stored.
    let lease: Value = serde_json::from_str(&issuer.exits(0, &["extend", "--json"])?)?;
    let is_extended = lease["remaining_ms"].as_u64().is_some_and(|left| left > 7_200_000);
    ensure!(is_extended, "{name}: not extended: {lease}");
    receiver.exits(0, &["release"])?;

    let mut holder = first.lock(name)?;
    let next = holder.token()?;
    let has_risen = lease["token"].as_u64().is_some_and(|token| token < next);
    ensure!(has_risen, "{name}: token {next} followed {lease}");
    receiver.exits(ENDED, &["extend"])?;
    receiver.exits(ENDED, &["release"])?;
    second.exits(BUSY, &["status", name])?;
    holder.release()
}

/// Each build reads the label of the other's holder.
fn holders(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    let mut holder = first.lock_with(&["--label=größe"], name)?;
    holder.token()?;
    let is_named = || Ok(second.exits(BUSY, &["status", name])?.contains("größe").then_some(()));
    poll("the holder's label", is_named)?;
    holder.release()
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

/// Tokens rise when the builds alternate.
fn tokens(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    let tokens = [first.lock_once(name)?, second.lock_once(name)?, first.lock_once(name)?];
    ensure!(tokens.is_sorted_by(|a, b| a < b), "{name}: the tokens {tokens:?} do not rise");
    Ok(())
}

/// A fence refuses the other build's older token, and the other build can raise it.
fn fence(first: &Tenure, second: &Tenure, name: &str) -> Result<()> {
    let older = second.lock_once(name)?;
    let newer = first.lock_once(name)?;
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
        let expected = Some((leader.token()?, value.to_owned()));
        let seen = observer.leader(name)?;
        ensure!(seen == expected, "{name}: saw {seen:?} instead of {expected:?}");

        leader.release()?;
        let seen = observer.leader(name)?;
        ensure!(seen.is_none(), "{name}: saw {seen:?} after the leader resigned");
    }
    Ok(())
}
