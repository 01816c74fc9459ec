//! `tenure demo`: shows what a fencing token is for, in a simulation with a virtual clock.

mod client;
mod play;
mod store;

use std::{io::stdout, time::Duration};

use anstream::{AutoStream, ColorChoice, adapter::strip_str};
use tenure::{ConfigError, Fence};

use crate::{exit::Failure, output};
use client::ClientId::{A, B};
use play::Scene;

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

/// Prints the three scenes. The text is the same on every run.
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
    let mut scene = Scene::new("1. Without a fence", None)?;
    a_pauses_until_b_acquires(&mut scene);
    scene.read(B);
    scene.advance(Duration::from_millis(400));
    scene.write(B, 130);
    scene.advance(Duration::from_millis(800));
    scene.resume_writing(A, 110);
    scene.finish(140, "B's deposit is lost, without an error")
}

fn with_fence() -> Result<String, ConfigError> {
    let mut scene =
        Scene::new("2. With a fence: B installs its token before it reads", Some(Fence::new()))?;
    a_pauses_until_b_acquires(&mut scene);
    scene.install(B);
    scene.read(B);
    scene.advance(Duration::from_millis(400));
    scene.resume_writing(A, 110);
    scene.advance(Duration::from_millis(800));
    scene.write(B, 130);
    scene.finish(130, "A got an error, and can retry under a new lease")
}

fn with_late_fence() -> Result<String, ConfigError> {
    let mut scene = Scene::new(
        "3. With a fence, but B reads without installing its token",
        Some(Fence::new()),
    )?;
    a_pauses_until_b_acquires(&mut scene);
    scene.read(B);
    scene.advance(Duration::from_millis(400));
    scene.resume_writing(A, 110);
    scene.advance(Duration::from_millis(800));
    scene.write(B, 130);
    scene.finish(140, "A's deposit is lost, without an error")
}

fn a_pauses_until_b_acquires(scene: &mut Scene) {
    scene.acquire(A);
    scene.read(A);
    scene.advance(Duration::from_millis(500));
    scene.acquire(B);
    scene.advance(Duration::from_millis(500));
    scene.check_then_pause(A);
    scene.advance_until_held(B);
}
