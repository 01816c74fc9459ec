//! Tests the manual's examples, as they stand in its pages.
//!
//! - Every Rust block of the README, `docs/guide` and `docs/stores` is a doctest.
//! - `tests/local.rs` runs the guide's shell blocks that need no server, and checks its TTL table.
//!   It also checks that each block in another language is an excerpt of a tested program.
//! - `tests/servers.rs` runs the other shell blocks and the fencing recipes on PostgreSQL and
//!   Redis. Its module `process` checks blocking work, exit and fork with the program `holder`.
//! - `tests/readme.rs` runs the README's locks in the shell and in Rust on Redis.
//! - `tests/rustls_provider.rs` shows the panic of rustls with two providers, and its remedy.
//! - `tests/flash` runs the recipe for a fence in flash, with simulated power cuts.
//!
//! The shell blocks need the command: build it first, or set `TENURE` to its path.

pub mod markdown;
mod shell;

use std::{fs, path::Path};

use anyhow::{Context as _, Result};
pub use shell::{Shell, shell_examples};

include!(concat!(env!("OUT_DIR"), "/pages.rs"));

/// Reads the page at `path`, relative to the repository's root.
///
/// # Errors
///
/// The page cannot be read.
pub fn page(path: &str) -> Result<String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    fs::read_to_string(root.join(path)).with_context(|| format!("cannot read {path}"))
}
