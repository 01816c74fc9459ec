//! Checks that the public Rust API still contains everything that was released.

mod aliases;
mod listing;
mod signature;
#[cfg(test)]
#[cfg(unix)]
mod tests;

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use self::listing::Crates;
use crate::{
    package, releases,
    shell::{cargo, root, run, target},
};

const RUSTDOC: &str = "xtask/rustdoc-unstable.sh";

/// What a listing is for. A release's listing has only documented items. The listing that is
/// checked against it also has hidden items and aliases, because those keep old code compiling.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Record,
    Check,
}

/// Fails if rustdoc warns, or if a line of a release's listings is missing from the current ones.
pub(crate) fn is_compatible() -> Result<()> {
    let crates = document(Purpose::Check)?;
    let mut missing = Vec::new();
    for release in releases::all()? {
        let listings = releases::folder(&release).join("rust");
        // A release may have added nothing.
        if !listings.exists() {
            continue;
        }
        for entry in fs::read_dir(listings)? {
            let file = entry?.path();
            let name = file.file_stem().context("a listing has no name")?.display().to_string();
            let current = list(&crates, &name)?;
            let released = fs::read_to_string(&file)?;
            let gone = released.lines().filter(|line| !current.contains(*line));
            missing.extend(gone.map(|line| format!("{release}: {name}: {line}")));
        }
    }
    ensure!(missing.is_empty(), "released items were removed or changed:\n{}", missing.join("\n"));
    Ok(())
}

/// Writes one file for each crate into `folder`, with one line for each public item.
pub(crate) fn record(folder: &Path) -> Result<()> {
    let crates = document(Purpose::Record)?;
    fs::create_dir_all(folder)?;
    for name in crates.keys() {
        let lines: String = list(&crates, name)?.into_iter().map(|line| line + "\n").collect();
        fs::write(folder.join(name).with_extension("txt"), lines)?;
    }
    Ok(())
}

impl Purpose {
    fn rustdoc_flags(self) -> String {
        let hidden = if self == Self::Check { " --document-hidden-items" } else { "" };
        format!("-D warnings -Zunstable-options --output-format=json{hidden}")
    }

    /// Adds the aliases of each type if the listing is for a check.
    fn prepare(self, mut crates: Crates) -> Crates {
        if self == Self::Check {
            aliases::annotate(&mut crates);
        }
        crates
    }
}

/// Runs rustdoc on the workspace, and returns its JSON for each published library.
fn document(purpose: Purpose) -> Result<Crates> {
    let mut doc = cargo(["doc", "--workspace", "--lib", "--all-features", "--no-deps", "--locked"]);
    // An example brings in the features that the tests enable, so clippy's build is reused.
    doc.args(["--example", "nightly"]);
    doc.env("RUSTDOC", root().join(RUSTDOC));
    run(doc.env("RUSTDOCFLAGS", purpose.rustdoc_flags()))?;
    Ok(purpose.prepare(read(&target().join("doc"))?))
}

/// Reads the rustdoc JSON of every published library.
fn read(folder: &Path) -> Result<Crates> {
    let mut crates = Crates::new();
    // The commands have no library, and the C client's interface is its pinned header.
    let has_rust_api =
        |name: &str| !matches!(name, "tenure-cli" | "tenure-driver-check" | "tenure-c-client");
    for package in package::published()?.iter().filter(|package| has_rust_api(&package.name)) {
        let name = package.name.replace('-', "_");
        let file = folder.join(&name).with_extension("json");
        let json = fs::read(&file).with_context(|| format!("cannot read {}", file.display()))?;
        let mut json: Value = serde_json::from_slice(&json)?;
        let paths = json["paths"].clone();
        signature::resolve_self_imports(&mut json["index"], &paths);
        crates.insert(name, json);
    }
    Ok(crates)
}

fn list(crates: &Crates, name: &str) -> Result<BTreeSet<String>> {
    let json = crates.get(name).with_context(|| format!("{name} is no longer published"))?;
    Ok(listing::of(json, crates))
}
