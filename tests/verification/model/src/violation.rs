//! The error that every check of a model returns.

use std::{error, fmt};

/// An invariant that did not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Violation {
    /// The invariant's label in `docs/invariants.md`, or the name of another check.
    pub invariant: &'static str,
    /// A description of the violation.
    pub message: String,
}

impl Violation {
    pub(crate) const fn new(invariant: &'static str, message: String) -> Self {
        Self { invariant, message }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} does not hold: {}", self.invariant, self.message)
    }
}

impl error::Error for Violation {}

/// Returns a violation of `invariant` unless `holds` is true.
pub(crate) fn ensure(
    holds: bool,
    invariant: &'static str,
    message: impl FnOnce() -> String,
) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(Violation::new(invariant, message())) }
}
