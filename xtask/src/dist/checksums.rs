//! The file `SHA256SUMS`, in the format of `sha256sum`.

use std::{fs, path::Path};

use anyhow::Result;
use sha2::{Digest as _, Sha256};

const FILE: &str = "SHA256SUMS";

/// Writes the checksum of every other file in `folder`.
pub(super) fn write(folder: &Path) -> Result<()> {
    let mut lines = String::new();
    for name in files(folder)? {
        let hash = Sha256::digest(fs::read(folder.join(&name))?);
        lines.extend(hash.iter().map(|byte| format!("{byte:02x}")));
        lines += &format!("  {name}\n");
    }
    Ok(fs::write(folder.join(FILE), lines)?)
}

/// Returns the sorted names of the files that [`write`] covers.
pub(super) fn files(folder: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_name() != FILE && entry.path().is_file() {
            names.push(entry.file_name().display().to_string());
        }
    }
    names.sort();
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_run_lists_exactly_the_files_that_are_there() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("old"), "").unwrap();
        write(folder.path()).unwrap();
        fs::remove_file(folder.path().join("old")).unwrap();
        fs::write(folder.path().join("new"), "abc").unwrap();
        write(folder.path()).unwrap();
        assert_eq!(
            fs::read_to_string(folder.path().join(FILE)).unwrap(),
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad  new\n"
        );
    }
}
