//! The Rust locks under test, called *contenders*. In a *contest*, several clients acquire and
//! release one such lock as fast as they can. Each contest runs in its own process.

use std::{
    env,
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, bail, ensure};
use tenure::{Guard, Lock};
use tokio::runtime::Builder;

use crate::{
    contest::{Contender, Outcome, measure},
    raw::{Advisory, ListToken},
};

/// The first argument of a child process that runs one contest.
pub(crate) const CONTEST: &str = "contest";

/// Runs a contest in a child process, and returns its outcome.
pub(crate) fn contest(contender: &str, clients: usize, url: &str) -> Result<Outcome> {
    let mut process = Command::new(env::current_exe()?);
    process.args([CONTEST, contender, &clients.to_string(), url]).stderr(Stdio::inherit());
    let output = process.output()?;
    ensure!(output.status.success(), "{contender}: {}", output.status);
    Outcome::read(&output.stdout).with_context(|| format!("cannot read the result of {contender}"))
}

/// Runs a contest in this process, and prints its outcome.
pub(crate) fn run(contender: &str, clients: usize, url: &str) -> Result<()> {
    let outcome = Builder::new_multi_thread().enable_all().build()?.block_on(async {
        match contender {
            "blpop" => measure(clients, async || ListToken::connect(url).await).await,
            "pg_advisory_lock" => measure(clients, async || Advisory::connect(url).await).await,
            "redis-fair" => measure_tenure(clients, &format!("{url}?queue=fair")).await,
            "postgres-advisory" => {
                measure_tenure(clients, &url.replacen(':', "+advisory:", 1)).await
            }
            "redis" | "postgres" | "etcd" | "zookeeper" => measure_tenure(clients, url).await,
            _ => bail!("unknown contender {contender}"),
        }
    })?;
    println!("{outcome}");
    Ok(())
}

async fn measure_tenure(clients: usize, url: &str) -> Result<Outcome> {
    tenure::init(url).await?;
    measure(clients, async || Ok(Lock::new(tenure::connect(url).await?, "bench-contended")?)).await
}

impl Contender for Lock {
    type Hold = Guard;

    async fn lock(&mut self) -> Result<Guard> {
        Ok(self.acquire().await?)
    }

    async fn unlock(&mut self, guard: Guard) -> Result<()> {
        if guard.release().await.confirmed { Ok(()) } else { bail!("a release was not confirmed") }
    }
}
