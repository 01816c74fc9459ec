//! Names the versions of the tools on which a size depends.

use std::process::Command;

use anyhow::{Context as _, Result};

use crate::{shell::output, toolchain};

/// Returns the version of the compiler. One that lacks `target` builds the standard library from
/// source, which gives other bytes.
pub(super) fn rustc(target: &str) -> Result<String> {
    let suffix = if toolchain::has_target(target) { "" } else { " with build-std" };
    Ok(version("rustc", toolchain::rustc())? + suffix)
}

/// Returns `name` and the first number that `program --version` prints, as in `rustc 1.100.1`.
pub(super) fn version(name: &str, mut program: Command) -> Result<String> {
    let text = output(program.arg("--version"))?;
    let is_number = |word: &&str| word.starts_with(|first: char| first.is_ascii_digit());
    let number = text.split_whitespace().find(is_number);
    Ok(format!("{name} {}", number.with_context(|| format!("{name} printed no version"))?))
}
