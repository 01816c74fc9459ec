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
        // The released client skips the lines of a record that it does not know.
        let (info, known): (Vec<&[u8]>, Vec<&[u8]>) = content
            .split_inclusive(|byte| *byte == b'\n')
            .partition(|line| line.starts_with(b"info tenure:1:"));
        lines.push(format!("{name} = {}", known.concat().escape_ascii()));
        if !info.is_empty() {
            lines.push(format!("{name} describes its holder"));
        }

        let attempt = File::open(entry.path()).map(|file| file.try_lock_shared());
        if matches!(attempt, Ok(Err(TryLockError::WouldBlock))) {
            lines.push(format!("{name} is locked"));
        }
    }
    Ok(lines)
}
