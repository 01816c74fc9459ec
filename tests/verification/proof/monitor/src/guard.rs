//! The names of the monitor's checks, and the error that they return.
//!
//! A *guard* here is the precondition of a client's step in the proved model. It is unrelated to
//! the guard of a lock.

use std::{error::Error, fmt};

/// The guards that the monitor checks. Each has the name of a function in
/// `tests/verification/proof/protocol`.
///
/// The steps `end` and `send_offer` are missing because they restrict nothing that a host can see.
pub const GUARDS: [&str; 13] = [
    "sends",
    "send_lock",
    "acquire",
    "send_renew",
    "extend",
    "shorten",
    "send_release",
    "is_valid",
    "join_queue",
    "send_claim",
    "acquire_from_queue",
    "detach",
    "take_token",
];

/// The monitor's rules about what a holder is told. The model has no events, and no grace period.
pub const HOLDER_RULES: [&str; 5] = ["acquired", "recovered", "stopping", "renews", "sleeps"];

/// A step of a machine that the model does not allow.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Violation {
    /// One of [`GUARDS`] or [`HOLDER_RULES`].
    pub guard: &'static str,
    /// The condition that was false.
    pub requires: &'static str,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the monitor's `{}` requires that {}", self.guard, self.requires)
    }
}

impl Error for Violation {}

/// The name of the guard that allowed a step, or its violation.
pub(crate) type Checked = Result<&'static str, Violation>;

/// Returns the guard's name if all conditions hold, or else the first one that does not. Each
/// condition is paired with its description.
pub(crate) fn check(guard: &'static str, conditions: &[(bool, &'static str)]) -> Checked {
    match conditions.iter().find(|(holds, _)| !holds) {
        Some(&(_, requires)) => Err(Violation { guard, requires }),
        None => Ok(guard),
    }
}
