//! Names the versions of the tools on which a size depends.

use std::process::Command;

use anyhow::{Context as _, Result};

use crate::shell::output;

/// Returns the version of `compiler`. One that lacks the target builds the standard library from
/// source, which gives other bytes.
pub(super) fn rustc(compiler: Command, has_target: bool) -> Result<String> {
    let suffix = if has_target { "" } else { " with build-std" };
    Ok(version("rustc", compiler)? + suffix)
}

/// Returns `name` and the first number that `program --version` prints, as in `rustc 1.89.0`.
pub(super) fn version(name: &str, mut program: Command) -> Result<String> {
    let text = output(program.arg("--version"))?;
    let is_number = |word: &&str| word.starts_with(|first: char| first.is_ascii_digit());
    let number = text.split_whitespace().find(is_number);
    Ok(format!("{name} {}", number.with_context(|| format!("{name} printed no version"))?))
}
