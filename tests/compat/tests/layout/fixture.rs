//! The files in `fixtures`: one fact on each line.

use std::{collections::BTreeSet, fs, path::PathBuf};

use anyhow::{Context as _, Result, ensure};

/// Fails unless `dump` contains each line of the store's fixture.
pub(crate) fn compare(store: &str, dump: &[String]) -> Result<()> {
    let path = path(store);
    let fixture = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
    ensure!(!fixture.trim().is_empty(), "{} is empty", path.display());
    let released: BTreeSet<_> = fixture.lines().collect();
    let current: BTreeSet<_> = dump.iter().map(String::as_str).collect();
    let missing: Vec<_> = released.difference(&current).copied().collect();
    let added: Vec<_> = current.difference(&released).copied().collect();
    ensure!(
        missing.is_empty(),
        "the layout differs from {}\nmissing or changed:\n  {}\nnot in the fixture:\n  {}",
        path.display(),
        missing.join("\n  "),
        added.join("\n  ")
    );
    Ok(())
}

/// Replaces the store's fixture.
pub(crate) fn record(store: &str, dump: &[String]) -> Result<()> {
    Ok(fs::write(path(store), dump.join("\n") + "\n")?)
}

fn path(store: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("fixtures/{store}.txt"))
}
