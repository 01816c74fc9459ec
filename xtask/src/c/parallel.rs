//! Runs the tests of programs in other languages, with libtest's arguments and output.

use std::process::Command;

use anyhow::{Result, bail, ensure};

use crate::lanes;

/// How many tests run at once. They mostly wait, but each has a program and a server.
const LANES: usize = 6;

/// A test and its name.
pub(super) type Test = (String, Box<dyn FnOnce() -> Result<()> + Send>);

pub(super) fn test(
    name: impl Into<String>,
    body: impl FnOnce() -> Result<()> + Send + 'static,
) -> Test {
    (name.into(), Box::new(body))
}

/// Runs every test.
pub(super) fn all(tests: impl IntoIterator<Item = Test>) -> Result<()> {
    selected(tests, &[])
}

/// Runs the tests that `args` select, and reports all failures.
pub(super) fn selected(tests: impl IntoIterator<Item = Test>, args: &[&str]) -> Result<()> {
    let mut tests: Vec<_> = tests.into_iter().collect();
    match *args {
        [] => {}
        ["--exact", wanted] => tests.retain(|(name, _)| name == wanted),
        ["--skip", text] => tests.retain(|(name, _)| !name.contains(text)),
        [text] if !text.starts_with('-') => tests.retain(|(name, _)| name.contains(text)),
        _ => bail!("select tests with TEXT, --exact NAME or --skip TEXT"),
    }
    let total = tests.len();
    let failures = lanes::map(LANES, tests, |(name, body)| {
        let outcome = body();
        println!("test {name} ... {}", if outcome.is_ok() { "ok" } else { "FAILED" });
        outcome.err().map(|error| format!("\n---- {name} ----\n{error:#}\n"))
    });
    let failures: Vec<_> = failures.into_iter().flatten().collect();
    let failed = failures.len();
    if failed > 0 {
        println!("\nfailures:\n{}", failures.concat());
    }
    let result = if failed > 0 { "FAILED" } else { "ok" };
    println!("test result: {result}. {} passed; {failed} failed;", total - failed);
    ensure!(failed == 0, "{failed} of {total} tests failed");
    Ok(())
}

/// Runs a test program. If it fails, its standard error becomes the test's.
pub(super) fn passes(program: &mut Command) -> Result<()> {
    let ended = program.output()?;
    print!("{}", String::from_utf8_lossy(&ended.stdout));
    let errors = String::from_utf8_lossy(&ended.stderr);
    match ended.status.code() {
        Some(0) => Ok(()),
        Some(1) => bail!("{errors}"),
        _ => bail!("ended with {}: {errors}", ended.status),
    }
}
