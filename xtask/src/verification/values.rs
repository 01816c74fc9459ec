//! What the sources of the pages' figures share.

use std::{collections::BTreeMap, fs};

use anyhow::{Context as _, Result, bail};

use crate::shell::root;

/// What the names in the page stand for.
pub(super) type Values = BTreeMap<&'static str, String>;

/// Returns the commit and machine in a log's header, if it names them.
pub(super) fn origin(log: &str) -> Option<&str> {
    log.lines().filter_map(|line| line.strip_prefix("# ")).find(|line| line.starts_with("at "))
}

/// Whether the file, from the root of the workspace, has a test of that name.
pub(super) fn has_test(path: &str, name: &str) -> Result<()> {
    let text = fs::read_to_string(root().join(path)).with_context(|| path.to_owned())?;
    if !text.contains(&format!("fn {name}()")) {
        bail!("{path} has no test {name}");
    }
    Ok(())
}
