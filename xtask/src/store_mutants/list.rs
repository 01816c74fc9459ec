//! Reads the lists in `tests/verification/mutants/stores`, and turns each mutant into replacements
//! of text.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, bail, ensure};
use serde::Deserialize;

use crate::shell::root;

const FOLDER: &str = "tests/verification/mutants/stores";
const DIALECTS: &str = "adapters/dialects/src";

/// A text in the test executable, and the text of equal length that replaces it.
pub(super) type Patch = (String, String);

/// The mutants of one store, which its file is named after.
pub(super) struct List {
    pub(super) store: String,
    pub(super) mutants: Vec<Mutant>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Mutant {
    /// The source file, relative to [`DIALECTS`].
    file: PathBuf,
    /// Occurs once in the file, unless `after` is given.
    find: String,
    /// Selects the first `find` that follows this text.
    after: Option<String>,
    replace: String,
    /// The test that must fail, as `TARGET::NAME` in the store's crate.
    pub(super) test: Option<String>,
    /// Instead of a test: why the mutant cannot change any result.
    equivalent: Option<String>,
}

pub(super) fn lists() -> Result<Vec<List>> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct File {
        mutant: Vec<Mutant>,
    }
    let mut lists = Vec::new();
    for path in files(&root().join(FOLDER), "toml")? {
        let store = path.file_stem().unwrap_or_default().display().to_string();
        let file: File = toml::from_str(&fs::read_to_string(&path)?)
            .with_context(|| format!("{FOLDER}/{store}.toml"))?;
        lists.push(List { store, mutants: file.mutant });
    }
    Ok(lists)
}

impl Mutant {
    pub(super) fn name(&self) -> String {
        format!("{}: {:?} -> {:?}", self.file.display(), self.find, self.replace)
    }

    /// Checks the entry, and returns the replacement of its script or statement.
    pub(super) fn patch(&self) -> Result<Patch> {
        ensure!(self.test.is_some() != self.equivalent.is_some(), "give `test` or `equivalent`");
        ensure!(self.find != self.replace, "`replace` changes nothing");
        ensure!(
            self.find.matches('?').count() == self.replace.matches('?').count(),
            "`replace` must keep every `?`, or the statement would fail for that reason alone"
        );
        let source = fs::read_to_string(root().join(DIALECTS).join(&self.file))?;
        let (before, after) = self.split(&source)?;
        if has_extension(&self.file, "rs") {
            // Only the string literal is in the executable.
            return Ok((self.find.clone(), fit("", &self.replace, "", self.find.len())?));
        }
        let mutated = fit(before, &self.replace, after, source.len())?;
        Ok((source, mutated))
    }

    /// Returns all replacements: the [`patch`](Self::patch) first, and then any digests.
    pub(super) fn patches(&self) -> Result<Vec<Patch>> {
        let (source, mutated) = self.patch()?;
        let mut patches = vec![(source.clone(), mutated.clone())];
        if has_extension(&self.file, "lua") {
            patches.extend(digests(&root().join(DIALECTS).join("redis"), &source, &mutated)?);
        }
        Ok(patches)
    }

    /// Returns the text before and after `find`.
    fn split<'a>(&self, source: &'a str) -> Result<(&'a str, &'a str)> {
        let start = if let Some(after) = &self.after {
            ensure!(source.matches(after).count() == 1, "`after` must occur exactly once");
            source.find(after).unwrap_or(0) + after.len()
        } else {
            let count = source.matches(&self.find).count();
            ensure!(count == 1, "`find` occurs {count} times; it must occur once, or use `after`");
            0
        };
        let offset = source[start..].find(&self.find).context("no `find` follows `after`")?;
        Ok((&source[..start + offset], &source[start + offset + self.find.len()..]))
    }
}

/// Joins the parts into exactly `length` bytes, so that they can overwrite the original text. A
/// shorter text is padded with spaces, and a longer one loses indentation and optional spaces.
fn fit(before: &str, replace: &str, after: &str, length: usize) -> Result<String> {
    let padding = length.saturating_sub(before.len() + replace.len() + after.len());
    let mut text = format!("{before}{replace}{}{after}", " ".repeat(padding));
    for (long, short) in [("\n ", "\n"), ("\n\t", "\n"), (" = ", "= "), (", ", ",")] {
        while text.len() > length && text.contains(long) {
            text = text.replacen(long, short, 1);
        }
    }
    if text.len() > length {
        bail!("`replace` is {} bytes too long to fit", text.len() - length);
    }
    Ok(text)
}

/// Returns the old and new SHA-1 of each script that contains `source`, so that `EVALSHA` still
/// finds it. A script consists of up to three files.
fn digests(folder: &Path, source: &str, mutated: &str) -> Result<Vec<Patch>> {
    let read = |extension| -> Result<Vec<String>> {
        files(folder, extension)?.iter().map(|path| Ok(fs::read_to_string(path)?)).collect()
    };
    let rust = read("rs")?.concat();
    let mut parts = read("lua")?;
    // An empty part stands for a script with fewer than three files.
    parts.push(String::new());

    // Try every combination of files, and keep those whose digest appears in the Rust source.
    let digest = |text: &str| sha1_smol::Sha1::from(text).digest().to_string();
    let mut patches = Vec::new();
    for (a, b) in parts.iter().flat_map(|a| parts.iter().map(move |b| (a, b))) {
        for script in [[source, a, b], [a, source, b], [a, b, source]].map(|parts| parts.concat()) {
            let old = digest(&script);
            if rust.contains(&old) && !patches.iter().any(|(known, _)| *known == old) {
                patches.push((old, digest(&script.replace(source, mutated))));
            }
        }
    }
    Ok(patches)
}

/// Lists the files with `extension` in and below `folder`, in order.
fn files(folder: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files(&path, extension)?);
        } else if has_extension(&path, extension) {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

fn has_extension(path: &Path, extension: &str) -> bool {
    path.extension().is_some_and(|own| own == extension)
}

#[cfg(test)]
mod tests {
    use super::fit;

    #[test]
    fn a_mutant_has_the_length_of_its_source() {
        assert_eq!(fit("if ", "a", " then\n", 12).unwrap(), "if a   then\n");
        assert_eq!(fit("if ", "not a", "\n    b", 11).unwrap(), "if not a\n b");
        fit("if ", "not a", "", 4).unwrap_err();
    }
}
