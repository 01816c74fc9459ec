//! The command that each `tenure run` starts. It reports that it is alive until its time is up.

use std::{
    env,
    process::{self, ExitCode},
    thread::sleep,
    time::Duration,
};

use anyhow::{Context as _, Result};

use crate::log::{Act, Event, now};

/// The argument before its duration in milliseconds.
pub(crate) const ROLE: &str = "job";

const HEARTBEAT: Duration = Duration::from_millis(20);

pub(crate) fn main(millis: &str) -> Result<ExitCode> {
    let end = now() + millis.parse::<u64>()? * 1_000;
    let token = env::var("TENURE_TOKEN").context("TENURE_TOKEN is not set")?;
    loop {
        println!("{}", Event::now(Act::Valid, "-", format_args!("{token}.{}", process::id())));
        if now() >= end {
            return Ok(ExitCode::SUCCESS);
        }
        sleep(HEARTBEAT);
    }
}
