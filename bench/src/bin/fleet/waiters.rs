//! The other clients of the fleet. Each is a process that waits for a lock of its own, which the
//! benchmark holds. Once it has had that lock, it stays connected and does nothing.

use std::{
    env,
    future::pending,
    io::{self, BufRead as _, BufReader, Lines},
    process::{self, Child, ChildStdout, Command, Stdio},
    sync::Once,
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use tenure::Guard;
use tokio::time::sleep;

use crate::strict;

/// The first argument of a waiter's process.
pub(crate) const MODE: &str = "waiter";

/// The lines that a waiter prints.
const WAITING: &str = "waiting";
const SERVED: &str = "served";

/// The time after its first refusal by which a waiter has subscribed and reserved.
const SETTLING_TIME: Duration = Duration::from_secs(1);

/// Clients that are waiting, and the guards of their locks.
pub(crate) struct Waiters {
    processes: Vec<Process>,
    guards: Vec<Guard>,
}

/// Clients that have waited once.
pub(crate) struct IdleClients(Vec<Process>);

/// A process that runs [`wait_once`]. It exits when its input is closed, and so with the benchmark.
struct Process {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Waiters {
    /// Starts `count` clients, and returns once all of them wait.
    pub(crate) async fn start(url: &str, count: usize) -> Result<Self> {
        let holder = tenure::connect(url).await?;
        let mut waiters = Self { processes: Vec::new(), guards: Vec::new() };
        for number in 0..count {
            let name = format!("bench-fleet-held-{number}");
            waiters.guards.push(strict::lock(&holder, &name).build()?.try_acquire().await?);
            waiters.processes.push(Process::start(url, &name)?);
        }

        for process in &mut waiters.processes {
            process.await_line(WAITING)?;
        }
        sleep(SETTLING_TIME).await;
        Ok(waiters)
    }

    /// Releases the locks, and returns once each client has acquired and released its own. Fails
    /// unless all were held, and so waited for, until now.
    pub(crate) async fn serve(mut self) -> Result<IdleClients> {
        for guard in self.guards {
            ensure!(guard.release().await.confirmed, "a waiter's lock was lost");
        }
        for process in &mut self.processes {
            process.await_line(SERVED)?;
        }
        Ok(IdleClients(self.processes))
    }
}

impl IdleClients {
    /// Ends the processes. Fails if one has failed.
    pub(crate) fn stop(self) -> Result<()> {
        for mut process in self.0 {
            // `wait` closes the input first.
            let status = process.child.wait()?;
            ensure!(status.success(), "a waiter ended with {status}");
        }
        Ok(())
    }
}

/// Runs a waiter's process.
pub(crate) async fn wait_once(url: &str, name: &str) -> Result<()> {
    thread::spawn(|| {
        let is_closed = io::copy(&mut io::stdin(), &mut io::sink()).is_ok();
        process::exit(if is_closed { 0 } else { 1 })
    });

    let store = tenure::connect(url).await?;
    let first_refusal = Once::new();
    let report = move |_| first_refusal.call_once(|| println!("{WAITING}"));
    let lock = strict::lock(&store, name).on_contended(report).build()?;

    let guard = lock.acquire().await?;
    ensure!(guard.release().await.confirmed, "a waiter's release was not confirmed");
    println!("{SERVED}");

    pending().await
}

impl Process {
    fn start(url: &str, name: &str) -> Result<Self> {
        let mut command = Command::new(env::current_exe()?);
        command.args([MODE, url, name]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn()?;
        let lines = BufReader::new(child.stdout.take().context("no output")?).lines();
        Ok(Self { child, lines })
    }

    fn await_line(&mut self, expected: &str) -> Result<()> {
        let line = self.lines.next().context("a waiter ended early")??;
        ensure!(line == expected, "a waiter printed \"{line}\" instead of \"{expected}\"");
        Ok(())
    }
}
