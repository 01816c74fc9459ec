//! Runs three `tenure elect` on a store, and repeatedly kills, suspends and cuts off the leader.
//!
//! The leader's command keeps reporting that it is running, with its token. The log therefore shows
//! whether two commands ever ran at once.

mod leading;
mod verdict;

use std::{env, fs, os::unix::process::CommandExt as _, process::ExitCode, time::Duration};

use anyhow::{Context as _, Result, bail};
use rustix::process::{Signal, set_parent_process_death_signal};
use tenure_catalogue::{Deployment, Entry};
use tokio::{process::Command, task::block_in_place, time::sleep};

use crate::{
    faults::Fault,
    log::{Act, Event},
    picture,
    stores::{Location, TTL, prepare},
    testbed::Testbed,
    trials,
};

/// The first argument of a run, and of the processes that it starts.
pub(crate) const ROLE: &str = "elections";
const CANDIDATE: &str = "candidate";
const LEADER: &str = "leader";

const CANDIDATES: usize = 3;

/// The stores that are tested.
const STORES: [&str; 4] = ["redis", "postgres", "etcd", "zookeeper"];

/// Runs the test. `args` is `[--store NAME] [--rounds N]`. A round injects each fault once.
pub(crate) fn main(args: &[String]) -> Result<ExitCode> {
    match args.split_first() {
        Some((role, command)) if role == CANDIDATE => return exec_candidate(command),
        Some((role, _)) if role == LEADER => return leading::lead(),
        Some(_) | None => {}
    }

    let mut only = None;
    let mut rounds = 3;
    for pair in args.chunks(2) {
        match pair {
            [option, value] if option == "--store" => only = Some(value.as_str()),
            [option, value] if option == "--rounds" => {
                rounds = value.parse().context("--rounds N")?
            }
            _ => bail!("elections [--store NAME] [--rounds N]"),
        }
    }

    let stores = trials::choose(only, |name| STORES.contains(&name))?;
    // All stores run at once, because they mostly wait.
    Ok(trials::run(stores, STORES.len(), move |store| run(store, rounds)))
}

async fn run(store: &'static Entry, rounds: usize) -> Result<()> {
    let Deployment { servers, folder, .. } = block_in_place(|| store.start())?;
    prepare(store.name, &Location::of(&servers, folder.path())).await?;
    let state = folder.path().to_path_buf();
    let worker_command = move |ports: &[u16], number: usize| {
        let mut command = Command::new(env::current_exe()?);
        command.args([ROLE, CANDIDATE, &store.url(ports, &state), &format!("candidate {number}")]);
        command.env("XDG_STATE_HOME", &state);
        Ok(command)
    };
    let mut testbed = Testbed::start(CANDIDATES, servers, Box::new(worker_command)).await?;
    let injected = depose_leaders(&mut testbed, rounds).await;
    let killed = testbed.kill_workers().await;

    let events = testbed.log.events().clone();
    let outcome = injected.and(killed).and_then(|_| verdict::judge(&testbed.faults, &events));
    let lines = events.iter().map(|(worker, event)| format!("{} {event}\n", worker + 1));
    let log = picture::output_folder()?.join(format!("elections-{}.log", store.name));
    fs::write(&log, lines.collect::<String>())?;
    let verdict = outcome.with_context(|| format!("see {}", log.display()))?;
    println!("{}: {verdict}", store.name);
    Ok(())
}

/// Injects a different fault into each successive leader, and waits for its successor.
async fn depose_leaders(testbed: &mut Testbed, rounds: usize) -> Result<()> {
    let leads = |_, event: &Event| event.act == Act::Holds;
    let mut next = testbed.log.until(0, "somebody led", leads).await?;
    // A fault lasts longer than the others need to elect a successor.
    let time = TTL * 2;
    let faults: [fn(usize, Duration) -> Fault; 3] = [
        |worker, _| Fault::Kill { worker },
        |worker, time| Fault::Stop { worker, time },
        |worker, time| Fault::HalfOpen { worker, time },
    ];

    for fault in (0..rounds).flat_map(|_| faults) {
        // Pick a random moment between two renewals.
        sleep(TTL.mul_f64(fastrand::f64() / 3.0)).await;
        let (leader, _) = testbed.log.events()[next - 1];
        testbed.inject(fault(leader, time)).await?;
        next = testbed.log.until(next, "another led", leads).await?;
    }
    Ok(())
}

/// Replaces this process with `tenure elect`, which dies with its parent. `args` is the store and
/// the candidate's value.
fn exec_candidate(args: &[String]) -> Result<ExitCode> {
    let [store, value] = args else { bail!("not two arguments") };
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let tenure = env::var_os("TENURE").context("TENURE should be the path of `tenure`")?;

    let mut command = std::process::Command::new(tenure);
    command.args(["elect", "--quiet", "--store", store, "--value", value]);
    command.args(["--ttl", &format!("{}ms", TTL.as_millis()), "office", "--"]);
    // The command ignores SIGTERM, so that it runs as long as it can.
    command.args(["sh", "-c", "trap '' TERM; exec \"$0\" \"$@\""]);
    command.arg(env::current_exe()?).args([ROLE, LEADER]);
    Err(command.exec().into())
}
