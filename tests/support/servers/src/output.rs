//! Runs a server's own tools.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};

/// Runs `command`, and returns its standard output without surrounding white space.
///
/// # Errors
///
/// It does not start, or fails.
pub fn output(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("cannot run {command:?}"))?;
    let stderr_text = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?}: {stderr_text}");
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
