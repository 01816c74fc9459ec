//! Runs a lock client as a child process.
//!
//! Every client follows one protocol. When it has the lock, it prints `held`, followed by its token
//! if it has one. It releases the lock when its standard input ends. If the lock is busy and it
//! must not wait, it exits with [`BUSY`].

use std::{
    io::{BufRead as _, BufReader},
    process::{Child, Command, ExitStatus, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, channel},
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};

/// The limit for each wait. Only a client that is stuck takes longer.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The exit code of a client that found the lock busy and did not wait.
const BUSY: i32 = 75;

/// What a client does if the lock is busy.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfBusy {
    Wait,
    Exit,
}

/// One kind of client of a lock. Each attempt to acquire runs in a new process.
pub(crate) struct Client<'a> {
    /// Builds the command for an attempt with this TTL.
    command: Box<dyn Fn(Duration, IfBusy) -> Result<Command> + 'a>,
}

impl<'a> Client<'a> {
    pub(crate) fn new(command: impl Fn(Duration, IfBusy) -> Result<Command> + 'a) -> Self {
        Self { command: Box::new(command) }
    }

    /// Starts an attempt, and returns without waiting for its outcome.
    pub(crate) fn start(&self, ttl: Duration, if_busy: IfBusy) -> Result<Attempt> {
        Attempt::start((self.command)(ttl, if_busy)?)
    }

    /// Acquires the lock, and waits for it if necessary.
    pub(crate) fn acquire(&self, ttl: Duration) -> Result<Holder> {
        self.start(ttl, IfBusy::Wait)?.expect_held()
    }

    /// Acquires the lock, and fails if it is busy.
    pub(crate) fn acquire_at_once(&self, ttl: Duration) -> Result<Holder> {
        self.start(ttl, IfBusy::Exit)?.expect_held()
    }

    /// Checks that an attempt that does not wait finds the lock busy.
    pub(crate) fn expect_busy(&self, ttl: Duration) -> Result<()> {
        self.start(ttl, IfBusy::Exit)?.expect_busy()
    }
}

/// A process that is trying to acquire the lock. Dropping it kills the process.
pub(crate) struct Attempt {
    command_line: String,
    process: Child,
    /// The lines of its standard output.
    lines: Receiver<String>,
}

impl Attempt {
    fn start(mut command: Command) -> Result<Self> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let command_line = format!("{command:?}");
        let mut process = command.spawn().with_context(|| format!("cannot run {command_line}"))?;

        let output = BufReader::new(process.stdout.take().context("no output")?);
        let (sender, lines) = channel();
        thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Ok(Self { command_line, process, lines })
    }

    /// Checks that the client neither gets the lock nor gives up within `time`.
    pub(crate) fn expect_waiting(&mut self, time: Duration) -> Result<()> {
        match self.lines.recv_timeout(time) {
            Ok(line) => bail!("two holders: the waiter printed {line}"),
            Err(RecvTimeoutError::Timeout) => Ok(()),
            Err(RecvTimeoutError::Disconnected) => {
                bail!("the waiter ended with {}", self.process.wait()?)
            }
        }
    }

    /// Waits until the client has the lock.
    pub(crate) fn expect_held(mut self) -> Result<Holder> {
        match self.lines.recv_timeout(TIMEOUT) {
            Ok(line) => {
                let rest = line.strip_prefix("held");
                let token = match rest.with_context(|| format!("unexpected output: {line}"))?.trim()
                {
                    "" => None,
                    digits => Some(digits.parse().context("invalid token")?),
                };
                Ok(Holder { token, attempt: self })
            }
            Err(RecvTimeoutError::Disconnected) => {
                bail!("the client ended with {}", self.process.wait()?)
            }
            Err(RecvTimeoutError::Timeout) => {
                bail!("the client waited {TIMEOUT:?} for the lock: {}", self.command_line)
            }
        }
    }

    /// Waits until the client exits with [`BUSY`].
    fn expect_busy(mut self) -> Result<()> {
        match self.lines.recv_timeout(TIMEOUT) {
            Ok(line) => bail!("two holders: the second printed {line}"),
            Err(RecvTimeoutError::Timeout) => bail!("no answer in {TIMEOUT:?}"),
            Err(RecvTimeoutError::Disconnected) => {
                let status = self.process.wait()?;
                ensure!(status.code() == Some(BUSY), "expected busy, but got {status}");
                Ok(())
            }
        }
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        // The client's own children exit when their input closes.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// A process that holds the lock.
pub(crate) struct Holder {
    /// Its fencing token, if its kind of lock has tokens.
    pub(crate) token: Option<u64>,
    attempt: Attempt,
}

impl Holder {
    /// Makes the client release the lock, and checks that it exits successfully.
    pub(crate) fn release(self) -> Result<()> {
        let status = self.finish()?;
        ensure!(status.success(), "the holder ended with {status}");
        Ok(())
    }

    /// Makes the client release the lock, and returns its exit status.
    pub(crate) fn finish(mut self) -> Result<ExitStatus> {
        drop(self.attempt.process.stdin.take());
        match self.attempt.lines.recv_timeout(TIMEOUT) {
            Ok(line) => bail!("unexpected output: {line}"),
            Err(RecvTimeoutError::Timeout) => bail!("the holder did not exit"),
            Err(RecvTimeoutError::Disconnected) => Ok(self.attempt.process.wait()?),
        }
    }

    /// Kills the client (SIGKILL), so that it cannot release the lock.
    pub(crate) fn kill(self) {
        drop(self);
    }
}
