//! The folder in which `tenure` keeps state from run to run.

use std::{env, path::PathBuf};

use sha2::{Digest, Sha256};

/// Returns `$XDG_STATE_HOME/tenure`, or `~/.local/state/tenure`.
pub(crate) fn folder() -> Option<PathBuf> {
    // The XDG base directory specification requires relative paths to be ignored.
    let absolute_variable =
        |name| env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
    let state = match absolute_variable("XDG_STATE_HOME") {
        Some(state) => state,
        None => absolute_variable("HOME")?.join(".local/state"),
    };
    Some(state.join("tenure"))
}

/// Returns the SHA-256 of two texts, in hexadecimal. State files are named by it.
pub(crate) fn digest(first: &[u8], second: &[u8]) -> String {
    let hash = Sha256::new().chain_update(first).chain_update([0]).chain_update(second);
    hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}
