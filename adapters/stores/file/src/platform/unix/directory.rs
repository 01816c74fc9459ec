//! Operations on a folder on Unix, relative to its open descriptor.

use std::{
    ffi::OsStr,
    fs::{DirBuilder, File},
    io,
    os::{
        fd::{AsFd, BorrowedFd, OwnedFd},
        unix::{ffi::OsStrExt as _, fs::DirBuilderExt as _},
    },
    path::Path,
};

use rustix::{
    fs::{
        AtFlags, CWD, Dir, FileType, Mode, OFlags, openat, readlinkat, renameat, statat, unlinkat,
    },
    io::Errno,
    process::geteuid,
};

use crate::open_mode::OpenMode;

/// The most symbolic links in one path, as on Linux.
const MAX_LINKS: u32 = 40;

const FLAGS: OFlags =
    OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

/// An open folder. Its files are found through its descriptor, whatever happens to its path.
#[derive(Debug)]
pub(crate) struct Directory(pub(super) File);

impl Directory {
    /// Creates one folder that only this user may use.
    pub(crate) fn create(path: &Path) -> io::Result<()> {
        DirBuilder::new().mode(0o700).create(path)
    }

    /// Makes the creation of a folder in `parent` durable.
    pub(crate) fn sync_parent(parent: &Path) -> io::Result<()> {
        File::open(parent)?.sync_all()
    }

    /// Opens the folder, and refuses a symbolic link.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        Ok(Self(openat(CWD, path, FLAGS, Mode::empty())?.into()))
    }

    /// Like [`open`](Self::open), but root follows only its own symbolic links on the way.
    pub(crate) fn open_to_read(path: &Path) -> io::Result<Self> {
        if !geteuid().is_root() {
            return Self::open(path);
        }
        let fd = match (path.parent(), path.file_name()) {
            (Some(parent), Some(name)) => {
                openat(walk(CWD, parent, &mut 0)?, name, FLAGS, Mode::empty())?
            }
            _ => walk(CWD, path, &mut 0)?,
        };
        Ok(Self(fd.into()))
    }

    /// Opens a file in the folder, and refuses a symbolic link. A new file gets mode 0600.
    pub(crate) fn open_file(&self, name: &str, mode: OpenMode) -> io::Result<File> {
        let flags = match mode {
            OpenMode::Read => OFlags::RDONLY,
            OpenMode::Update => OFlags::RDWR,
            OpenMode::Create => OFlags::RDWR | OFlags::CREATE,
            OpenMode::Truncate => OFlags::RDWR | OFlags::CREATE | OFlags::TRUNC,
        };
        // Without NONBLOCK, opening a named pipe in the file's place would hang.
        let flags = flags | OFlags::NOFOLLOW | OFlags::CLOEXEC | OFlags::NONBLOCK;
        let open = || openat(&self.0, name, flags, Mode::RUSR | Mode::WUSR);
        let fd = if flags.contains(OFlags::CREATE) { retry_creation(open)? } else { open()? };
        Ok(fd.into())
    }

    pub(crate) fn file_names(&self) -> io::Result<impl Iterator<Item = io::Result<String>>> {
        let entries = Dir::read_from(&self.0)?;
        Ok(entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())))
    }

    /// Frees the name at once, even if the file is open.
    pub(crate) fn remove(&self, name: &str) -> io::Result<()> {
        Ok(unlinkat(&self.0, name, AtFlags::empty())?)
    }

    /// Atomically puts the file `new` in the place of `old`.
    pub(crate) fn replace(&self, _: &File, new: &str, old: &str) -> io::Result<()> {
        Ok(renameat(&self.0, new, &self.0, old)?)
    }

    /// Makes the folder's names durable.
    pub(crate) fn sync(&self) -> io::Result<()> {
        // Not `fsync`, which on macOS leaves them in the disk's cache. This uses `F_FULLFSYNC` there.
        self.0.sync_all()
    }
}

/// Calls `open` again after `ENOENT`, which the loser of a race to create a file can get on macOS.
/// If the error persists, the folder is gone.
fn retry_creation<T>(mut open: impl FnMut() -> Result<T, Errno>) -> Result<T, Errno> {
    const ATTEMPTS: u32 = 5;
    let mut attempts = (0..ATTEMPTS).map(|_| open());
    attempts.find(|result| !matches!(result, Err(Errno::NOENT))).unwrap_or(Err(Errno::NOENT))
}

/// Opens the folder at `path`, following only the symbolic links that belong to root. `links`
/// counts the links that have been followed.
fn walk(start: BorrowedFd<'_>, path: &Path, links: &mut u32) -> Result<OwnedFd, Errno> {
    let mut folder = None::<OwnedFd>;
    for name in path {
        let parent = folder.as_ref().map_or(start, AsFd::as_fd);
        let stat = statat(parent, name, AtFlags::SYMLINK_NOFOLLOW)?;
        folder = Some(if FileType::from_raw_mode(stat.st_mode) == FileType::Symlink {
            *links += 1;
            // The folder must be root's too, or its owner could replace the link between two calls.
            if stat.st_uid != 0
                || statat(parent, ".", AtFlags::empty())?.st_uid != 0
                || *links > MAX_LINKS
            {
                return Err(Errno::LOOP);
            }
            let target = readlinkat(parent, name, Vec::new())?;
            walk(parent, Path::new(OsStr::from_bytes(target.as_bytes())), links)?
        } else {
            openat(parent, name, FLAGS, Mode::empty())?
        });
    }
    folder.ok_or(Errno::NOENT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_transient_enoent_is_retried() {
        for (error, times, succeeds) in
            [(Errno::NOENT, 2, true), (Errno::NOENT, 100, false), (Errno::ACCESS, 1, false)]
        {
            let mut errors = std::iter::repeat_n(error, times);
            let result = retry_creation(|| errors.next().map_or(Ok(()), Err));
            assert_eq!(result, if succeeds { Ok(()) } else { Err(error) });
        }
    }
}
