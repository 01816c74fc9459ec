use std::{
    env,
    process::{self, ExitCode},
    thread::sleep,
    time::Duration,
};

use anyhow::{Context as _, Result};

use crate::log::{Act, Event};

/// Says that it lives until it does not.
pub(crate) fn lead() -> Result<ExitCode> {
    let token = env::var("TENURE_TOKEN").context("TENURE_TOKEN is not set")?;
    let say = |act| println!("{}", Event::now(act, "-", format_args!("{token}.{}", process::id())));
    say(Act::Holds);
    loop {
        sleep(Duration::from_millis(5));
        say(Act::Writes);
    }
}
