//! Finds and unpacks the release files.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use tempfile::TempDir;
use tenure_servers::output;

pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");

pub(crate) fn folder() -> PathBuf {
    env::var_os("TENURE_DIST").expect("run `cargo xtask long dist`, which sets TENURE_DIST").into()
}

/// Returns a path of the repository.
pub(crate) fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).unwrap().join(path)
}

/// An archive, unpacked into a temporary folder.
pub(crate) struct Unpacked {
    folder: TempDir,
    name: String,
}

impl Unpacked {
    pub(crate) fn command(arch: &str) -> Self {
        Self::new(format!("tenure-{VERSION}-{arch}-unknown-linux-musl"))
    }

    pub(crate) fn c_libraries() -> Self {
        Self::new(format!("tenure-c-{VERSION}-x86_64-unknown-linux-gnu"))
    }

    /// Returns a path below the top folder.
    pub(crate) fn path(&self, path: &str) -> PathBuf {
        self.folder.path().join(&self.name).join(path)
    }

    fn new(name: String) -> Self {
        let archive = folder().join(format!("{name}.tar.gz"));
        let folder = TempDir::new().unwrap();
        output(Command::new("tar").arg("-xzf").arg(archive).current_dir(&folder)).unwrap();
        Self { folder, name }
    }
}
