//! Keeps root from creating files in another user's home folder. After `sudo -E`, `HOME` still
//! names that folder. The files would belong to root, and could shut the user out of their own
//! `~/.local`.

use std::{
    env, fs,
    os::unix::fs::MetadataExt as _,
    path::{self, Component, Path, PathBuf},
};

use nix::unistd::{Uid, User, geteuid};

use crate::state;

/// If this process is root's and `path` is in another user's home or state folder, returns that user.
pub(crate) fn foreign_owner(path: &Path) -> Option<Uid> {
    if !geteuid().is_root() {
        return None;
    }
    let path = without_detours(&path::absolute(path).ok()?);
    let existing = nearest_existing(&path)?;
    let in_state_folder = state::folder().is_some_and(|state| path.starts_with(state));
    // A symbolic link may lead into a home, or out of one.
    let resolved = existing.canonicalize().ok()?;
    existing.ancestors().chain(resolved.ancestors()).find_map(|folder| {
        let metadata = fs::metadata(folder).ok()?;
        let owner = Some(Uid::from_raw(metadata.uid())).filter(|owner| !owner.is_root())?;
        let is_this = |home: PathBuf| {
            fs::metadata(home)
                .is_ok_and(|it| (it.dev(), it.ino()) == (metadata.dev(), metadata.ino()))
        };
        let is_home = (in_state_folder && folder == existing)
            || env::var_os("HOME").is_some_and(|home| is_this(home.into()))
            || User::from_uid(owner).ok().flatten().is_some_and(|user| is_this(user.dir));
        is_home.then_some(owner)
    })
}

/// Removes each `missing/..`, which would make the rest of the path look missing too.
fn without_detours(path: &Path) -> PathBuf {
    let mut direct = PathBuf::new();
    for part in path.components() {
        if part == Component::ParentDir && !direct.exists() {
            direct.pop();
        } else {
            direct.push(part);
        }
    }
    direct
}

/// Returns the absolute `path` if it exists, or else the nearest folder above it that does.
pub(crate) fn nearest_existing(path: &Path) -> Option<&Path> {
    path.ancestors().find(|path| path.exists())
}
