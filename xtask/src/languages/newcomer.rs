//! Tests the first example in a package's README against a lock that `tenure run` holds.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Command, Stdio},
    thread,
};

use anyhow::{Context as _, Result, ensure};

use crate::{
    report, servers,
    shell::{self, command, root, target},
};

/// Returns the first code block in `language` of the README in `folder`.
pub(crate) fn example(folder: &str, language: &str) -> Result<String> {
    first_block(&root().join(folder).join("README.md"), language)
}

/// Returns the first code block in `language` of the file `page`.
pub(crate) fn first_block(page: &Path, language: &str) -> Result<String> {
    let text = fs::read_to_string(page)?;
    let (_, rest) = text.split_once(&format!("```{language}\n")).context("no example")?;
    Ok(rest.split("```").next().unwrap_or_default().to_owned())
}

/// Checks that the example, which takes a store's URL, waits for a job that holds "nightly".
pub(super) fn waits_for_the_command(example: impl Fn() -> Result<Command>) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (_server, redis) = servers::start("redis")?;
    for url in [folder.path().join("locks").display().to_string(), redis] {
        waits_on(&url, example()?.arg(&url))?;
    }
    Ok(())
}

/// Checks that `example` waits for a job that holds "nightly" at `url`, and prints a higher token.
pub(crate) fn waits_on(url: &str, example: &mut Command) -> Result<()> {
    shell::build(&["tenure"])?;
    // A run without the job shows how long the example takes on this machine.
    let started = report::now();
    shell::run(example)?;
    let hold_time = 3 * started.elapsed();

    // The job acquires the lock, prints its token, and runs until its input is closed.
    let mut job = command(target().join("debug/tenure"));
    job.args(["run", "--store", url, "nightly", "--", "sh", "-c", "echo $TENURE_TOKEN; cat"]);
    let mut job = job.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let mut first = String::new();
    BufReader::new(job.stdout.as_mut().context("no output")?).read_line(&mut first)?;

    // The example must still be waiting after three times its usual run time.
    let mut waiter = example.stdout(Stdio::piped()).spawn()?;
    thread::sleep(hold_time);
    let waited = waiter.try_wait()?.is_none();
    // This closes the job's input, which ends it.
    let job = job.wait()?;
    let output = waiter.wait_with_output()?;
    let stdout = String::from_utf8(output.stdout)?;
    ensure!(waited && job.success() && output.status.success(), "on {url}: {stdout}");

    // The last number that the example printed is its token.
    let second = stdout.split_whitespace().rev().find_map(|word| word.parse::<u64>().ok());
    let second = second.context("the example printed no token")?;
    ensure!(second > first.trim().parse()?, "token {second} after {first}");
    Ok(())
}
