//! Runs a client program in lockstep with its server, so that what it sends does not depend on
//! which of them is faster.
//!
//! The program gets a store's URL, and for transactions the name of a database client. It prints a
//! line when it is ready, and after each command that it reads:
//!
//! | Command | Does |
//! | --- | --- |
//! | `lock`, `read`, `permit` | Acquires the lock exclusively, as a reader, or one of [`PERMITS`] |
//! | `release` | Releases what it has acquired last |
//! | `transaction`, `fenced` | Runs a transaction of one `UPDATE`, without or with the fence |
//! | `locked` | Runs that transaction with a free lock that ends with it |

use std::{
    io::{BufRead as _, BufReader, Write as _},
    process::{Child, Command, Stdio},
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use tenure_servers::{Server, until_idle};

use super::relay::{Relay, Traffic};
use crate::report::now;

/// The limit of the programs' semaphore.
pub(super) const PERMITS: usize = 4;

/// The time after which a command counts as hung.
const LIMIT: Duration = Duration::from_secs(120);

/// How long to wait for an idle program's answer before looking for its requests again.
const POLL: Duration = Duration::from_micros(200);

/// A running program, which reaches its server through a relay.
pub(super) struct Client {
    program: Child,
    answers: Receiver<()>,
    relay: Relay,
    server_pid: u32,
    round_trips: u64,
}

impl Client {
    /// Starts the program that `launch` returns for the relay's port, and waits until it is ready.
    pub(super) fn start(server: &Server, launch: impl FnOnce(u16) -> Command) -> Result<Self> {
        let relay = Relay::to(server.port())?;
        let mut command = launch(relay.port()?);
        let mut program = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;

        let lines = BufReader::new(program.stdout.take().context("no output")?).lines();
        let (sender, answers) = mpsc::channel();
        thread::spawn(move || lines.map_while(Result::ok).try_for_each(|_| sender.send(())));

        let mut client = Self { program, answers, relay, server_pid: server.pid(), round_trips: 0 };
        client.finish()?;
        Ok(client)
    }

    /// Runs a command to its end, and returns its round trips.
    pub(super) fn run(&mut self, command: &str) -> Result<u64> {
        let before = self.round_trips;
        self.send(command)?;
        self.finish().with_context(|| format!("in the command `{command}`"))?;
        Ok(self.round_trips - before)
    }

    /// Starts an acquire, and forwards its requests until it has nothing more to send. Any later
    /// request, such as a poll, stays in the relay until [`finish`](Self::finish).
    pub(super) fn start_waiting(&mut self, acquire: &str) -> Result<()> {
        let before = self.round_trips;
        let started = now();
        self.send(acquire)?;
        while self.round_trips == before {
            ensure!(started.elapsed() < LIMIT, "the waiter sent no request");
            self.exchange()?;
            ensure!(!self.has_answered()?, "the waiter acquired a lock that is held");
        }
        Ok(())
    }

    /// Forwards the traffic of the current command to its end, including any that follows the
    /// program's answer.
    pub(super) fn finish(&mut self) -> Result<()> {
        let started = now();
        self.exchange()?;
        while !self.has_answered()? {
            ensure!(started.elapsed() < LIMIT, "the client did not answer");
            self.exchange()?;
        }
        self.exchange()
    }

    /// Returns each connection's traffic since the last call.
    pub(super) fn take_traffic(&mut self) -> Vec<Traffic> {
        self.relay.take_traffic()
    }

    fn send(&mut self, command: &str) -> Result<()> {
        let input = self.program.stdin.as_mut().context("no input")?;
        Ok(input.write_all(format!("{command}\n").as_bytes())?)
    }

    fn has_answered(&self) -> Result<bool> {
        match self.answers.recv_timeout(POLL) {
            Ok(()) => Ok(true),
            Err(RecvTimeoutError::Timeout) => Ok(false),
            Err(RecvTimeoutError::Disconnected) => bail!("the client has ended"),
        }
    }

    /// Lets the program and the server take turns until neither sends anything. Each side gets its
    /// input only when the other is idle, so a pipeline is one round trip however it is written.
    fn exchange(&mut self) -> Result<()> {
        let started = now();
        loop {
            until_idle(self.program.id())?;
            let has_sent = self.relay.forward_requests()?;
            self.round_trips += u64::from(has_sent);

            until_idle(self.server_pid)?;
            let has_received = self.relay.forward_replies();
            if !has_sent && !has_received {
                return Ok(());
            }
            ensure!(started.elapsed() < LIMIT, "the client does not stop sending");
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _already_ended = self.program.kill();
        let _status = self.program.wait();
    }
}
