//! A holder in a process of its own: this program again.

use std::{env, future::pending, process::ExitCode, process::Stdio};

use anyhow::{Context as _, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tenure::{Election, Guard, Lock, Token};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{Child, Command},
    runtime,
};

use crate::subject::Subject;

/// Tells this program to be one: the store, its place and the lock, a line each, and a leader's value.
const VARIABLE: &str = "TENURE_BEHAVIOUR_HOLD";

/// A process that holds a lock.
pub(crate) struct OtherProcess {
    process: Child,
    token: Token,
}

impl OtherProcess {
    /// With a value it leads, and shows that.
    pub(crate) async fn start(
        subject: &Subject,
        place: &str,
        lock: &str,
        value: Option<&str>,
    ) -> Result<Self> {
        let mut command = Command::new(env::current_exe()?);
        let job = [subject.name, place, lock].into_iter().chain(value).collect::<Vec<_>>();
        command.env(VARIABLE, job.join("\n"));
        command.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut process = command.spawn()?;
        let mut lines = BufReader::new(process.stdout.take().context("no output")?).lines();
        let line = lines.next_line().await?.context("the other process ended")?;
        let token = Token::new(line.parse()?).context("no token")?;
        Ok(Self { process, token })
    }

    pub(crate) const fn token(&self) -> Token {
        self.token
    }

    /// Stops it where it is (SIGSTOP).
    pub(crate) fn freeze(&self) -> Result<()> {
        self.signal(Signal::STOP)
    }

    /// Lets it go on after `freeze`.
    pub(crate) fn thaw(&self) -> Result<()> {
        self.signal(Signal::CONT)
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let pid = self.process.id().context("the other process ended")?;
        let pid = Pid::from_raw(pid.try_into()?).context("no number of a process")?;
        Ok(kill_process(pid, signal)?)
    }

    /// Kills it (SIGKILL).
    pub(crate) async fn kill(mut self) -> Result<()> {
        Ok(self.process.kill().await?)
    }
}

/// What this program does if it is such a process.
pub(crate) fn hold(subjects: &[Subject]) -> Option<ExitCode> {
    let job = env::var(VARIABLE).ok()?;
    Some(match hold_as(subjects, &job) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error:#}");
            ExitCode::FAILURE
        }
    })
}

fn hold_as(subjects: &[Subject], job: &str) -> Result<()> {
    let (name, place, lock, value) = match *job.lines().collect::<Vec<_>>() {
        [name, place, lock] => (name, place, lock, None),
        [name, place, lock, value] => (name, place, lock, Some(value)),
        _ => anyhow::bail!("not three or four lines"),
    };
    let subject = subjects.iter().find(|subject| subject.name == name).context("no such store")?;
    runtime::Builder::new_multi_thread().enable_all().build()?.block_on(async {
        let client = subject.connect(place).await?;
        let lock = Lock::builder(client, lock).term(subject.traits.term).build()?;
        match value {
            Some(value) => {
                let leadership = Election::new(lock)?.campaign(value).await?;
                stay(&leadership).await
            }
            None => stay(&lock.acquire().await?).await,
        }
    })
}

async fn stay(guard: &Guard) -> Result<()> {
    ensure!(guard.held().is_some(), "lost at once");
    println!("{}", guard.token());
    pending().await
}
