//! Readers and writers share a lock while they are stopped, killed and cut off, and while the lock's
//! server stands still and restarts.
//!
//! Writers add to registers as in the exclusive run. A reader reads each register twice, and the two
//! reads must be equal unless the fence rejects it (S37). The register without a fence must change
//! under some reader, or the run shows nothing.

mod verdict;
mod worker;

use std::{env, process::ExitCode};

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use tenure::Token;
use tenure_catalogue::{Deployment, Entry};
use tokio::{io::AsyncWriteExt as _, process::Command, task::block_in_place, time::sleep};

use crate::{
    crew::Crew,
    faults::{self, Fault, Targets},
    log::{Act, Event, now},
    run::Plan,
    stores::{Place, TERM, prepare},
    worker::UNFENCED,
};

/// The first argument of a run.
pub(crate) const ROLE: &str = "sharing";

/// The first argument of a worker.
pub(crate) const WORKER: &str = "share";

/// The first worker only writes, and the others only read. Those that replace them do both.
const WORKERS: usize = 6;
const WRITER: usize = 0;
const READER: usize = 1;

const REGISTERS: [&str; 3] = ["store", "postgres", UNFENCED];

/// Returns whether the run covers this store.
pub(crate) fn covers(store: &str) -> bool {
    matches!(store, "redis" | "postgres" | "etcd")
}

/// Arguments: the store, its ports, its folder, the port of the PostgreSQL, the worker's number.
pub(crate) fn work(job: &[String]) -> Result<ExitCode> {
    let writes = |number, turn| number == 1 || number > WORKERS && turn % 2 == 0;
    worker::main(job, writes).map(|()| ExitCode::SUCCESS)
}

pub(crate) async fn run(plan: Plan) -> Result<()> {
    let Plan { store, seed, seconds, resource } = plan;
    let Deployment { servers, folder, .. } = block_in_place(|| store.start())?;
    let place = Place::of(&servers, folder.path());
    prepare(store.name, &place).await?;
    let path = place.folder.clone();
    let hire = move |ports: &[u16], number: usize| {
        let place = Place { ports: ports.to_vec(), folder: path.clone() };
        let mut command = Command::new(env::current_exe()?);
        command.args([WORKER, store.name]).args(place.words());
        command.args([resource.to_string(), number.to_string()]);
        Ok(command)
    };
    let mut crew = Crew::of(WORKERS, servers, Box::new(hire)).await?;
    depose_a_writer(&mut crew).await?;
    depose_a_reader(&mut crew).await?;
    inject_faults(&mut crew, store, seed, seconds).await?;
    crew.dismiss().await?;

    let mut desk = worker::writers_desk(store.name, &place, resource).await?;
    let events = crew.log.events().clone();
    for (name, register) in desk.iter_mut().filter(|(name, _)| *name != UNFENCED) {
        crate::verdict::judge(name, &[register.read(Token::MAX).await?], &events)?;
    }
    let summary = verdict::judge(&events).with_context(|| format!("seed {seed}"))?;
    println!("{}: {summary}", store.name);
    Ok(())
}

/// Stops the only writer before its write, and resumes it between the two reads of a later reader.
/// No later writer has raised the fences, so only readers can have.
async fn depose_a_writer(crew: &mut Crew) -> Result<()> {
    let writer_stopped = stop(crew, WRITER).await?;
    let reader_stopped = stop(crew, READER).await?;
    resume(crew, WRITER, writer_stopped, [Act::Refused, Act::Wrote]).await?;
    crew.workers[READER].signal(Signal::CONT);
    let torn = |place, event: &Event| place == READER && event.act == Act::Torn;
    crew.log.until(reader_stopped, "the deposed writer disturbed a reader", torn).await.map(drop)
}

/// Stops a reader between its two reads until a writer has written.
async fn depose_a_reader(crew: &mut Crew) -> Result<()> {
    let stopped = stop(crew, READER).await?;
    all_saw(crew, Act::Wrote).await?;
    resume(crew, READER, stopped, [Act::Refused, Act::Torn]).await
}

async fn inject_faults(crew: &mut Crew, store: &Entry, seed: u64, seconds: u64) -> Result<()> {
    for worker in [WORKERS - 2, WORKERS - 1] {
        crew.suffer(Fault::Kill { worker }).await?;
    }
    let targets = Targets {
        workers: WORKERS,
        servers: crew.servers.len(),
        term: TERM,
        restart: store.traits.served,
        flush: false,
        failover: false,
    };
    for (pause, fault) in faults::plan(seed, seconds, targets) {
        sleep(pause).await;
        crew.suffer(fault).await.with_context(|| format!("{fault:?}"))?;
    }
    crew.recover();
    all_saw(crew, Act::Wrote).await?;
    all_saw(crew, Act::Read).await
}

/// Makes a worker stop itself while it holds the lock. Returns the number of the next event.
async fn stop(crew: &mut Crew, worker: usize) -> Result<usize> {
    let from = crew.log.events().len();
    let input = crew.workers[worker].process.stdin.as_mut().context("no input")?;
    input.write_all(b"stop\n").await?;
    let stopped = |place, event: &Event| place == worker && event.act == Act::Stops;
    crew.log.until(from, "a holder stopped", stopped).await
}

/// Resumes a deposed worker, whose access must end in `fenced` or `unfenced` at each register.
async fn resume(
    crew: &Crew,
    worker: usize,
    from: usize,
    [fenced, unfenced]: [Act; 2],
) -> Result<()> {
    let log = &crew.log;
    crew.workers[worker].signal(Signal::CONT);
    for name in REGISTERS {
        let answered = |place, event: &Event| {
            place == worker && event.register == name && event.act != Act::Writes
        };
        let next = log.until(from, &format!("the stopped holder used {name}"), answered).await?;
        let event = log.events()[next - 1].1.clone();
        let expected = if name == UNFENCED { unfenced } else { fenced };
        ensure!(event.act == expected, "a deposed holder reported `{event}`, not {expected:?}");
    }
    Ok(())
}

/// Waits until each register has had a new access that ended in `act`.
async fn all_saw(crew: &Crew, act: Act) -> Result<()> {
    let (from, since) = (crew.log.events().len(), now());
    for name in REGISTERS {
        let like =
            |_, event: &Event| event.act == act && event.register == name && event.micros > since;
        crew.log.until(from, &format!("{act:?} at {name}"), like).await?;
    }
    Ok(())
}
