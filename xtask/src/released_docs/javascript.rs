//! The examples in JavaScript, through the release's own tests of them.

use std::{fs, path::Path};

use anyhow::Result;

use super::example::{self, Example};
use crate::{
    shell::{self, command, root},
    wasm,
};

/// The test files that run examples, each with a pattern for the names of those tests.
const TESTS: [(&str, &str); 9] = [
    ("front-page", "."),
    ("readme", "example|the manual's"),
    ("endpoint-example", "."),
    ("editing-browser", "the example|Vue"),
    ("saving-browser", "."),
    ("saving-server", "the guide's"),
    ("fenced", "the guide's|the README"),
    ("pauses-database", "the guide's"),
    ("transaction-lock", "the guide's"),
];

pub(super) fn build() -> Result<()> {
    wasm::package()?;
    shell::build(&["tenure"])
}

pub(super) fn run(release: &Path) -> Result<Vec<Example>> {
    let folder = release.join("bindings-wasm");
    install_the_current_package(&folder)?;

    let mut examples = Vec::new();
    let servers = wasm::Servers::start()?;
    for (file, pattern) in TESTS {
        let mut tests = wasm::node_tests_in(&folder.join("tests"), "tap");
        tests.arg(format!("--test-name-pattern={pattern}")).arg(format!("{file}.test.mjs"));
        examples.extend(example::from_output(servers.give_to(&mut tests), parse)?);
    }
    Ok(examples)
}

/// Replaces the package in the release's `folder` with the current one, and lends it the current
/// `node_modules`. The README stays the release's, because the tests read their examples from it.
fn install_the_current_package(folder: &Path) -> Result<()> {
    let current = root().join("bindings-wasm");
    let installed = current.join("tests/node_modules/tenure");
    let readme = fs::read(folder.join("README.md"))?;

    // The tests import the package from their own `node_modules`, and the examples from `folder`.
    for copy in [folder, &folder.join("tests/node_modules/tenure")] {
        fs::create_dir_all(copy)?;
        shell::run(command("cp").arg("-R").arg(installed.join(".")).arg(copy))?;
        fs::write(copy.join("README.md"), &readme)?;
    }
    shell::run(command("ln").arg("-s").arg(current.join("node_modules")).arg(folder))
}

/// Parses a line of TAP such as `not ok 2 - the name`. Subtests are indented, and are left out.
fn parse(line: &str) -> Option<Example> {
    let (result, name) = line.split_once(" - ")?;
    let has_passed = result.starts_with("ok ");
    // Node reports a file in which no test matches as a test.
    let is_file = has_passed && name.ends_with(".test.mjs");
    let is_test = has_passed || result.starts_with("not ok ");
    (is_test && !is_file).then(|| Example { name: name.to_owned(), has_passed })
}
