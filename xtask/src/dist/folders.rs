//! Where the release files are built and written.

use std::path::PathBuf;

use crate::shell::target;

/// Holds the release files, and nothing else.
pub(super) fn release() -> PathBuf {
    target().join("dist")
}

/// Cargo's target folder for them. Their compiler flags differ from those of every other build.
pub(super) fn build() -> PathBuf {
    target().join("dist-build")
}
