//! The store's folder, and the identity of the files in it.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

use crate::{
    failure::{Failure, Operation, attempt},
    medium::Medium,
    open_mode::OpenMode,
    platform::{self, Directory, Identity},
};

/// An open handle to the folder that holds the locks. All operations through one `Folder` act on
/// the same directory, even if another is moved to its path meanwhile.
#[derive(Debug)]
pub(crate) struct Folder {
    path: PathBuf,
    directory: Directory,
}

impl Folder {
    /// Durably creates the folder and any missing ancestors.
    pub(crate) fn create(path: &Path) -> Result<(), Failure> {
        let parent = path.parent().unwrap_or(path);
        let created = match Directory::create(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && parent != path => {
                Self::create(parent)?;
                Directory::create(path)
            }
            created => created,
        };
        match created {
            // If it is not a folder, opening it fails later.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
            created => {
                attempt(Operation::Create, path, || created)?;
                attempt(Operation::SyncFolder, parent, || Directory::sync_parent(parent))
            }
        }
    }

    pub(crate) fn open(path: &Path) -> Result<Self, Failure> {
        Ok(Self::from_open(path, attempt(Operation::Open, path, || Directory::open(path))?))
    }

    /// Like [`open`](Self::open), but fails if another user could take locks in the folder away;
    /// see [`unfit`](Self::unfit).
    pub(crate) fn open_fit(path: &Path) -> Result<Self, Failure> {
        let folder = Self::open(path)?;
        match folder.unfit()? {
            Some(reason) => Err(Failure::unsafe_folder(reason)),
            None => Ok(folder),
        }
    }

    pub(crate) fn from_open(path: &Path, directory: Directory) -> Self {
        Self { path: path.to_owned(), directory }
    }

    /// Returns why the folder is unfit to hold this user's locks, and what to do about it. Any user
    /// who can write to the folder can take its locks away.
    pub(crate) fn unfit(&self) -> Result<Option<String>, Failure> {
        let owner = || platform::foreign_owner(&self.directory, &self.path);
        match attempt(Operation::Stat, &self.path, owner)? {
            None => self.writable_by_others(),
            why => Ok(why),
        }
    }

    /// Like [`unfit`](Self::unfit), but accepts a folder that belongs to another user.
    pub(crate) fn writable_by_others(&self) -> Result<Option<String>, Failure> {
        attempt(Operation::Stat, &self.path, || {
            platform::foreign_writer(&self.directory, &self.path)
        })
    }

    pub(crate) fn medium(&self) -> Result<Medium, Failure> {
        attempt(Operation::Stat, &self.path, || platform::medium(&self.directory))
    }

    pub(crate) fn path_of(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Opens a regular file of the folder.
    pub(crate) fn open_file(&self, name: &str, mode: OpenMode) -> Result<File, Failure> {
        self.open_existing(name, mode)?.ok_or_else(|| {
            let path = self.path_of(name);
            Failure::temporary(format!(
                "{} was removed while it was opened; try again",
                path.display()
            ))
        })
    }

    /// Like [`open_file`](Self::open_file), but returns `None` if there is no such file.
    pub(crate) fn open_existing(
        &self,
        name: &str,
        mode: OpenMode,
    ) -> Result<Option<File>, Failure> {
        let path = self.path_of(name);
        let opened =
            attempt(Operation::Open, &path, || if_present(self.directory.open_file(name, mode)))?;
        let Some(file) = opened else { return Ok(None) };
        if attempt(Operation::Stat, &path, || file.metadata())?.is_file() {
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
        let names = attempt(Operation::Read, &self.path, || self.directory.file_names())?;
        Ok(names.map(|name| attempt(Operation::Read, &self.path, || name)))
    }

    /// Removes a file if it exists. The removal need not survive a power cut.
    pub(crate) fn remove(&self, name: &str) -> Result<(), Failure> {
        let remove = || if_present(self.directory.remove(name));
        attempt(Operation::Remove, &self.path_of(name), remove).map(drop)
    }

    /// Durably renames `file` from `new` to `old`, replacing that file.
    pub(crate) fn replace(&self, file: &File, new: &str, old: &str) -> Result<(), Failure> {
        let path = self.path_of(old);
        attempt(Operation::Replace, &path, || self.directory.replace(file, new, old))?;
        attempt(Operation::SyncFolder, &self.path, || self.directory.sync())
    }
}

impl Medium {
    /// Returns the kind of file system that `folder` is on.
    ///
    /// # Errors
    ///
    /// The folder cannot be examined.
    pub fn of_folder(folder: &Path) -> io::Result<Self> {
        platform::medium_at(folder)
    }
}

/// Turns the error for a missing file into `None`.
pub(crate) fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Makes `path` absolute, so that a change of the working directory cannot affect it. It also drops
/// a trailing slash, which would cause a symbolic link to be followed.
pub(crate) fn absolute(path: &Path) -> io::Result<PathBuf> {
    Ok(std::path::absolute(path)?.components().collect())
}

/// Returns whether `path` still refers to `file`.
pub(crate) fn is_at_path(path: &Path, file: &File) -> Result<bool, Failure> {
    FileId::of(path, file)?.is_at_its_path()
}

/// Identifies an open file without keeping it open.
#[derive(Debug)]
pub(crate) struct FileId {
    path: PathBuf,
    identity: Identity,
}

impl FileId {
    pub(crate) fn of(path: &Path, file: &File) -> Result<Self, Failure> {
        let identity = attempt(Operation::Stat, path, || platform::identity(file))?;
        Ok(Self { path: path.to_owned(), identity })
    }

    pub(crate) fn is_at_its_path(&self) -> Result<bool, Failure> {
        use io::ErrorKind::{NotADirectory, NotFound};

        let current = match platform::identity_at(&self.path) {
            Err(error) if matches!(error.kind(), NotFound | NotADirectory) => return Ok(false),
            result => attempt(Operation::Stat, &self.path, || result)?,
        };
        Ok(current == self.identity)
    }
}
