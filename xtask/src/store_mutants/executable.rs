//! Runs tests in a copy of a test executable, in which the text of a script or statement is
//! overwritten with a mutant of the same length.

use std::{
    fs::{self, File},
    io::{Seek as _, SeekFrom, Write as _},
    path::PathBuf,
};

use anyhow::{Context as _, Result, bail, ensure};
use memchr::memmem;

use super::list::Patch;
use crate::shell::{self, cargo, command, root};

/// What the servers say about a script or statement that they cannot run at all.
const MALFORMED: [&str; 4] = [
    "error in your SQL syntax",
    "syntax error at",
    "could not determine data type",
    "Error compiling script",
];

pub(super) struct Executable {
    /// The bytes of the unmodified executable.
    original: Vec<u8>,
    copy: PathBuf,
    crate_folder: PathBuf,
}

impl Executable {
    /// Builds the test `target` of the crate of `store`, and copies it.
    pub(super) fn build(store: &str, target: &str) -> Result<Self> {
        let mut build = cargo(["test", "--no-run", "--locked", "--message-format=json"]);
        build.args(shell::selection(&[format!("--package=tenure-{store}")]));
        let messages = shell::output(build.args(["--test", target]))?;
        let crate_folder = root().join("adapters/stores").join(store);
        let executable = |line: &str| {
            let message: serde_json::Value = serde_json::from_str(line).ok()?;
            let manifest = PathBuf::from(message.get("manifest_path")?.as_str()?);
            let path = PathBuf::from(message.get("executable")?.as_str()?);
            (manifest.parent()? == crate_folder).then_some(path)
        };
        let path = messages.lines().find_map(executable).context("cargo built no test")?;
        let copy = path.with_extension("mutant");
        fs::copy(&path, &copy)?;
        Ok(Self { original: fs::read(path)?, copy, crate_folder })
    }

    /// Runs one test with `patches` applied, and returns whether it passed.
    pub(super) fn passes(&self, test: &str, patches: &[Patch]) -> Result<bool> {
        if let Some((text, _)) = patches.first() {
            let found = memmem::find(&self.original, text.as_bytes()).is_some();
            ensure!(found, "the test executable does not contain this text");
        }

        self.write(patches.iter().map(|(old, new)| (old, new)))?;
        let mut run = command("timeout");
        run.args(["--kill-after=9", "120"]).arg(&self.copy).args(["--exact", test]);
        let output = run.arg("--include-ignored").current_dir(&self.crate_folder).output();
        // Restore the original texts for the next mutant.
        self.write(patches.iter().map(|(old, _)| (old, old)))?;

        let output = String::from_utf8_lossy(&output?.stdout).into_owned();
        if output.contains("test result: ok. 1 passed") {
            return Ok(true);
        }
        if let Some(words) = MALFORMED.iter().find(|words| output.contains(**words)) {
            bail!("the mutant is malformed ({words})");
        }
        let failed = output.contains("test result: FAILED. 0 passed; 1 failed");
        ensure!(failed, "the test {test} does not exist, or does not end");
        Ok(false)
    }

    /// For each `(old, new)`, writes `new` into the copy wherever the original has `old`.
    fn write<'a>(&self, texts: impl Iterator<Item = (&'a String, &'a String)>) -> Result<()> {
        let mut file = File::options().write(true).open(&self.copy)?;
        for (old, new) in texts {
            for offset in memmem::find_iter(&self.original, old.as_bytes()) {
                file.seek(SeekFrom::Start(offset.try_into()?))?;
                file.write_all(new.as_bytes())?;
            }
        }
        Ok(())
    }
}

impl Drop for Executable {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.copy);
    }
}
