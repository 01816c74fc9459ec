//! Finds what cargo has built beside the running program.

use std::{env, path::PathBuf};

use anyhow::{Context as _, Result};

/// Returns the command under test: `TENURE`, or else the one that cargo has built.
pub fn command() -> Result<PathBuf> {
    let path = match env::var_os("TENURE") {
        Some(path) => PathBuf::from(path),
        None => folder()?.join("tenure"),
    };
    path.canonicalize().with_context(|| {
        format!("{} is missing: run `cargo build -p tenure-cli`, or set TENURE", path.display())
    })
}

/// Returns the folder of the running program's profile, such as `target/debug`. For a copy of the
/// program, that is its own folder.
pub(crate) fn folder() -> Result<PathBuf> {
    let program = env::current_exe()?;
    let profile = program.ancestors().find(|folder| folder.join(".cargo-lock").exists());
    Ok(profile.or_else(|| program.parent()).context("this program is in no folder")?.to_owned())
}
