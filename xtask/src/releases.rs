//! The commits that count as released, whose interfaces are recorded in `tests/released`.

use std::{fs, path::PathBuf};

use anyhow::Result;

use crate::shell::root;

/// Returns the folder of a release's listings.
pub(crate) fn folder(commit: &str) -> PathBuf {
    root().join("tests/released").join(commit)
}

/// Returns the abbreviated commit of each release, ordered by name and not by age.
pub(crate) fn all() -> Result<Vec<String>> {
    let mut commits = Vec::new();
    for entry in fs::read_dir(folder(""))? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            commits.push(entry.file_name().display().to_string());
        }
    }
    commits.sort();
    Ok(commits)
}
