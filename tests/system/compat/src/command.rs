//! Runs one build of the command against one store.

use std::{
    env, fs,
    path::PathBuf,
    process::{Child, Command, Stdio},
    thread::sleep,
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;
use tempfile::NamedTempFile;

/// Prints the token or the read token, then runs until standard input is closed.
const JOB: [&str; 4] = ["--", "sh", "-c", "echo ${TENURE_TOKEN:-$TENURE_READ_TOKEN}; exec cat"];

/// A build of the command, pointed at a store.
#[derive(Clone, Debug)]
pub struct Tenure {
    program: PathBuf,
    url: String,
    ticket: Option<String>,
}

impl Tenure {
    /// Returns the command in `TENURE`, or else the one in this program's target folder.
    pub fn current(url: &str) -> Result<Self> {
        let program = tenure_servers::built::command()?;
        Ok(Self { program, url: url.to_owned(), ticket: None })
    }

    /// Returns the command in `TENURE_RELEASED`.
    pub fn released(url: &str) -> Result<Self> {
        let program = env::var_os("TENURE_RELEASED");
        let program = program.context("set TENURE_RELEASED to the command built from a release")?;
        Ok(Self { program: program.into(), url: url.to_owned(), ticket: None })
    }

    /// Returns the same command with `ticket` in `TENURE_TICKET`.
    #[must_use]
    pub fn with_ticket(&self, ticket: &str) -> Self {
        Self { ticket: Some(ticket.trim().to_owned()), ..self.clone() }
    }

    /// Runs the command, checks its exit code and returns its standard output.
    pub fn exits(&self, code: i32, args: &[&str]) -> Result<String> {
        self.start(args)?.exits(code)
    }

    /// Starts a job that waits for a lock and holds it until [`Running::release`].
    pub fn lock(&self, name: &str) -> Result<Running> {
        self.lock_with(&[], name)
    }

    /// Like [`lock`](Self::lock), with these options of `tenure run`.
    pub fn lock_with(&self, options: &[&str], name: &str) -> Result<Running> {
        self.start(&[&["run"], options, &[name], &JOB].concat())
    }

    /// Like [`lock`](Self::lock), for a reader.
    pub fn read(&self, name: &str) -> Result<Running> {
        self.lock_with(&["--shared"], name)
    }

    /// Acquires and releases a lock, and returns its token.
    pub fn lock_once(&self, name: &str) -> Result<u64> {
        let mut holder = self.lock(name)?;
        let token = holder.token()?;
        holder.release()?;
        Ok(token)
    }

    /// Starts a job that leads an election until [`Running::release`], and waits until its value
    /// is published.
    pub fn lead(&self, name: &str, value: &str) -> Result<Running> {
        let mut leader = self.start(&[&["elect", name, "--value", value], &JOB[..]].concat())?;
        let expected = Some((leader.token()?, value.to_owned()));
        poll("the leader's value", || Ok((self.leader(name)? == expected).then_some(())))?;
        Ok(leader)
    }

    /// Returns the token and value of an election's leader.
    pub fn leader(&self, name: &str) -> Result<Option<(u64, String)>> {
        let mut query = self.start(&["leader", "--json", name])?;
        query.wait()?;
        let answer: Value =
            serde_json::from_str(&query.stdout()?).with_context(|| query.describe())?;
        let value = answer["value"].as_str().map(str::to_owned);
        Ok(answer["token"].as_u64().zip(value))
    }

    fn start(&self, args: &[&str]) -> Result<Running> {
        let stdout = NamedTempFile::new()?;
        let stderr = NamedTempFile::new()?;
        let line = format!("{} {}", self.program.display(), args.join(" "));

        let mut command = Command::new(&self.program);
        // Variables such as PGOPTIONS must not redirect the command.
        command.env_clear();
        if let Some(path) = env::var_os("PATH") {
            command.env("PATH", path);
        }
        command.args(args).env("TENURE_STORE", &self.url);
        if let Some(ticket) = &self.ticket {
            command.env("TENURE_TICKET", ticket);
        }

        command.stdin(Stdio::piped()).stdout(stdout.reopen()?).stderr(stderr.reopen()?);
        let child = command.spawn().with_context(|| format!("cannot start `{line}`"))?;
        Ok(Running { line, child, stdout, stderr })
    }
}

/// A running command. Dropping it kills the process.
#[derive(Debug)]
pub struct Running {
    line: String,
    child: Child,
    stdout: NamedTempFile,
    stderr: NamedTempFile,
}

impl Running {
    /// Waits until the job has started, and returns its token.
    pub fn token(&mut self) -> Result<u64> {
        let printed = || {
            ensure!(self.child.try_wait()?.is_none(), "the command has exited");
            Ok(self.stdout()?.strip_suffix('\n').map(str::parse).transpose()?)
        };
        poll("the lock", printed).with_context(|| self.describe())
    }

    /// Returns whether the job has started.
    pub fn has_started(&self) -> Result<bool> {
        Ok(!self.stdout()?.is_empty())
    }

    /// Ends the job, and waits until the command has released the lock.
    pub fn release(self) -> Result<()> {
        self.exits(0).map(drop)
    }

    fn exits(mut self, expected: i32) -> Result<String> {
        let code = self.wait()?;
        ensure!(code == Some(expected), "exit code {code:?}, not {expected}: {}", self.describe());
        self.stdout()
    }

    fn wait(&mut self) -> Result<Option<i32>> {
        drop(self.child.stdin.take());
        let status = poll("the command to exit", || Ok(self.child.try_wait()?));
        Ok(status.with_context(|| self.describe())?.code())
    }

    fn stdout(&self) -> Result<String> {
        Ok(fs::read_to_string(&self.stdout)?)
    }

    fn describe(&self) -> String {
        let stderr = fs::read_to_string(&self.stderr).unwrap_or_default();
        format!("`{}` printed {stderr:?}", self.line)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Calls `attempt` with growing pauses until it returns a value, for about a minute.
pub fn poll<T>(what: &str, mut attempt: impl FnMut() -> Result<Option<T>>) -> Result<T> {
    for pause in 1..350 {
        if let Some(value) = attempt()? {
            return Ok(value);
        }
        sleep(Duration::from_millis(pause));
    }
    bail!("timed out waiting for {what}")
}
