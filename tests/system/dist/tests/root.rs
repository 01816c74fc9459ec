//! A root directory with nothing but the command, entered as a container runtime does it.

use std::{
    fs::{self, Permissions},
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use tempfile::TempDir;

use crate::release::Unpacked;

/// Mounts `/dev/null` and `/proc`, and starts the arguments as process 1 of a user without a name.
const ENTER: &str = r#"root=$1; shift
mount --bind /dev/null "$root/dev/null" && chmod 555 "$root" &&
exec unshare --map-user=65532 --map-group=65532 --pid --kill-child --mount-proc --root="$root" "$@""#;

pub(crate) struct Root(TempDir);

impl Root {
    /// Installs the command where the example Dockerfile does.
    pub(crate) fn new() -> Self {
        let root = Self(TempDir::new().unwrap());
        let tenure = Unpacked::command("x86_64");
        fs::copy(tenure.path("bin/tenure"), root.place("/usr/local/bin/tenure")).unwrap();
        root.write("/dev/null", "");
        fs::create_dir(root.place("/proc")).unwrap();
        root
    }

    pub(crate) fn write(&self, path: &str, text: &str) {
        fs::write(self.place(path), text).unwrap();
    }

    /// Adds a shell script, and the static BusyBox that runs it.
    pub(crate) fn add_script(&self, path: &str, script: &str) {
        fs::copy("/bin/busybox", self.place("/bin/busybox")).unwrap();
        symlink("busybox", self.place("/bin/sh")).unwrap();
        self.write(path, &format!("#!/bin/sh\n{script}\n"));
        fs::set_permissions(self.place(path), Permissions::from_mode(0o755)).unwrap();
    }

    /// Returns the command that runs `words` inside, where it cannot write to its home, `/`.
    pub(crate) fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount", "sh", "-c", ENTER, "sh"]).arg(self.path());
        command.env_clear().env("PATH", "/usr/local/bin:/usr/bin:/bin").env("HOME", "/");
        command.args(words).stdin(Stdio::null());
        command
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    /// Creates the folders above `path`, and returns where it is from outside.
    fn place(&self, path: &str) -> PathBuf {
        self.make_writable();
        let place = self.path().join(path.trim_start_matches('/'));
        fs::create_dir_all(place.parent().unwrap()).unwrap();
        place
    }

    fn make_writable(&self) {
        fs::set_permissions(self.path(), Permissions::from_mode(0o755)).unwrap();
    }
}

impl Drop for Root {
    fn drop(&mut self) {
        self.make_writable();
    }
}
