//! `tenure run` on replicated deployments, during their ordinary operations.
//!
//! One job holds a lock throughout, and a second run waits for it. Three workers start one short job
//! after another under a second lock. Each operation is timed so that a renewal, a release and a
//! new connection fall into its outage.

mod deployment;
mod deployments;
mod history;
mod job;
mod verdict;
mod workers;

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    thread::{self, sleep},
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use libtest_mimic::{Arguments, Trial};
use tenure_servers::output;

use self::{
    deployment::{Deployment, FIRST_PASSWORD, OUTAGE, Operation, SECOND_PASSWORD},
    deployments::{CONTROL, DEPLOYMENTS, Start},
    history::Lock,
    verdict::{Finding, Period},
    workers::Workers,
};
use crate::{log::now, picture};

/// The first argument of this mode.
pub(crate) const ROLE: &str = "failover";

const USAGE: &str = "failover [--deployment NAME] [--operation NAME] [--command PATH]";

/// The time from a renewal to the start of an operation. The next one is due 2 or 3 s later.
const LEAD_TIME: Duration = Duration::from_secs(7);

/// The time from the start of an operation to that of an additional run.
const NEWCOMER_DELAY: Duration = Duration::from_secs(1);

#[derive(Clone)]
struct Options {
    tenure: PathBuf,
    operation: Option<String>,
}

pub(crate) fn main(args: &[String]) -> Result<ExitCode> {
    if let [role, millis] = args
        && role == job::ROLE
    {
        return job::main(millis);
    }
    let tenure = env::current_exe()?.with_file_name("tenure");
    let (mut only, mut options) = (None, Options { tenure, operation: None });
    for pair in args.chunks(2) {
        match pair {
            [option, name] if option == "--deployment" => only = Some(name.as_str()),
            [option, name] if option == "--operation" => options.operation = Some(name.clone()),
            [option, path] if option == "--command" => options.tenure = path.into(),
            _ => bail!(USAGE),
        }
    }
    ensure!(only.is_some() || options.operation.is_none(), "--operation needs --deployment");
    let chosen = DEPLOYMENTS.into_iter().filter(|(name, _)| only.is_none_or(|only| only == *name));
    let trial = |(name, start)| {
        let options = options.clone();
        Trial::test(name, move || test(name, start, &options).map_err(|e| format!("{e:#}").into()))
    };
    let trials: Vec<_> = chosen.map(trial).collect();
    let names = DEPLOYMENTS.map(|(name, _)| name).join(", ");
    ensure!(!trials.is_empty(), "there is no such deployment: there are {names}");
    // They wait most of the time.
    let threads = Arguments { test_threads: Some(trials.len()), ..Arguments::default() };
    Ok(libtest_mimic::run(&threads, trials).exit_code())
}

fn test(name: &str, start: Start, options: &Options) -> Result<()> {
    let mut deployment = start()?;
    let operations = choose(deployment.operations(), options.operation.as_deref())?;
    let folder = tempfile::tempdir()?;
    let password = folder.path().join("password");
    write_password(&password, FIRST_PASSWORD)?;
    let url = deployment.url(&format!("password_file={}", password.display()));
    let mut init = Command::new(&options.tenure);
    output(init.args(["store", "init", &url]).env("XDG_STATE_HOME", folder.path()))?;

    let log = picture::gallery()?.join(format!("failover-{name}.log"));
    let workers = Workers::new(&options.tenure, url, folder.path(), &log)?;
    let mut periods = vec![Period::quiet(now())];
    let (performed, runs) = workers.during(|| {
        workers.wait_for_renewal()?;
        for operation in operations {
            let period = perform(operation, &mut *deployment, &workers, &password, &mut periods);
            period.with_context(|| operation.name())?;
        }
        anyhow::Ok(())
    })?;

    let verdicts = verdict::judge(&periods, &runs, now());
    println!("{name}\n{}", verdict::table(&verdicts));
    let findings: Vec<_> = verdicts.iter().flat_map(|verdict| &verdict.findings).collect();
    let see = format!("see {}", log.display());
    if name == CONTROL {
        let overlap = findings.iter().any(|finding| matches!(finding, Finding::Overlap(_)));
        let stopped = findings.iter().any(|finding| matches!(finding, Finding::Stopped(_)));
        ensure!(overlap && stopped, "the loss of all data went unnoticed; {see}");
    } else {
        let broken: String = verdicts.iter().map(verdict::complaints).collect();
        ensure!(findings.is_empty(), "{broken}{see}");
    }
    performed.context(see)
}

fn choose(all: &[Operation], only: Option<&str>) -> Result<Vec<Operation>> {
    let is_chosen = |operation: &Operation| only.is_none_or(|only| only == operation.name());
    let chosen: Vec<_> = all.iter().copied().filter(is_chosen).collect();
    let names: Vec<_> = all.iter().map(|operation| operation.name()).collect();
    ensure!(!chosen.is_empty(), "there is no such operation: there are {}", names.join(", "));
    Ok(chosen)
}

/// Performs `operation`, and adds its period. It starts and returns just after a renewal.
fn perform(
    operation: Operation,
    deployment: &mut dyn Deployment,
    workers: &Workers,
    password: &Path,
    periods: &mut Vec<Period>,
) -> Result<()> {
    // The control needs the time until the next renewal for a second holder to appear.
    if operation != Operation::DataLoss {
        sleep(LEAD_TIME);
    }
    let primary = deployment.primary()?;
    workers.wait_for_job()?;
    workers.note(&format!("{} begins", operation.name()));
    let index = periods.len();
    periods.push(Period { operation: Some(operation), ..Period::quiet(now()) });
    let period = &mut periods[index];
    thread::scope(|scope| {
        scope.spawn(|| {
            sleep(NEWCOMER_DELAY);
            workers.run_once(Lock::Short, "newcomer");
        });
        deployment.perform(operation, primary)?;
        if operation == Operation::NewPassword {
            // A mounted secret follows the server's change with a delay.
            sleep(OUTAGE);
            write_password(password, SECOND_PASSWORD)?;
        }
        period.outage = Duration::from_micros(now() - period.start);
        workers.note("the outage is over");
        deployment.recover()
    })?;
    // Sentinels may fail over twice, so the same primary does not prove that none was promoted.
    let promotes =
        matches!(operation, Operation::Switchover | Operation::Crash | Operation::FrozenPrimary);
    period.may_lose =
        deployment.is_asynchronous() && (promotes || deployment.primary()? != primary);
    workers.note("the deployment has recovered");
    workers.wait_for_short_runs()?;
    workers.wait_for_job()?;
    workers.wait_for_renewal()
}

/// Replaces the file atomically.
fn write_password(file: &Path, password: &str) -> Result<()> {
    let draft = file.with_extension("new");
    fs::write(&draft, password)?;
    Ok(fs::rename(draft, file)?)
}
