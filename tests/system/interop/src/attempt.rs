use std::{
    io::{BufRead as _, BufReader},
    process::{Child, Command, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, channel},
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};

/// Longer than anything takes that is not stuck.
const PATIENCE: Duration = Duration::from_secs(60);

/// The exit code of a client that did not wait for somebody else's lock.
pub(crate) const BUSY: i32 = 75;

/// A client that is after the lock: a process that writes `held` and perhaps its token when it has it,
/// holds it until its standard input ends, or exits with [`BUSY`].
pub(crate) struct Attempt {
    /// What was started.
    words: String,
    process: Child,
    lines: Receiver<String>,
}

impl Attempt {
    pub(crate) fn start(mut command: Command) -> Result<Self> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let words = format!("{command:?}");
        let mut process = command.spawn().with_context(|| format!("cannot run {words}"))?;
        let output = BufReader::new(process.stdout.take().context("no output")?);
        let (sender, lines) = channel();
        thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|l| sender.send(l))
        });
        Ok(Self { words, process, lines })
    }

    /// Fails if it gets the lock within this time, or gives up.
    pub(crate) fn still_waits(&mut self, time: Duration) -> Result<()> {
        match self.lines.recv_timeout(time) {
            Ok(line) => bail!("two holders: the one that waits said {line}"),
            Err(RecvTimeoutError::Timeout) => Ok(()),
            Err(RecvTimeoutError::Disconnected) => {
                bail!("it waits no more: {}", self.process.wait()?)
            }
        }
    }

    /// Waits until it has the lock.
    pub(crate) fn held(mut self) -> Result<Holding> {
        match self.lines.recv_timeout(PATIENCE) {
            Ok(line) => {
                let token = line.strip_prefix("held").with_context(|| format!("it said {line}"))?;
                let token = Some(token.trim()).filter(|token| !token.is_empty());
                let token = token.map(str::parse).transpose().context("no token")?;
                Ok(Holding { token, client: self })
            }
            Err(RecvTimeoutError::Disconnected) => bail!("it ended with {}", self.process.wait()?),
            Err(RecvTimeoutError::Timeout) => {
                bail!("it waited {PATIENCE:?} for the lock: {}", self.words)
            }
        }
    }

    /// Waits until it says that somebody else has the lock.
    pub(crate) fn busy(mut self) -> Result<()> {
        match self.lines.recv_timeout(PATIENCE) {
            Ok(line) => bail!("two holders: the second said {line}"),
            Err(RecvTimeoutError::Timeout) => bail!("no answer in {PATIENCE:?}"),
            Err(RecvTimeoutError::Disconnected) => {
                let end = self.process.wait()?;
                ensure!(end.code() == Some(BUSY), "busy was expected, it ended with {end}");
                Ok(())
            }
        }
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        // What it started ends when its input does.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// A client that has the lock.
pub(crate) struct Holding {
    /// Its fencing token, if it has such a thing.
    pub(crate) token: Option<u64>,
    client: Attempt,
}

impl Holding {
    /// Has it give the lock back, and returns when it has.
    pub(crate) fn give_back(self) -> Result<()> {
        let end = self.end()?;
        ensure!(end.success(), "it ended with {end}");
        Ok(())
    }

    /// The same, whatever it says to that.
    pub(crate) fn end(mut self) -> Result<std::process::ExitStatus> {
        drop(self.client.process.stdin.take());
        match self.client.lines.recv_timeout(PATIENCE) {
            Ok(line) => bail!("it had nothing to say but {line}"),
            Err(RecvTimeoutError::Timeout) => bail!("it does not end"),
            Err(RecvTimeoutError::Disconnected) => Ok(self.client.process.wait()?),
        }
    }

    /// Kills it (SIGKILL).
    pub(crate) fn die(self) {
        drop(self);
    }
}
