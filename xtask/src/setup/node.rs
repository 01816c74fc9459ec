//! Node, which `setup` only checks for, because Debian's is too old.

use anyhow::{Result, ensure};

use crate::shell::{command, succeeds};

const IS_RECENT: &str = "process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)";

pub(crate) fn has_node() -> bool {
    succeeds(command("node").args(["-e", IS_RECENT]))
}

pub(super) fn require() -> Result<()> {
    ensure!(has_node(), "install Node 26 or later from https://nodejs.org");
    Ok(())
}
