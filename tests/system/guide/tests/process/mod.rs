//! What the guide promises about blocking work, exit, stop and fork, with `tenure::connect`.

use std::{
    env,
    io::{BufRead as _, BufReader, Lines},
    process::{Child, ChildStdout, Command, Stdio},
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use tenure::{ErrorKind, Guard, Lock, blocking};
use tenure_servers::{postgres, redis, url};
use tokio::runtime::Builder;

const TERM: Duration = Duration::from_secs(12);

#[test]
fn work_that_blocks_for_three_terms_keeps_its_lease() -> Result<()> {
    let server = redis::start(&[])?;
    let url = url("redis", &[server.port()]);
    let work = async |url: String, name: &'static str| {
        let lock = Lock::builder(tenure::connect(&url).await?, name).ttl(TERM).build()?;
        let block = async |_: &Guard| {
            tokio::task::yield_now().await;
            thread::sleep(TERM * 3);
            is_free(&url, name)
        };
        ensure!(!lock.with(block).await??, "a rival got {name}");
        Ok(())
    };
    let workers = Builder::new_multi_thread().worker_threads(4).build()?;
    let spawned = workers.spawn(work(url.clone(), "spawned"));
    Builder::new_current_thread().build()?.block_on(work(url, "current-thread"))?;
    workers.block_on(spawned)?
}

#[test]
fn a_process_that_was_stopped_for_a_term_has_lost_its_lease() -> Result<()> {
    let server = redis::start(&[])?;
    let url = url("redis", &[server.port()]);
    let mut holder = Holder::start("report", &url, "stopped")?;
    assert_eq!(holder.line()?, "held");
    holder.signal("-STOP")?;
    let _rival = blocking::Lock::new(blocking::connect(&url)?, "stopped")?.acquire()?;
    drop(holder.child.stdin.take());
    holder.signal("-CONT")?;
    assert_eq!(holder.line()?, "Err(Expired)");
    Ok(())
}

#[test]
fn redis_has_no_lock_left_after_an_exit_or_a_fork() -> Result<()> {
    let server = redis::start(&[])?;
    exit_and_fork(&url("redis", &[server.port()]))
}

#[test]
fn postgres_has_no_lock_left_after_an_exit_or_a_fork() -> Result<()> {
    let server = postgres::start(&[])?;
    let lease_table = url("postgres", &[server.port()]);
    blocking::init(&lease_table)?;
    exit_and_fork(&lease_table)?;
    Holder::start("fork", &url("postgres+advisory", &[server.port()]), "advisory")?.succeed()
}

#[test]
fn a_forked_child_can_use_the_file_store() -> Result<()> {
    let folder = tempfile::tempdir()?;
    Holder::start("fork", &format!("file://{}", folder.path().display()), "fork")?.succeed()
}

#[test]
fn an_exit_does_not_wait_for_a_server_that_hangs() -> Result<()> {
    let server = redis::start(&[])?;
    let mut holder = Holder::start("dropped-on-input", &url("redis", &[server.port()]), "hung")?;
    assert_eq!(holder.line()?, "held");
    server.freeze();
    drop(holder.child.stdin.take());
    holder.succeed()
}

/// `TENURE_EXIT_RUNS` sets the number of runs of each kind of exit.
fn exit_and_fork(url: &str) -> Result<()> {
    let fork = Holder::start("fork", url, "fork")?;
    let runs = env::var("TENURE_EXIT_RUNS").map_or(Ok(3), |runs| runs.parse())?;
    let store = blocking::connect(url)?;
    let scenarios =
        ["failing-work", "dropped", "blocking", "dropped-in-task", "dropped-before-exit"];
    for scenario in scenarios {
        let lock = blocking::Lock::new(store.clone(), scenario)?;
        for run in 1..=runs {
            let code = Holder::start(scenario, url, scenario)?.exit_code()?;
            assert_eq!(code, Some(if scenario == "failing-work" { 3 } else { 0 }));
            drop(lock.try_acquire().with_context(|| format!("after run {run} of {scenario}"))?);
        }
    }
    // The work may still be running, so the exit must not release its lock.
    Holder::start("held-at-exit", url, "held")?.succeed()?;
    assert!(!is_free(url, "held")?);
    fork.succeed()
}

fn is_free(url: &str, name: &str) -> Result<bool> {
    match blocking::Lock::new(blocking::connect(url)?, name)?.try_acquire() {
        Ok(_guard) => Ok(true),
        Err(error) if error.kind() == ErrorKind::Busy => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// The program `holder`, which is killed when this is dropped.
struct Holder {
    child: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl Holder {
    fn start(scenario: &str, url: &str, name: &str) -> Result<Self> {
        let mut command = Command::new(env!("CARGO_BIN_EXE_holder"));
        command.args([scenario, url, name]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn()?;
        let output = BufReader::new(child.stdout.take().context("no output")?).lines();
        Ok(Self { child, output })
    }

    fn line(&mut self) -> Result<String> {
        Ok(self.output.next().context("the holder has ended")??)
    }

    fn signal(&self, signal: &str) -> Result<()> {
        let pid = self.child.id().to_string();
        ensure!(Command::new("kill").args([signal, &pid]).status()?.success());
        Ok(())
    }

    /// Waits for the exit, for at most about a minute.
    fn exit_code(mut self) -> Result<Option<i32>> {
        for _ in 0..60_000 {
            if let Some(status) = self.child.try_wait()? {
                return Ok(status.code());
            }
            thread::sleep(Duration::from_millis(1));
        }
        anyhow::bail!("the holder does not exit")
    }

    fn succeed(self) -> Result<()> {
        let code = self.exit_code()?;
        ensure!(code == Some(0), "the holder ended with {code:?}");
        Ok(())
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        drop((self.child.kill(), self.child.wait()));
    }
}
