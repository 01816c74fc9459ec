//! Runs a server's command-line client.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};

/// Returns the lines that the client prints.
pub(super) fn lines(client: &mut Command) -> Result<Vec<String>> {
    let output = client.output().with_context(|| format!("cannot start {client:?}"))?;
    ensure!(output.status.success(), "{client:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.lines().map(str::to_owned).collect())
}
