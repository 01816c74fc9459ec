//! The recorded layouts in `tests/released`: one fact on each line.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Result, ensure};

/// Fails unless `dump` contains each line of every release's fixture `name`.
pub(crate) fn compare(name: &str, dump: &[String]) -> Result<()> {
    let releases = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../released"))?;
    let fixtures = releases.flat_map(|release| fs::read_to_string(path(&release?.path(), name)));
    let fixtures: String = fixtures.collect();
    ensure!(!fixtures.trim().is_empty(), "no release has the layout {name}");
    let released: BTreeSet<_> = fixtures.lines().collect();
    let current: BTreeSet<_> = dump.iter().map(String::as_str).collect();
    let missing: Vec<_> = released.difference(&current).copied().collect();
    let added: Vec<_> = current.difference(&released).copied().collect();
    ensure!(
        missing.is_empty(),
        "the layout {name} has changed\nmissing or changed:\n  {}\nin no release:\n  {}",
        missing.join("\n  "),
        added.join("\n  ")
    );
    Ok(())
}

/// Writes the fixture `name` into the folder of a release.
pub(crate) fn record(release: &Path, name: &str, dump: &[String]) -> Result<()> {
    fs::create_dir_all(release.join("layout"))?;
    Ok(fs::write(path(release, name), dump.join("\n") + "\n")?)
}

fn path(release: &Path, name: &str) -> PathBuf {
    release.join(format!("layout/{name}.txt"))
}
