//! The environment variables that tell a command what it holds. With `--also`, the second lock's
//! variables end in `_2`, and so on.

use std::ffi::OsStr;

pub(crate) const NAME: &str = "TENURE_NAME";
pub(crate) const TOKEN: &str = "TENURE_TOKEN";
pub(crate) const READ_TOKEN: &str = "TENURE_READ_TOKEN";
pub(crate) const SLOT: &str = "TENURE_SLOT";
pub(crate) const PERIOD_START: &str = "TENURE_PERIOD_START";
pub(crate) const PERIOD_END: &str = "TENURE_PERIOD_END";

/// Returns the name of `variable` for the lock at `index`, which counts from 0.
pub(crate) fn numbered(variable: &str, index: usize) -> String {
    if index == 0 { variable.to_owned() } else { format!("{variable}_{}", index + 1) }
}

/// Returns whether `variable` is one of these, for any lock.
pub(crate) fn describes_a_grant(variable: &OsStr) -> bool {
    let is_suffix = |suffix: &str| {
        suffix.is_empty() || suffix.strip_prefix('_').is_some_and(|n| n.parse::<usize>().is_ok())
    };
    let variable = variable.to_string_lossy();
    [NAME, TOKEN, READ_TOKEN, SLOT, PERIOD_START, PERIOD_END]
        .iter()
        .any(|it| variable.strip_prefix(it).is_some_and(is_suffix))
}
