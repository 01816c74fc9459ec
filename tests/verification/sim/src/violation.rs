//! The error that every check of the simulator returns.

use std::fmt;

/// An invariant that did not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    /// Its ID in `docs/invariants.md`, such as `S1`.
    pub(crate) invariant: &'static str,
    pub(crate) why: String,
}

/// Returns a violation of `invariant` unless `holds` is true.
pub(crate) fn require(
    holds: bool,
    invariant: &'static str,
    why: impl FnOnce() -> String,
) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(Violation { invariant, why: why() }) }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.why)
    }
}
