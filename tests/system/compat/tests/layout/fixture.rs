//! The recorded layouts in `tests/released`: one fact on each line.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Result, ensure};
use regex::Regex;

/// A token that is the server's time in microseconds.
const CLOCK_TOKEN: &str = r"\b\d{16}\b";

/// The channel on which earlier releases published every release. Their waiters poll without it.
const COMMON_CHANNEL: &str = "channel __tenure:1:free";

/// Fails unless `dump` contains each line of every release's fixture `name`. A clock token
/// stands for any token, because earlier releases counted from 1.
pub(crate) fn compare(name: &str, dump: &[String]) -> Result<()> {
    let releases = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../released"))?;
    let fixtures = releases.flat_map(|release| fs::read_to_string(path(&release?.path(), name)));
    let fixtures: String = fixtures.collect();
    ensure!(!fixtures.trim().is_empty(), "no release has the layout {name}");
    let released: BTreeSet<_> = fixtures.lines().filter(|line| *line != COMMON_CHANNEL).collect();
    let current: BTreeSet<_> = dump.iter().map(String::as_str).collect();
    let mut missing: Vec<_> = released.difference(&current).copied().collect();
    let added: Vec<_> = current.difference(&released).copied().collect();

    let clock_token = Regex::new(CLOCK_TOKEN)?;
    for line in &added {
        let parts: Vec<_> = clock_token.split(line).map(regex::escape).collect();
        let with_any_token = Regex::new(&format!("^{}$", parts.join(r"\d+")))?;
        missing.retain(|line| !with_any_token.is_match(line));
    }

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
