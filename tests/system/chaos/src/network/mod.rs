//! `tenure run` and the npm package on healthy servers, behind a network that fails.
//!
//! Each deployment is tested by a process of its own, in new namespaces.

mod deployments;
mod fault;
mod link;
mod name_servers;
mod namespace;

use std::{
    process::{Command, ExitCode},
    thread::{self, sleep},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use tenure_servers::output;

use self::{
    deployments::{DEPLOYMENTS, Start},
    fault::Fault,
    link::Link,
};
use crate::{
    log::now,
    picture,
    runs::{
        history::Lock,
        options::{Options, choose},
        verdict::{self, Excuse, Period},
        workers::{LEAD_TIME, NEWCOMER_DELAY, Workers},
    },
};

/// The first argument of this mode.
pub(crate) const ROLE: &str = "network";

/// The second argument of the process in the namespaces.
const INSIDE: &str = "inside";

/// How long packets are dropped.
const OUTAGE: Duration = Duration::from_secs(5);

pub(crate) fn main(args: &[String]) -> Result<ExitCode> {
    if let [role, name, args @ ..] = args
        && role == INSIDE
    {
        for (name, start) in choose(&DEPLOYMENTS, |(name, _)| name, Some(name))? {
            test(name, start, &Options::parse(args)?)?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    Options::parse(args)?.test_each(&DEPLOYMENTS, |name, _, options| test_inside(name, options))
}

fn test_inside(name: &str, options: &Options) -> Result<()> {
    let mut inside = namespace::this_program()?;
    inside.args([ROLE, INSIDE, name, "--command"]).arg(&options.tenure);
    if let Some(operation) = &options.operation {
        inside.args(["--operation", operation]);
    }

    let result = inside.output().context("cannot start setpriv")?;
    print!("{}", String::from_utf8_lossy(&result.stdout));
    ensure!(result.status.success(), "{}", String::from_utf8_lossy(&result.stderr));
    Ok(())
}

fn test(name: &str, start: Start, options: &Options) -> Result<()> {
    let faults = choose(&Fault::ALL, Fault::name, options.operation.as_deref())?;
    let folder = tempfile::tempdir()?;
    let link = Link::start(namespace::set_up(folder.path())?)?;
    name_servers::start(&link)?;
    let deployment = start()?;
    let mut init = Command::new(&options.tenure);
    output(init.args(["store", "init", &deployment.url]).env("XDG_STATE_HOME", folder.path()))?;

    let log = picture::output_folder()?.join(format!("network-{name}.log"));
    let client = deployment.client.as_ref().unwrap_or(&options.tenure);
    let workers = Workers::new(client, deployment.url.clone(), folder.path(), &log)?;
    let mut periods = vec![Period::quiet(now())];
    let (performed, runs) = workers.during(|| {
        workers.wait_for_renewal()?;
        for fault in faults {
            let ends_sessions = deployment.has_sessions && fault.drops_packets();
            let excuse = ends_sessions.then_some(Excuse::EndedSessions);
            inject(fault, excuse, &link, &workers, &mut periods).context(fault.name())?;
        }
        anyhow::Ok(())
    })?;

    let verdicts = verdict::judge(&periods, &runs, now());
    println!("{name}\n{}", verdict::table(&verdicts));
    let broken: String = verdicts.iter().map(verdict::complaints).collect();
    let see = format!("see {}", log.display());
    ensure!(broken.is_empty(), "{broken}{see}");
    performed.context(see)
}

/// Injects `fault`, and adds its period. It starts and returns just after a renewal.
fn inject(
    fault: Fault,
    excuse: Option<Excuse>,
    link: &Link,
    workers: &Workers,
    periods: &mut Vec<Period>,
) -> Result<()> {
    sleep(LEAD_TIME);
    workers.wait_for_job()?;
    workers.note(&format!("{} begins", fault.name()));
    periods.push(Period { name: fault.name(), excuse, outage: OUTAGE, ..Period::quiet(now()) });

    link.begin(fault);
    thread::scope(|scope| {
        scope.spawn(|| {
            sleep(NEWCOMER_DELAY);
            workers.run_once(Lock::Short, "newcomer");
        });
        sleep(OUTAGE);
        // Any other fault lasts until the newcomer has exited, so that it cannot wait it out.
        if fault.drops_packets() {
            link.heal();
        }
    });

    link.heal();
    workers.note("the newcomer has exited");
    workers.wait_for_recovery()?;
    ensure!(link.has_hit(), "the fault affected no packet");
    Ok(())
}
