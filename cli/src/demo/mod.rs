//! `tenure demo`: what a fencing token is for, played on a virtual clock.

mod client;
mod play;
mod store;

use std::{io::stdout, time::Duration};

use anstream::{AutoStream, ColorChoice, adapter::strip_str};
use tenure::{ConfigError, Fence};

use crate::{exit::Failure, output};
use client::Who::{A, B};
use play::Play;

const INTRODUCTION: &str = "\
Two processes deposit into an account with a balance of 100. A adds 10 and B
adds 30, so the result should be 140. They use a lock with a TTL of 10 s.
A checks that it holds the lock, and is then paused for longer than the TTL.
More checks would not help: a process can pause between any two instructions.
";

const CONCLUSION: &str = "\
Have the resource reject any token lower than the highest that it has seen, and
install your token before the first read. `tenure run` passes the token to its
command in TENURE_TOKEN.
";

/// Prints the three scenes: the same text at every run.
pub(crate) fn main() -> Result<u8, Failure> {
    let text = text().map_err(Failure::system)?;
    if AutoStream::choice(&stdout()) == ColorChoice::Never {
        output::print(strip_str(&text).to_string().as_bytes())
    } else {
        output::print(text.as_bytes())
    }
}

fn text() -> Result<String, ConfigError> {
    let scenes = [without_fence()?, with_fence()?, with_late_fence()?];
    Ok(format!("{INTRODUCTION}\n{}\n{CONCLUSION}", scenes.join("\n")))
}

fn without_fence() -> Result<String, ConfigError> {
    let mut play = Play::new("1. Without a fence", None)?;
    a_pauses_and_b_takes_over(&mut play);
    play.read(B);
    play.pass(Duration::from_millis(400));
    play.write(B, 130);
    play.pass(Duration::from_millis(800));
    play.resume_writing(A, 110);
    play.ends(140, "B's deposit is lost, without an error")
}

fn with_fence() -> Result<String, ConfigError> {
    let mut play =
        Play::new("2. With a fence: B installs its token before it reads", Some(Fence::new()))?;
    a_pauses_and_b_takes_over(&mut play);
    play.install(B);
    play.read(B);
    play.pass(Duration::from_millis(400));
    play.resume_writing(A, 110);
    play.pass(Duration::from_millis(800));
    play.write(B, 130);
    play.ends(130, "A got an error, and can retry under a new lease")
}

fn with_late_fence() -> Result<String, ConfigError> {
    let mut play =
        Play::new("3. With a fence, but B reads without installing its token", Some(Fence::new()))?;
    a_pauses_and_b_takes_over(&mut play);
    play.read(B);
    play.pass(Duration::from_millis(400));
    play.resume_writing(A, 110);
    play.pass(Duration::from_millis(800));
    play.write(B, 130);
    play.ends(140, "A's deposit is lost, without an error")
}

fn a_pauses_and_b_takes_over(play: &mut Play) {
    play.acquire(A);
    play.read(A);
    play.pass(Duration::from_millis(500));
    play.acquire(B);
    play.pass(Duration::from_millis(500));
    play.check_then_pause(A);
    play.pass_until_held(B);
}
