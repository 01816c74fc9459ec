//! Checks a folder's owner and permissions on Windows, and copies permissions between files.

use std::{fs::File, io, os::windows::fs::OpenOptionsExt as _, path::Path};

use windows_sys::Win32::{
    Foundation::{GENERIC_ALL, GENERIC_WRITE},
    Storage::FileSystem::{
        DELETE, FILE_APPEND_DATA, FILE_DELETE_CHILD, FILE_WRITE_DATA, READ_CONTROL, WRITE_DAC,
        WRITE_OWNER,
    },
};

use super::{
    directory::Directory,
    file::options,
    security::{Security, current_user},
};

/// The advice at the end of each message about a folder that another user owns or may write to.
pub(crate) const SEVERAL_USERS: &str = "for one lock between several users, use an SQLite database \
    that all of them can write (sqlite:///PATH), or a server such as Redis";

/// The accounts that may have access besides this user: the system and the administrators, who can
/// take over any file anyway, and the two names for the owner, CREATOR OWNER and OWNER RIGHTS.
const TRUSTED: [&str; 4] = ["S-1-5-18", "S-1-5-32-544", "S-1-3-0", "S-1-3-4"];

/// Each of these rights to a folder or its files is enough to take a lock away.
const WRITE: u32 = FILE_WRITE_DATA
    | FILE_APPEND_DATA
    | FILE_DELETE_CHILD
    | DELETE
    | WRITE_DAC
    | WRITE_OWNER
    | GENERIC_WRITE
    | GENERIC_ALL;

/// Returns whether this user may ask about the locks of any user. On Windows, none may.
pub(crate) const fn is_root() -> bool {
    false
}

/// Returns a message with a remedy if the folder at `path` belongs to another user.
pub(crate) fn foreign_owner(folder: &Directory, path: &Path) -> io::Result<Option<String>> {
    let owner = Security::of(&folder.handle)?.owner()?;
    Ok(first_foreign([owner])?.map(|owner| {
        format!(
            "{} belongs to the account {owner}, which could take any lock in it away; run as that \
             user, or name a new folder on NTFS, which has separate locks; {SEVERAL_USERS}",
            path.display()
        )
    }))
}

/// Returns a message with a remedy if other users may write to the folder at `path`.
pub(crate) fn foreign_writer(folder: &Directory, path: &Path) -> io::Result<Option<String>> {
    let writers = Security::of(&folder.handle)?.accounts_with(WRITE)?;
    Ok(first_foreign(writers)?.map(|writer| {
        format!(
            "others ({writer}) may write to {} and take any lock in it away; name a folder on NTFS \
             that does not exist yet, such as {}, and Tenure creates it for this user alone; \
             {SEVERAL_USERS}",
            path.display(),
            path.join("tenure").display()
        )
    }))
}

/// Gives the file at `path` the permissions of the file at `replaced`, if there is one.
pub(crate) fn keep_access(replaced: &Path, _: &File, path: &Path) -> io::Result<()> {
    if !replaced.symlink_metadata().is_ok_and(|old| old.is_file()) {
        return Ok(());
    }
    let old = Security::of(&options().access_mode(READ_CONTROL).open(replaced)?)?;
    // Open the file again, because a handle for reading and writing lacks `WRITE_DAC`.
    old.apply_permissions(&options().access_mode(READ_CONTROL | WRITE_DAC).open(path)?)
}

fn first_foreign(accounts: impl IntoIterator<Item = String>) -> io::Result<Option<String>> {
    let user = current_user()?;
    Ok(accounts.into_iter().find(|account| *account != user && !TRUSTED.contains(&&**account)))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tenure_core::Token;
    use tenure_store::ConnectError;
    use windows_sys::Win32::Storage::FileSystem::FILE_READ_DATA;

    use super::{super::security::let_everyone_write, *};
    use crate::{FileFence, FileStore};

    fn others_with(rights: u32, path: &Path) -> Option<String> {
        let security = Security::of(&options().read(true).open(path).unwrap()).unwrap();
        first_foreign(security.accounts_with(rights).unwrap()).unwrap()
    }

    #[test]
    fn a_folder_that_others_can_write_to_is_refused_and_a_new_one_in_it_is_private() {
        let temp = tempfile::tempdir().unwrap();
        let public = temp.path().join("public");
        fs::create_dir(&public).unwrap();
        let_everyone_write(&public);
        for read_only in [false, true] {
            let error = FileStore::builder().read_only(read_only).open(&public).unwrap_err();
            assert!(matches!(error, ConnectError::Unsafe(_)), "{error:?}");
            assert!(error.to_string().contains("others (S-1-1-0) may write"), "{error}");
        }
        FileStore::open(public.join("tenure")).unwrap();
        assert_eq!(others_with(WRITE | FILE_READ_DATA, &public.join("tenure")), None);
    }

    #[test]
    fn a_fenced_write_keeps_the_permissions() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("orders.json");
        fs::write(&path, "").unwrap();
        assert_eq!(others_with(WRITE, &path), None);
        let_everyone_write(&path);

        FileFence::beside(&path).unwrap().write(Token::MIN, |_| Ok(())).unwrap();
        assert_eq!(others_with(WRITE, &path).as_deref(), Some("S-1-1-0"));
    }
}
