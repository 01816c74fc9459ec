//! Readers and writers share a lock while they are suspended, killed and cut off, and while the
//! lock's server is suspended and restarted.
//!
//! Writers add to registers as in the exclusive run. A reader reads each register twice, and the
//! two reads must be equal unless the fence rejects it (S37). The register without a fence must
//! change under some reader, or the run shows nothing.

mod verdict;
mod worker;

use std::{env, process::ExitCode};

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use tenure::Token;
use tenure_catalogue::{Deployment, Entry};
use tokio::{io::AsyncWriteExt as _, process::Command, task::block_in_place, time::sleep};

use crate::{
    faults::{self, Fault, Targets},
    log::{Act, Event, now},
    run::Plan,
    stores::{Location, TTL, prepare},
    testbed::Testbed,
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

/// Runs a worker. `job` is the store, its ports, its folder, the PostgreSQL port and the worker's
/// number.
pub(crate) fn work(job: &[String]) -> Result<ExitCode> {
    let writes = |number, round| number == 1 || number > WORKERS && round % 2 == 0;
    worker::main(job, writes).map(|()| ExitCode::SUCCESS)
}

pub(crate) async fn run(plan: Plan) -> Result<()> {
    let Plan { store, seed, seconds, resource } = plan;
    let Deployment { servers, folder, .. } = block_in_place(|| store.start())?;
    let location = Location::of(&servers, folder.path());
    prepare(store.name, &location).await?;

    let path = location.folder.clone();
    let worker_command = move |ports: &[u16], number: usize| {
        let location = Location { ports: ports.to_vec(), folder: path.clone() };
        let mut command = Command::new(env::current_exe()?);
        command.args([WORKER, store.name]).args(location.to_args());
        command.args([resource.to_string(), number.to_string()]);
        Ok(command)
    };
    let mut testbed = Testbed::start(WORKERS, servers, Box::new(worker_command)).await?;

    depose_a_writer(&mut testbed).await?;
    depose_a_reader(&mut testbed).await?;
    inject_faults(&mut testbed, store, seed, seconds).await?;
    testbed.kill_workers().await?;

    let mut registers = worker::writer_registers(store.name, &location, resource).await?;
    let events = testbed.log.events().clone();
    for (name, register) in registers.iter_mut().filter(|(name, _)| *name != UNFENCED) {
        crate::verdict::judge(name, &[register.read(Token::MAX).await?], &events)?;
    }
    let summary = verdict::judge(&events).with_context(|| format!("seed {seed}"))?;
    println!("{}: {summary}", store.name);
    Ok(())
}

/// Stops the only writer before its write, and resumes it between the two reads of a later reader.
/// No later writer has raised the fences, so only readers can have.
async fn depose_a_writer(testbed: &mut Testbed) -> Result<()> {
    let writer_stopped = stop(testbed, WRITER).await?;
    let reader_stopped = stop(testbed, READER).await?;
    resume(testbed, WRITER, writer_stopped, [Act::Refused, Act::Wrote]).await?;
    testbed.workers[READER].signal(Signal::CONT);
    let torn = |worker, event: &Event| worker == READER && event.act == Act::Torn;
    testbed.log.until(reader_stopped, "the deposed writer disturbed a reader", torn).await.map(drop)
}

/// Stops a reader between its two reads until a writer has written.
async fn depose_a_reader(testbed: &mut Testbed) -> Result<()> {
    let stopped = stop(testbed, READER).await?;
    wait_for_all_registers(testbed, Act::Wrote).await?;
    resume(testbed, READER, stopped, [Act::Refused, Act::Torn]).await
}

async fn inject_faults(
    testbed: &mut Testbed,
    store: &Entry,
    seed: u64,
    seconds: u64,
) -> Result<()> {
    for worker in [WORKERS - 2, WORKERS - 1] {
        testbed.inject(Fault::Kill { worker }).await?;
    }
    let targets = Targets {
        workers: WORKERS,
        servers: testbed.servers.len(),
        ttl: TTL,
        restart: store.traits.served,
        flush: false,
        failover: false,
    };
    for (pause, fault) in faults::plan(seed, seconds, targets) {
        sleep(pause).await;
        testbed.inject(fault).await.with_context(|| format!("{fault:?}"))?;
    }
    testbed.recover();
    wait_for_all_registers(testbed, Act::Wrote).await?;
    wait_for_all_registers(testbed, Act::Read).await
}

/// Makes a worker stop itself while it holds the lock. Returns the number of the next event.
async fn stop(testbed: &mut Testbed, worker: usize) -> Result<usize> {
    let from = testbed.log.events().len();
    let input = testbed.workers[worker].process.stdin.as_mut().context("no input")?;
    input.write_all(b"stop\n").await?;
    let stopped = |reporter, event: &Event| reporter == worker && event.act == Act::Stops;
    testbed.log.until(from, "a holder stopped", stopped).await
}

/// Resumes a deposed worker, whose access must end in `fenced` or `unfenced` at each register.
async fn resume(
    testbed: &Testbed,
    worker: usize,
    from: usize,
    [fenced, unfenced]: [Act; 2],
) -> Result<()> {
    let log = &testbed.log;
    testbed.workers[worker].signal(Signal::CONT);
    for name in REGISTERS {
        let answered = |reporter, event: &Event| {
            reporter == worker && event.register == name && event.act != Act::Writes
        };
        let next = log.until(from, &format!("the stopped holder used {name}"), answered).await?;
        let (_, event) = log.events()[next - 1].clone();
        let expected = if name == UNFENCED { unfenced } else { fenced };
        ensure!(event.act == expected, "a deposed holder reported `{event}`, not {expected:?}");
    }
    Ok(())
}

/// Waits until each register has had a new access that ended in `act`.
async fn wait_for_all_registers(testbed: &Testbed, act: Act) -> Result<()> {
    let from = testbed.log.events().len();
    let since = now();
    for name in REGISTERS {
        let matches =
            |_, event: &Event| event.act == act && event.register == name && event.micros > since;
        testbed.log.until(from, &format!("{act:?} at {name}"), matches).await?;
    }
    Ok(())
}
