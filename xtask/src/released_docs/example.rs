//! The result of one example.

use std::process::Command;

use anyhow::Result;

use crate::shell;

pub(super) struct Example {
    pub(super) name: String,
    pub(super) has_passed: bool,
}

impl Example {
    /// Returns an example that has passed if `outcome` is `Ok`, and prints its error otherwise.
    pub(super) fn of(name: &str, outcome: Result<()>) -> Self {
        if let Err(error) = &outcome {
            eprintln!("{name}: {error:#}");
        }
        Self { name: name.to_owned(), has_passed: outcome.is_ok() }
    }
}

/// Runs `tests`, and returns the examples that `parse` finds in the lines of their output.
///
/// The exit status is ignored, because some failures are allowed. If the tests end early, too few
/// examples have run.
pub(super) fn from_output(
    tests: &mut Command,
    parse: fn(&str) -> Option<Example>,
) -> Result<Vec<Example>> {
    let mut examples = Vec::new();
    shell::follow(tests, |line| examples.extend(parse(line)))?;
    Ok(examples)
}
