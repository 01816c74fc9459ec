//! Checks a folder's owner and permissions on Unix, and copies them from one file to another.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown},
    path::Path,
};

use rustix::{
    fs::{Mode, fstat},
    process::geteuid,
};

use super::directory::Directory;

/// The advice at the end of each message about a folder that another user owns or may write to.
pub(crate) const SEVERAL_USERS: &str = "for one lock between several Unix users, use an SQLite \
    database that all of them can write (sqlite:///PATH), or a server such as Redis";

/// Returns whether this user may ask about the locks of any user.
pub(crate) fn is_root() -> bool {
    geteuid().is_root()
}

/// Returns a message with a remedy if the folder at `path` belongs to another user.
pub(crate) fn foreign_owner(folder: &Directory, path: &Path) -> io::Result<Option<String>> {
    let owner = fstat(&folder.0)?.st_uid;
    let user = geteuid().as_raw();
    Ok((owner != user).then(|| {
        format!(
            "{} belongs to user {owner}, who could take any lock in it away; run as that user \
             (sudo -u '#{owner}'), or use a folder that belongs to this user ({user}), which has \
             separate locks; {SEVERAL_USERS}",
            path.display()
        )
    }))
}

/// Returns a message with a remedy if users other than its owner may write to the folder.
pub(crate) fn foreign_writer(folder: &Directory, path: &Path) -> io::Result<Option<String>> {
    let path = path.display();
    let user = geteuid().as_raw();
    let mode = Mode::from_raw_mode(fstat(&folder.0)?.st_mode);
    Ok(mode.intersects(Mode::WGRP | Mode::WOTH).then(|| {
        // Never advise `chmod`: other programs may depend on a folder such as /run/lock.
        let advice = if mode.contains(Mode::SVTX) {
            format!("use a folder of your own inside it, such as {path}/tenure-{user}")
        } else {
            "use a folder that only this user can write to".to_owned()
        };
        format!(
            "others may write to {path} and take any lock in it away; {advice}; {SEVERAL_USERS}"
        )
    }))
}

/// Gives `file` the mode, group and owner of the file at `replaced`, if there is one, as far as this
/// process may.
pub(crate) fn keep_access(replaced: &Path, file: &File, _: &Path) -> io::Result<()> {
    let old = fs::symlink_metadata(replaced);
    let Some(old) = old.ok().filter(fs::Metadata::is_file) else { return Ok(()) };
    let has_group = fchown(file, None, Some(old.gid())).is_ok();
    file.set_permissions(fs::Permissions::from_mode(kept_mode(old.mode(), has_group)))?;
    // The owner is changed last, because this process may not change the mode afterwards.
    let _ = fchown(file, Some(old.uid()), None);
    Ok(())
}

/// Returns the mode for the new file. If the old group could not be kept, the new group gets only
/// the permissions that both the old group and other users had.
const fn kept_mode(mode: u32, has_group: bool) -> u32 {
    const GROUP_BITS: u32 = 0o070;
    if has_group {
        return mode;
    }
    let others_as_group = (mode << 3) & GROUP_BITS;
    (mode & !GROUP_BITS) | (mode & others_as_group)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_group_gets_no_more_than_other_users() {
        for (before, after) in [(0o640, 0o600), (0o664, 0o644), (0o604, 0o604)] {
            assert_eq!([true, false].map(|kept| kept_mode(before, kept)), [before, after]);
        }
    }
}
