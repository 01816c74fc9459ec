//! Lets processes of two builds compete for one lock.

use std::{
    fs, thread,
    time::{Duration, Instant},
};

use anyhow::{Result, anyhow, ensure};

use crate::Tenure;

const PROCESSES_PER_BUILD: usize = 3;

/// How long each process starts new jobs. Its last job must still get the lock.
const DURATION: Duration = Duration::from_secs(8);

/// Fails if another job is running, and otherwise records its build (`$1`) and its token.
const JOB: &str =
    r#"cd "$0" && mkdir held && echo "$1 $TENURE_TOKEN" >> turns && sleep 0.02 && rmdir held"#;

/// Runs jobs of both builds under the lock `name`, and returns how many turns each build got.
/// Fails if two jobs overlap, if tokens do not rise, or if a job does not end.
#[expect(clippy::disallowed_methods, reason = "it bounds a test, not a lease")]
pub fn compete(builds: [&Tenure; 2], name: &str) -> Result<[usize; 2]> {
    let folder = tempfile::tempdir()?;
    let path = folder.path().display().to_string();
    let end = Instant::now() + DURATION;
    let run_jobs = |build: usize| loop {
        builds[build].exits(0, &["run", name, "--", "sh", "-c", JOB, &path, &build.to_string()])?;
        if Instant::now() >= end {
            return anyhow::Ok(());
        }
    };
    thread::scope(|scope| {
        let sides = [0, 1].repeat(PROCESSES_PER_BUILD).into_iter();
        let processes: Vec<_> = sides.map(|build| scope.spawn(move || run_jobs(build))).collect();
        processes.into_iter().try_for_each(|it| it.join().map_err(|_| anyhow!("a panic"))?)
    })?;

    let mut turns = [0; 2];
    let mut last_token = 0;
    for line in fs::read_to_string(folder.path().join("turns"))?.lines() {
        let (build, token) = line.split_once(' ').ok_or_else(|| anyhow!("a job wrote {line:?}"))?;
        let token: u64 = token.parse()?;
        ensure!(token > last_token, "{name}: token {token} followed {last_token}");
        last_token = token;
        turns[build.parse::<usize>()?] += 1;
    }
    Ok(turns)
}
