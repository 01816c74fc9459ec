//! A lock holder in a child process, which runs the test program again.

use std::{env, future::pending, process::ExitCode, process::Stdio, time::Duration};

use anyhow::{Context as _, Result, ensure};
use tenure::{Election, Lock, RwLock, Semaphore, Token, Watch};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{Child, Command},
    runtime,
};

use crate::{subject::Subject, suspend};

/// Makes the program act as a holder. Its lines are the subject's name, the store's address, the
/// lock's name and the role.
const VARIABLE: &str = "TENURE_BEHAVIOUR_HOLD";

/// How another process holds the lock.
#[derive(Clone, Copy)]
pub(crate) enum Role<'a> {
    Holder,
    /// A holder with this TTL instead of the store's.
    WithTtl(Duration),
    /// A leader that publishes this value.
    Leader(&'a str),
    Reader,
    /// The holder of a semaphore's only permit.
    Permit,
}

/// A process that holds a lock.
pub(crate) struct OtherProcess {
    process: Child,
    token: Token,
}

impl OtherProcess {
    /// Starts the process, and waits until it holds the lock and has printed its token.
    pub(crate) async fn start(
        subject: &Subject,
        address: &str,
        lock: &str,
        role: Role<'_>,
    ) -> Result<Self> {
        let mut command = Command::new(env::current_exe()?);
        let role = match role {
            Role::Holder => "holder".to_owned(),
            Role::Leader(value) => format!("leader\n{value}"),
            Role::WithTtl(ttl) => format!("holder\n{}", ttl.as_millis()),
            Role::Reader => "reader".to_owned(),
            Role::Permit => "permit".to_owned(),
        };
        command.env(VARIABLE, [subject.name, address, lock, &role].join("\n"));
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

    /// Suspends the process.
    pub(crate) fn freeze(&self) -> Result<()> {
        suspend::set(&self.process, true)
    }

    /// Resumes the process after `freeze`.
    pub(crate) fn thaw(&self) -> Result<()> {
        suspend::set(&self.process, false)
    }

    /// Kills the process (SIGKILL).
    pub(crate) async fn kill(mut self) -> Result<()> {
        Ok(self.process.kill().await?)
    }
}

/// Holds a lock if this program was started as an [`OtherProcess`]. Otherwise returns `None`.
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
    let (name, address, lock, role) = match *job.lines().collect::<Vec<_>>() {
        [name, address, lock, "holder"] => (name, address, lock, Role::Holder),
        [name, address, lock, "holder", millis] => {
            (name, address, lock, Role::WithTtl(Duration::from_millis(millis.parse()?)))
        }
        [name, address, lock, "leader", value] => (name, address, lock, Role::Leader(value)),
        [name, address, lock, "reader"] => (name, address, lock, Role::Reader),
        [name, address, lock, "permit"] => (name, address, lock, Role::Permit),
        _ => anyhow::bail!("the job has no known role"),
    };
    let subject = subjects.iter().find(|subject| subject.name == name).context("no such store")?;

    runtime::Builder::new_multi_thread().enable_all().build()?.block_on(async {
        let client = subject.connect(address).await?;
        let ttl = if let Role::WithTtl(ttl) = role { ttl } else { subject.traits.term };
        let lock = Lock::builder(client, lock).ttl(ttl).build()?;
        match role {
            Role::Holder | Role::WithTtl(_) => {
                let guard = lock.acquire().await?;
                hold_forever(guard.watch(), guard.token()).await
            }
            Role::Leader(value) => {
                let leadership = Election::new(lock)?.campaign(value).await?;
                hold_forever(leadership.watch(), leadership.token()).await
            }
            Role::Reader => {
                let reader = RwLock::from_lock(lock)?.read().await?;
                hold_forever(reader.watch(), reader.token().to_grant()).await
            }
            Role::Permit => {
                let create = if subject.traits.readers {
                    Semaphore::from_lock
                } else {
                    Semaphore::slots_only
                };
                let permit = create(lock, 1)?.acquire().await?;
                hold_forever(permit.watch(), permit.token()).await
            }
        }
    })
}

/// Prints the token for the parent process, and waits to be killed.
async fn hold_forever(lease: Watch, token: Token) -> Result<()> {
    ensure!(lease.is_held(), "lost at once");
    println!("{token}");
    pending().await
}
