use std::{env, path::PathBuf};

use sha2::{Digest, Sha256};

/// `$XDG_STATE_HOME/tenure`, or `~/.local/state/tenure`.
pub(crate) fn folder() -> Option<PathBuf> {
    // A relative path is to be ignored, says the XDG base directory specification.
    let absolute = |path: PathBuf| path.is_absolute().then_some(path);
    let state =
        env::var_os("XDG_STATE_HOME").map(PathBuf::from).and_then(absolute).or_else(|| {
            env::var_os("HOME")
                .map(PathBuf::from)
                .and_then(absolute)
                .map(|home| home.join(".local/state"))
        })?;
    Some(state.join("tenure"))
}

/// Returns the SHA-256 of two texts, in hexadecimal. State files are named by it.
pub(crate) fn digest(first: &[u8], second: &[u8]) -> String {
    let hash = Sha256::new().chain_update(first).chain_update([0]).chain_update(second);
    hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}
