//! Three `tenure elect` on a store, whose leader is killed, stopped and cut off, again and again.
//!
//! The command that they run says all the time that it lives, and whose it is. So what was said shows
//! afterwards whether there was ever more than one.

mod leading;
mod verdict;

use std::{env, fs, os::unix::process::CommandExt as _, process::ExitCode, time::Duration};

use anyhow::{Context as _, Result, bail};
use rustix::process::{Signal, set_parent_process_death_signal};
use tenure_catalogue::{Deployment, Entry};
use tokio::{process::Command, task::block_in_place, time::sleep};

use crate::{
    crew::Crew,
    faults::Fault,
    log::{Act, Event},
    picture,
    stores::{Place, TERM, prepare},
    trials,
};

/// The first argument of a run, and of the processes that it starts.
pub(crate) const ROLE: &str = "elections";
const CANDIDATE: &str = "candidate";
const LEADER: &str = "leader";

const CANDIDATES: usize = 3;

/// The stores that are tried.
const ELECTORATES: [&str; 4] = ["redis", "postgres", "etcd", "zookeeper"];

/// Arguments: `[--store NAME] [--rounds N]`; in a round a leader suffers each fault once.
pub(crate) fn main(args: &[String]) -> Result<ExitCode> {
    let (mut only, mut rounds) = (None, 3);
    match args.split_first() {
        Some((role, command)) if role == CANDIDATE => return stand(command),
        Some((role, _)) if role == LEADER => return leading::lead(),
        Some(_) | None => {}
    }
    for pair in args.chunks(2) {
        match pair {
            [option, value] if option == "--store" => only = Some(value.as_str()),
            [option, value] if option == "--rounds" => {
                rounds = value.parse().context("--rounds N")?
            }
            _ => bail!("elections [--store NAME] [--rounds N]"),
        }
    }
    let stores = trials::choose(only, |name| ELECTORATES.contains(&name))?;
    // They wait most of the time.
    Ok(trials::run(stores, ELECTORATES.len(), move |store| run(store, rounds)))
}

async fn run(store: &'static Entry, rounds: usize) -> Result<()> {
    let Deployment { servers, folder, .. } = block_in_place(|| store.start())?;
    prepare(store.name, &Place::of(&servers, folder.path())).await?;
    let state = folder.path().to_path_buf();
    let hire = move |ports: &[u16], number: usize| {
        let mut command = Command::new(env::current_exe()?);
        command.args([ROLE, CANDIDATE, &store.url(ports, &state), &format!("candidate {number}")]);
        command.env("XDG_STATE_HOME", &state);
        Ok(command)
    };
    let mut crew = Crew::of(CANDIDATES, servers, Box::new(hire)).await?;
    let suffering = suffer(&mut crew, rounds).await;
    let dismissed = crew.dismiss().await;

    let events = crew.log.events().clone();
    let outcome = suffering.and(dismissed).and_then(|_| verdict::judge(&crew.suffered, &events));
    let told = events.iter().map(|(worker, event)| format!("{} {event}\n", worker + 1));
    let log = picture::gallery()?.join(format!("elections-{}.log", store.name));
    fs::write(&log, told.collect::<String>())?;
    let verdict = outcome.with_context(|| format!("see {}", log.display()))?;
    println!("{}: {verdict}", store.name);
    Ok(())
}

/// Has each leader suffer something else, and waits for the next.
async fn suffer(crew: &mut Crew, rounds: usize) -> Result<()> {
    let leads = |_, event: &Event| event.act == Act::Holds;
    let mut next = crew.log.until(0, "somebody led", leads).await?;
    // Longer than it takes the others to elect the next.
    let time = TERM * 2;
    let faults: [fn(usize, Duration) -> Fault; 3] = [
        |worker, _| Fault::Kill { worker },
        |worker, time| Fault::Stop { worker, time },
        |worker, time| Fault::HalfOpen { worker, time },
    ];
    for fault in (0..rounds).flat_map(|_| faults) {
        // At any moment between two renewals.
        sleep(TERM.mul_f64(fastrand::f64() / 3.0)).await;
        let leader = crew.log.events()[next - 1].0;
        crew.suffer(fault(leader, time)).await?;
        next = crew.log.until(next, "another led", leads).await?;
    }
    Ok(())
}

/// Becomes a `tenure elect`, which ends with whoever started this. Arguments: its store and its value.
fn stand(args: &[String]) -> Result<ExitCode> {
    let [store, value] = args else { bail!("not two arguments") };
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let tenure = env::var_os("TENURE").context("TENURE should be the path of `tenure`")?;
    let mut command = std::process::Command::new(tenure);
    command.args(["elect", "--quiet", "--store", store, "--value", value]);
    command.args(["--ttl", &format!("{}ms", TERM.as_millis()), "office", "--"]);
    // It does not heed TERM, so that it lives as long as it can.
    command.args(["sh", "-c", "trap '' TERM; exec \"$0\" \"$@\""]);
    command.arg(env::current_exe()?).args([ROLE, LEADER]);
    Err(command.exec().into())
}
