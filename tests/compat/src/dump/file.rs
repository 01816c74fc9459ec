//! The file store.

use std::{
    fs::{self, File, TryLockError},
    io::ErrorKind,
    path::Path,
};

use anyhow::Result;

/// Lists each file's content, and which files the operating system has locked.
pub(crate) fn files(folder: &Path) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().display().to_string();
        let content = match fs::read(entry.path()) {
            // A temporary file was renamed.
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            content => content?,
        };
        lines.push(format!("{name} = {}", content.escape_ascii()));
        let attempt = File::open(entry.path()).map(|file| file.try_lock_shared());
        if matches!(attempt, Ok(Err(TryLockError::WouldBlock))) {
            lines.push(format!("{name} is locked"));
        }
    }
    Ok(lines)
}
