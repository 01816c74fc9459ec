use std::{
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::{DirBuilderExt, MetadataExt},
    path::{Path, PathBuf},
};

use rustix::{
    fs::{AtFlags, Dir, Mode, OFlags},
    process::geteuid,
};

use crate::{
    failure::{Doing, Failure, SEVERAL_USERS, attempt},
    medium::Medium,
};

/// The folder that the locks lie in, open: what is done by one `Folder` is done in one folder, even
/// if another is put in its place meanwhile.
#[derive(Debug)]
pub(crate) struct Folder {
    path: PathBuf,
    fd: File,
}

impl Folder {
    /// Makes the folder and those above it, durably, where they are missing.
    pub(crate) fn create(path: &Path) -> Result<(), Failure> {
        let make = || DirBuilder::new().mode(0o700).create(path);
        let above = path.parent().unwrap_or(path);
        let made = match make() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                Self::create(above)?;
                make()
            }
            made => made,
        };
        match made {
            // Whether it is a folder shows when it is opened.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
            made => {
                attempt(Doing::Create, path, || made)?;
                attempt(Doing::SyncFolder, above, || File::open(above)?.sync_all())
            }
        }
    }

    pub(crate) fn open(path: &Path) -> Result<Self, Failure> {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let fd = attempt(Doing::Open, path, || rustix::fs::open(path, flags, Mode::empty()))?;
        Ok(Self::from_open(path, fd.into()))
    }

    /// Like [`open`](Self::open), but fails if the folder is [unfit](Self::unfit).
    pub(crate) fn open_fit(path: &Path) -> Result<Self, Failure> {
        let folder = Self::open(path)?;
        folder.unfit()?.map_or(Ok(folder), |why| Err(Failure::unsafe_folder(why)))
    }

    pub(crate) fn from_open(path: &Path, fd: File) -> Self {
        Self { path: path.to_owned(), fd }
    }

    /// Returns why the folder is unfit to hold this user's locks, and what to do about it. Any user
    /// who can write to the folder can take its locks away.
    pub(crate) fn unfit(&self) -> Result<Option<String>, Failure> {
        let stat = attempt(Doing::Look, &self.path, || rustix::fs::fstat(&self.fd))?;
        let (owner, user) = (stat.st_uid, geteuid().as_raw());
        if owner == user {
            return self.writable_by_others();
        }
        Ok(Some(format!(
            "{} belongs to user {owner}, who could take any lock in it away; run as that user \
             (sudo -u '#{owner}'), or use a folder that belongs to this user ({user}), which has \
             separate locks; {SEVERAL_USERS}",
            self.path.display()
        )))
    }

    /// Like [`unfit`](Self::unfit), for any owner.
    pub(crate) fn writable_by_others(&self) -> Result<Option<String>, Failure> {
        let stat = attempt(Doing::Look, &self.path, || rustix::fs::fstat(&self.fd))?;
        let path = self.path.display();
        let (user, mode) = (geteuid().as_raw(), Mode::from_raw_mode(stat.st_mode));
        Ok(mode.intersects(Mode::WGRP | Mode::WOTH).then(|| {
            // Never `chmod`: other programs may depend on a folder such as /run/lock.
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

    pub(crate) fn medium(&self) -> Result<Medium, Failure> {
        let stat = attempt(Doing::Look, &self.path, || rustix::fs::fstatfs(&self.fd))?;
        Ok(Medium::of(&stat))
    }

    pub(crate) fn path_of(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Opens a regular file of the folder; one that `flags` create gets mode 0600.
    pub(crate) fn open_file(&self, name: &str, flags: OFlags) -> Result<File, Failure> {
        self.open_existing(name, flags)?.ok_or_else(|| {
            let path = self.path_of(name);
            Failure::for_now(format!(
                "{} was removed while it was opened; try again",
                path.display()
            ))
        })
    }

    /// The same; `None` if there is no such file.
    pub(crate) fn open_existing(&self, name: &str, flags: OFlags) -> Result<Option<File>, Failure> {
        let path = self.path_of(name);
        // A pipe that somebody put there must not hang the opening.
        let flags = flags | OFlags::NOFOLLOW | OFlags::CLOEXEC | OFlags::NONBLOCK;
        let mode = Mode::RUSR | Mode::WUSR;
        let opened = attempt(Doing::Open, &path, || {
            match rustix::fs::openat(&self.fd, name, flags, mode) {
                Err(rustix::io::Errno::NOENT) => Ok(None),
                opened => opened.map(|fd| Some(File::from(fd))),
            }
        })?;
        let Some(file) = opened else { return Ok(None) };
        if attempt(Doing::Look, &path, || file.metadata())?.is_file() {
            Ok(Some(file))
        } else {
            let path = path.display();
            Err(Failure::needs_repair(format!("{path} is not a regular file; move it away")))
        }
    }

    /// Returns the names in the folder one by one. Bytes that are not UTF-8 are replaced.
    pub(crate) fn file_names(
        &self,
    ) -> Result<impl Iterator<Item = Result<String, Failure>>, Failure> {
        let entries = attempt(Doing::Read, &self.path, || Dir::read_from(&self.fd))?;
        Ok(entries.map(|entry| {
            let entry = attempt(Doing::Read, &self.path, || entry)?;
            Ok(entry.file_name().to_string_lossy().into_owned())
        }))
    }

    /// Removes a file if it exists. The removal need not survive a power cut.
    pub(crate) fn remove(&self, name: &str) -> Result<(), Failure> {
        attempt(Doing::Remove, &self.path_of(name), || {
            match rustix::fs::unlinkat(&self.fd, name, AtFlags::empty()) {
                Err(rustix::io::Errno::NOENT) => Ok(()),
                removed => removed,
            }
        })
    }

    /// Puts one file in the place of another, durably.
    pub(crate) fn replace(&self, new: &str, old: &str) -> Result<(), Failure> {
        let path = self.path_of(old);
        attempt(Doing::Replace, &path, || rustix::fs::renameat(&self.fd, new, &self.fd, old))?;
        // Not `fsync`, which on macOS leaves it in the disk's own memory.
        attempt(Doing::SyncFolder, &self.path, || self.fd.sync_all())
    }
}

/// The folder's path, the same for the process's whole life, and without the trailing slash that
/// would have a symbolic link followed.
pub(crate) fn absolute(path: &Path) -> io::Result<PathBuf> {
    Ok(std::path::absolute(path)?.components().collect())
}

/// Whether `path` still names `file`.
pub(crate) fn names(path: &Path, file: &File) -> Result<bool, Failure> {
    FileId::of(path, file)?.is_at_its_path()
}

/// Identifies an open file without keeping it open.
#[derive(Debug)]
pub(crate) struct FileId {
    path: PathBuf,
    device_and_inode: (u64, u64),
}

impl FileId {
    pub(crate) fn of(path: &Path, file: &File) -> Result<Self, Failure> {
        let metadata = attempt(Doing::Look, path, || file.metadata())?;
        Ok(Self { path: path.to_owned(), device_and_inode: (metadata.dev(), metadata.ino()) })
    }

    pub(crate) fn is_at_its_path(&self) -> Result<bool, Failure> {
        use io::ErrorKind::{NotADirectory, NotFound};

        let there = match fs::symlink_metadata(&self.path) {
            Err(error) if matches!(error.kind(), NotFound | NotADirectory) => return Ok(false),
            there => attempt(Doing::Look, &self.path, || there)?,
        };
        Ok((there.dev(), there.ino()) == self.device_and_inode)
    }
}
