//! Temporary folders for the unit tests.

use tempfile::TempDir;

/// Returns a folder that only its owner may write to, whatever the umask.
pub(crate) fn new() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    #[cfg(unix)]
    std::fs::set_permissions(&folder, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    folder
}
