//! Runs the examples of the last release's docs against the current code.
//!
//! The pages and programs come from the release's commit, and so do the tests that run them in Python
//! and JavaScript. The paths in this module are therefore the release's, and no change to the
//! current manual or its tests can leave an example out.

mod compiled;
mod example;
mod expectations;
mod javascript;
mod python;
mod rust;

use std::path::Path;

use anyhow::{Result, ensure};

use self::{example::Example, expectations::Expectations};
use crate::{
    languages::{dotnet, go},
    releases, report, setup, shell,
};

struct Language {
    name: &'static str,
    /// The parts of `cargo xtask setup` that it needs.
    needs: &'static [&'static str],
    /// Builds the current package.
    build: fn() -> Result<()>,
    /// Runs the examples of the release that is unpacked in this folder.
    run: fn(&Path) -> Result<Vec<Example>>,
}

const LANGUAGES: [Language; 6] = [
    Language { name: "rust", needs: &["redis", "postgres"], build: rust::build, run: rust::run },
    Language { name: "python", needs: &["python"], build: python::build, run: python::run },
    Language { name: "wasm", needs: &["wasm"], build: javascript::build, run: javascript::run },
    // The examples in C need only the headers, which are committed.
    Language { name: "c", needs: &["c"], build: || Ok(()), run: compiled::c },
    Language { name: "go", needs: &["go"], build: go::prepare, run: compiled::go },
    Language {
        name: "dotnet",
        needs: &["dotnet"],
        build: dotnet::build_solution,
        run: compiled::dotnet,
    },
];

/// Runs `cargo xtask released-docs`, for the named languages or for all.
pub(crate) fn run_with(names: &[&str]) -> Result<()> {
    let known = LANGUAGES.map(|language| language.name);
    for name in names {
        ensure!(known.contains(name), "unknown language `{name}`; use {}", known.join(", "));
    }
    let is_selected = |language: &&Language| names.is_empty() || names.contains(&language.name);
    let languages: Vec<_> = LANGUAGES.iter().filter(is_selected).collect();
    for part in languages.iter().flat_map(|language| language.needs) {
        setup::require(part)?;
    }

    let expectations = Expectations::read()?;
    let release = releases::unpack(releases::LAST)?;
    report::of(|report| {
        for language in languages {
            report.step(&format!("the docs of {}: {}", releases::LAST, language.name), || {
                if !shell::is_already_built() {
                    (language.build)()?;
                }
                expectations.check(language.name, &(language.run)(release.path())?)
            });
        }
    })
}
