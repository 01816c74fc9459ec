//! The command that an elected leader runs.

use std::{
    env,
    process::{self, ExitCode},
    thread::sleep,
    time::Duration,
};

use anyhow::{Context as _, Result};

use crate::log::{Act, Event};

/// Reports every 5 ms that this process is running, until it is killed.
pub(crate) fn lead() -> Result<ExitCode> {
    let token = env::var("TENURE_TOKEN").context("TENURE_TOKEN is not set")?;
    let report =
        |act| println!("{}", Event::now(act, "-", format_args!("{token}.{}", process::id())));
    report(Act::Holds);
    loop {
        sleep(Duration::from_millis(5));
        report(Act::Writes);
    }
}
