//! The folder in which `tenure` keeps state from run to run.

use std::{env, path::PathBuf};

use sha2::{Digest, Sha256};

const VARIABLE: &str = "XDG_STATE_HOME";

/// Returns `$XDG_STATE_HOME/tenure`, or `~/.local/state/tenure`.
pub(crate) fn folder() -> Option<PathBuf> {
    let state = match absolute_variable(VARIABLE) {
        Some(state) => state,
        None => absolute_variable("HOME")?.join(".local/state"),
    };
    Some(state.join("tenure"))
}

/// Returns whether `XDG_STATE_HOME` chooses the folder.
pub(crate) fn is_chosen() -> bool {
    absolute_variable(VARIABLE).is_some()
}

/// Returns the SHA-256 of two texts, in hexadecimal. State files are named by it.
pub(crate) fn digest(first: &[u8], second: &[u8]) -> String {
    let hash = Sha256::new().chain_update(first).chain_update([0]).chain_update(second);
    hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The XDG base directory specification requires relative paths to be ignored.
fn absolute_variable(name: &str) -> Option<PathBuf> {
    env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute())
}
