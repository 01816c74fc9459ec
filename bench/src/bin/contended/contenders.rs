//! Those that take part, each contest in a process of its own.

use std::{
    env,
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, bail, ensure};
use tenure::{Guard, Lock};
use tokio::runtime::Builder;

use crate::{
    contest::{Contender, Outcome, contest as among},
    raw::{Advisory, Token},
};

/// The first argument of a process that is to hold one.
pub(crate) const CONTEST: &str = "contest";

/// Has another process hold a contest.
pub(crate) fn contest(contender: &str, clients: usize, url: &str) -> Result<Outcome> {
    let mut process = Command::new(env::current_exe()?);
    process.args([CONTEST, contender, &clients.to_string(), url]).stderr(Stdio::inherit());
    let output = process.output()?;
    ensure!(output.status.success(), "{contender}: {}", output.status);
    Outcome::read(&output.stdout).with_context(|| format!("of {contender}"))
}

/// Holds it, and prints what came of it.
pub(crate) fn run(contender: &str, clients: usize, url: &str) -> Result<()> {
    let outcome = Builder::new_multi_thread().enable_all().build()?.block_on(async {
        match contender {
            "blpop" => among(clients, async || Token::connect(url).await).await,
            "pg_advisory_lock" => among(clients, async || Advisory::connect(url).await).await,
            "redis-fair" => by_tenure(clients, &format!("{url}?queue=fair")).await,
            "postgres-advisory" => by_tenure(clients, &url.replacen(':', "+advisory:", 1)).await,
            "redis" | "postgres" | "etcd" | "zookeeper" => by_tenure(clients, url).await,
            _ => bail!("there is no {contender}"),
        }
    })?;
    println!("{outcome}");
    Ok(())
}

async fn by_tenure(clients: usize, url: &str) -> Result<Outcome> {
    tenure::init(url).await?;
    among(clients, async || Ok(Lock::new(tenure::connect(url).await?, "bench-contended")?)).await
}

impl Contender for Lock {
    type Hold = Guard;

    async fn take(&mut self) -> Result<Guard> {
        Ok(self.acquire().await?)
    }

    async fn give(&mut self, guard: Guard) -> Result<()> {
        if guard.release().await.confirmed { Ok(()) } else { bail!("a release was not confirmed") }
    }
}
