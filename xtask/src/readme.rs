//! Tests the README's first commands as a new user would run them.

use std::fs;

use anyhow::{Context as _, Result, bail};
use tempfile::TempDir;

use crate::{
    report::Report,
    shell::{command, output, root},
};

/// Tests the README's first command. Its second command is `cargo xtask test`, which runs this.
pub(crate) fn steps(report: &mut Report) {
    report.step("readme: the first command", first_command);
}

fn first_command() -> Result<()> {
    let readme = fs::read_to_string(root().join("README.md"))?;
    let command_line = parse_first_command(&readme)?;

    // Isolate the command from the user's own locks and from their choice of store.
    let state = TempDir::new()?;
    let mut shell = command("sh");
    shell.args(["-c", command_line]).env("XDG_STATE_HOME", state.path());
    let stdout = output(shell.env_remove("TENURE_STORE"))?;
    if stdout != "only one of me\n" {
        bail!("`{command_line}` wrote {stdout:?}");
    }
    Ok(())
}

/// Returns the first of the two commands in the README's first code block. The second must be
/// `cargo xtask test`.
fn parse_first_command(readme: &str) -> Result<&str> {
    let block = readme.split("```").nth(1).and_then(|block| block.strip_prefix("sh\n"));
    let block = block.context("the README's first code block is not marked `sh`")?;
    let mut lines = block.lines();
    match (lines.next(), lines.next(), lines.next()) {
        (Some(first), Some("cargo xtask test"), None) => Ok(first),
        _ => bail!("the README must start with two commands, and the second must test:\n{block}"),
    }
}
