//! The examples in Python, through the release's own tests of them.

use std::path::Path;

use anyhow::Result;

use super::example::{self, Example};
use crate::python;

/// Selects the tests that run an example, by the name of the test or of its file.
const TESTS: &str = "guide or readme or front_page or test_examples or test_the_first_example \
    or lost_at_once_and_can_be_acquired_again or pglock_exclude or a_lock_on_hashtext";

pub(super) fn build() -> Result<()> {
    python::debug_package()?;
    python::debug_command().map(drop)
}

pub(super) fn run(release: &Path) -> Result<Vec<Example>> {
    let (mut tests, _servers) = python::tests_of_the_built_package()?;
    tests.current_dir(release.join("bindings-python"));
    // `-rpfE` lists each test that has passed, has failed or has had an error.
    example::from_output(tests.args(["-rpfE", "-k", TESTS]), parse)
}

/// Parses a line such as `FAILED tests/test_readme.py::test_a[b] - AttributeError`.
fn parse(line: &str) -> Option<Example> {
    let (result, test) = line.split_once(" tests/")?;
    let has_passed = match result {
        "PASSED" => true,
        "FAILED" | "ERROR" => false,
        _ => return None,
    };
    Some(Example { name: test.split(" - ").next()?.to_owned(), has_passed })
}
