//! Where the release files are built and written.

use std::path::PathBuf;

use crate::shell::target;

/// Returns the folder that holds the release files, and nothing else.
pub(super) fn release() -> PathBuf {
    target().join("dist")
}

/// Returns Cargo's target folder for the release builds. It is separate, because their compiler
/// flags differ from every other build's.
pub(super) fn build() -> PathBuf {
    target().join("dist-build")
}
