//! Operations on a folder on Windows.

use std::{
    fs::{self, File},
    io,
    os::windows::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    process,
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::Duration,
};

use windows_sys::Win32::{
    Foundation::{
        ERROR_ACCESS_DENIED, ERROR_DELETE_PENDING, ERROR_DIRECTORY, ERROR_INVALID_FUNCTION,
        ERROR_NOT_SUPPORTED, ERROR_SHARING_VIOLATION, ERROR_STOPPED_ON_SYMLINK,
    },
    Storage::FileSystem::{
        FILE_ADD_FILE, FILE_ADD_SUBDIRECTORY, FILE_FLAG_BACKUP_SEMANTICS, FILE_SHARE_READ,
        FILE_SHARE_WRITE,
    },
};

use super::{
    errors::{error, is_any},
    file::options,
    security,
};
use crate::open_mode::OpenMode;

/// An open folder. Its files are found by their paths, so it cannot be renamed or deleted while it
/// is open.
#[derive(Debug)]
pub(crate) struct Directory {
    pub(super) handle: File,
    pub(super) path: PathBuf,
}

impl Directory {
    /// Creates one folder that only this user, the administrators and the system may use.
    pub(crate) fn create(path: &Path) -> io::Result<()> {
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
            // The root of a drive.
            return fs::metadata(path).and(Err(io::ErrorKind::AlreadyExists.into()));
        };
        // The canonical form may be longer than 260 characters.
        security::create_private_folder(&parent.canonicalize()?.join(name))
    }

    /// Makes the creation of a folder in `parent` durable.
    pub(crate) fn sync_parent(parent: &Path) -> io::Result<()> {
        flush_folder(parent, FILE_ADD_SUBDIRECTORY)
    }

    /// Opens the folder, and refuses a symbolic link or a junction.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let share = FILE_SHARE_READ | FILE_SHARE_WRITE;
        let handle = retry(|| options().read(true).share_mode(share).open(path))?;
        if !handle.metadata()?.is_dir() {
            return Err(error(ERROR_DIRECTORY));
        }
        Ok(Self { handle, path: path.to_owned() })
    }

    pub(crate) fn open_to_read(path: &Path) -> io::Result<Self> {
        Self::open(path)
    }

    /// Opens a file, and refuses a symbolic link. A new file inherits the folder's permissions.
    pub(crate) fn open_file(&self, name: &str, mode: OpenMode) -> io::Result<File> {
        let mut options = options();
        options.read(true).write(mode != OpenMode::Read);
        options.create(matches!(mode, OpenMode::Create | OpenMode::Truncate));
        options.truncate(mode == OpenMode::Truncate);
        let file = retry(|| options.open(self.path.join(name)))?;
        if file.metadata()?.is_symlink() { Err(error(ERROR_STOPPED_ON_SYMLINK)) } else { Ok(file) }
    }

    pub(crate) fn file_names(&self) -> io::Result<impl Iterator<Item = io::Result<String>>> {
        let entries = fs::read_dir(&self.path)?;
        Ok(entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())))
    }

    /// Frees the name at once, even if the file is open.
    pub(crate) fn remove(&self, name: &str) -> io::Result<()> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let path = self.path.join(name);
        if fs::symlink_metadata(&path)?.is_dir() {
            return Err(error(ERROR_ACCESS_DENIED));
        }
        // A deleted file may keep its name until its last handle is closed, and nobody could open or
        // create that name meanwhile.
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let aside = self.path.join(format!("~{}-{number}.removed", process::id()));
        retry(|| fs::rename(&path, &aside))?;
        retry(|| fs::remove_file(&aside))
    }

    /// Puts `file`, whose name is `new`, in the place of `old`.
    pub(crate) fn replace(&self, file: &File, new: &str, old: &str) -> io::Result<()> {
        retry(|| fs::rename(self.path.join(new), self.path.join(old)))?;
        // The name is part of the file's metadata, and not every volume can flush a folder.
        file.sync_all()
    }

    /// Makes the folder's names durable.
    pub(crate) fn sync(&self) -> io::Result<()> {
        flush_folder(&self.path, FILE_ADD_FILE)
    }
}

/// Flushes a folder to disk. That needs a right to write, so `access` is the right that the
/// preceding change has already needed.
fn flush_folder(path: &Path, access: u32) -> io::Result<()> {
    let mut options = File::options();
    options.access_mode(access).custom_flags(FILE_FLAG_BACKUP_SEMANTICS);
    match retry(|| options.open(path))?.sync_all() {
        Err(error) if is_any(&error, &[ERROR_INVALID_FUNCTION, ERROR_NOT_SUPPORTED]) => Ok(()),
        flushed => flushed,
    }
}

/// Repeats `call` for about two seconds while a file seems to be in use. A virus scanner or an indexer
/// opens each new file briefly, and a file that is being replaced or deleted denies access.
fn retry<T>(mut call: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    const IN_USE: [u32; 3] = [ERROR_SHARING_VIOLATION, ERROR_ACCESS_DENIED, ERROR_DELETE_PENDING];
    for pause in 1..64 {
        match call() {
            Err(error) if is_any(&error, &IN_USE) => thread::sleep(Duration::from_millis(pause)),
            outcome => return outcome,
        }
    }
    call()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::platform::identity;

    #[test]
    fn the_name_of_an_open_file_is_free_as_soon_as_it_is_removed() {
        let temp = tempfile::tempdir().unwrap();
        let folder = Directory::open(temp.path()).unwrap();
        let old = folder.open_file("a", OpenMode::Create).unwrap();
        folder.remove("a").unwrap();
        let new = folder.open_file("a", OpenMode::Create).unwrap();
        assert_ne!(identity(&old).unwrap(), identity(&new).unwrap());
        drop(old);
        assert_eq!(folder.file_names().unwrap().flatten().collect::<Vec<_>>(), ["a"]);
    }

    #[test]
    fn only_a_file_in_use_is_tried_again() {
        for (code, expected_calls) in [(ERROR_SHARING_VIOLATION, 2), (ERROR_DIRECTORY, 1)] {
            let mut calls = 0;
            let outcome = retry(|| {
                calls += 1;
                if calls == 1 { Err(error(code)) } else { Ok(()) }
            });
            assert_eq!((calls, outcome.is_ok()), (expected_calls, expected_calls == 2));
        }
    }
}
