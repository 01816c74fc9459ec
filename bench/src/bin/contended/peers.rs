//! Runs the contest of [`crate::contest`] with other libraries (*peers*), in their own languages.

use std::{env, process::Command, time::Duration};

use anyhow::{Context as _, Result, ensure};

use crate::contest::Outcome;

/// Another library's lock.
pub(crate) struct Peer {
    pub(crate) name: &'static str,
    /// Returns the command for its program in `bench/peers`, which takes the server's port.
    program: fn() -> Result<Command>,
}

pub(crate) const REDIS_PY: Peer = Peer { name: "redis-py `Lock`", program: || python("redis_py") };
pub(crate) const REDLOCK: Peer =
    Peer { name: "npm redlock", program: || Ok(with_script(Command::new("node"), "contest.js")) };
pub(crate) const PSYCOPG: Peer =
    Peer { name: "psycopg `pg_advisory_lock`, no token", program: || python("psycopg") };
pub(crate) const CURATOR: Peer = Peer { name: "Curator `InterProcessMutex`", program: curator };
pub(crate) const KAZOO: Peer = Peer { name: "kazoo `Lock`", program: || python("kazoo") };

impl Peer {
    /// Runs a contest between eight clients, which matches the second phase of Tenure's contests.
    pub(crate) fn contest(&self, url: &str) -> Result<Outcome> {
        let port = url.rsplit(':').next().and_then(|rest| rest.split('/').next());
        let port = port.context("the URL has no port")?;
        let output = (self.program)()?.arg(port).output()?;
        ensure!(output.status.success(), "{}: {}", self.name, output.status);

        let numbers = String::from_utf8(output.stdout)?;
        let numbers: Vec<f64> =
            numbers.split_whitespace().map(str::parse).collect::<Result<_, _>>()?;
        let &[rate, p50, p99, spread] = &numbers[..] else {
            anyhow::bail!("{} printed {numbers:?}", self.name)
        };
        let micros = |count: f64| Duration::from_secs_f64(count / 1e6);
        Ok(Outcome { initial_rate: rate, rate, p50: micros(p50), p99: micros(p99), spread })
    }
}

fn python(peer: &str) -> Result<Command> {
    let program = env::var_os("TENURE_PYTHON")
        .context("TENURE_PYTHON is not set: use `cargo xtask bench`")?;
    let mut python = with_script(Command::new(program), "contest.py");
    python.arg(peer);
    Ok(python)
}

fn curator() -> Result<Command> {
    // Debian's jars list their own dependencies, except for a logging backend.
    const JARS: &str = "/usr/share/java/curator-recipes.jar:/usr/share/java/slf4j-nop.jar";
    let mut java = Command::new("java");
    java.args(["-cp", JARS]);
    Ok(with_script(java, "Contest.java"))
}

fn with_script(mut interpreter: Command, script: &str) -> Command {
    interpreter.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/peers/").to_owned() + script);
    interpreter
}
