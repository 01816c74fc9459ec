//! Tests `tenure run` on replicated deployments during failovers, restarts and password changes.
//!
//! Each operation is timed so that a renewal, a release and a new connection fall into its outage.

mod deployment;
mod deployments;

use std::{
    fs,
    path::Path,
    process::{Command, ExitCode},
    thread::{self, sleep},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use tenure_servers::output;

use self::{
    deployment::{Deployment, FIRST_PASSWORD, OUTAGE, Operation, SECOND_PASSWORD},
    deployments::{CONTROL, DEPLOYMENTS, Start},
};
use crate::{
    log::now,
    picture,
    runs::{
        history::Lock,
        options::{Options, choose},
        verdict::{self, Excuse, Finding, Period},
        workers::{LEAD_TIME, NEWCOMER_DELAY, Workers},
    },
};

/// The first argument of this mode.
pub(crate) const ROLE: &str = "failover";

/// Tests each deployment that the arguments select.
pub(crate) fn main(args: &[String]) -> Result<ExitCode> {
    let options = Options::parse(args)?;
    ensure!(
        options.deployment.is_some() || options.operation.is_none(),
        "--operation needs --deployment"
    );
    options.test_each(&DEPLOYMENTS, test)
}

/// Starts a deployment, performs its operations while workers hold locks, and judges the history.
fn test(name: &str, start: Start, options: &Options) -> Result<()> {
    let mut deployment = start()?;
    let operations =
        choose(deployment.operations(), Operation::name, options.operation.as_deref())?;

    let folder = tempfile::tempdir()?;
    let password = folder.path().join("password");
    write_password(&password, FIRST_PASSWORD)?;
    let url = deployment.url(&format!("password_file={}", password.display()));
    let mut init = Command::new(&options.tenure);
    output(init.args(["store", "init", &url]).env("XDG_STATE_HOME", folder.path()))?;

    let log = picture::output_folder()?.join(format!("failover-{name}.log"));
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

    // The control deployment loses all its data on purpose, so the checks must report violations.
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
    let excuse = match operation {
        Operation::Restart => Some(Excuse::Restart),
        Operation::NewPassword => Some(Excuse::NewPassword),
        Operation::Switchover
        | Operation::Crash
        | Operation::FrozenPrimary
        | Operation::FrozenFirst
        | Operation::RollingRestart
        | Operation::DataLoss => None,
    };
    let index = periods.len();
    periods.push(Period { name: operation.name(), excuse, ..Period::quiet(now()) });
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
    workers.wait_for_recovery()
}

/// Replaces the file atomically.
fn write_password(file: &Path, password: &str) -> Result<()> {
    let draft = file.with_extension("new");
    fs::write(&draft, password)?;
    Ok(fs::rename(draft, file)?)
}
