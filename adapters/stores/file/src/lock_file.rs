//! Opens, locks, reads and writes a lock file.

#[cfg(unix)]
use std::os::fd::{AsFd, OwnedFd};
use std::{
    fs::File,
    io::{self, Read as _},
    path::PathBuf,
    thread,
    time::Duration,
};

use tenure_core::Token;
use tenure_store::LockName;

use crate::{
    failure::{Failure, Operation, attempt},
    file_name::FileName,
    folder::{FileId, Folder, is_at_path},
    open_mode::OpenMode,
    platform,
    record::Record,
};

/// The file that the operating system locks, opened for one attempt. The lock belongs to this open
/// file description, and ends when its last descriptor is closed.
#[derive(Debug)]
pub(crate) struct LockFile {
    file: File,
    path: PathBuf,
}

/// The last grant, as a lock file records it.
#[derive(Debug)]
pub(crate) enum LastGrant {
    Never,
    Unreadable,
    Known(Record),
}

impl LastGrant {
    pub(crate) fn token(&self) -> Option<Token> {
        match self {
            Self::Known(record) => Some(record.token),
            Self::Never | Self::Unreadable => None,
        }
    }
}

impl LockFile {
    pub(crate) fn open(folder: &Folder, name: &FileName) -> Result<Self, Failure> {
        Self::open_named(folder, &name.lock())
    }

    /// Opens a file that is locked and written like a lock file, such as a reader's entry.
    pub(crate) fn open_named(folder: &Folder, name: &str) -> Result<Self, Failure> {
        let file = folder.open_file(name, OpenMode::Create)?;
        Ok(Self { file, path: folder.path_of(name) })
    }

    /// Opens the file read-only, for [`is_locked`](Self::is_locked). Returns `None` if it does not
    /// exist.
    pub(crate) fn open_to_read(folder: &Folder, name: &FileName) -> Result<Option<Self>, Failure> {
        Self::open_named_to_read(folder, &name.lock())
    }

    pub(crate) fn open_named_to_read(folder: &Folder, name: &str) -> Result<Option<Self>, Failure> {
        let file = folder.open_existing(name, OpenMode::Read)?;
        Ok(file.map(|file| Self { file, path: folder.path_of(name) }))
    }

    /// Takes the lock exclusively. Returns `false` if it has another holder.
    pub(crate) fn try_lock(&self) -> Result<bool, Failure> {
        self.retry_unless(Self::try_lock_once, || self.is_locked())
    }

    /// Calls `lock` until it succeeds or `has_holder` returns true, for about 100 ms. The file may
    /// be locked only for a brief probe, by `is_locked` or a pruner, which is not a holder.
    pub(crate) fn retry_unless(
        &self,
        lock: fn(&Self) -> Result<bool, Failure>,
        mut has_holder: impl FnMut() -> Result<bool, Failure>,
    ) -> Result<bool, Failure> {
        const ATTEMPTS: u32 = 100;
        for _ in 0..ATTEMPTS {
            if lock(self)? {
                return Ok(true);
            }
            if has_holder()? {
                return Ok(false);
            }
            thread::sleep(Duration::from_millis(1));
        }
        Ok(false)
    }

    /// Takes the lock exclusively, unless it is locked in any way.
    pub(crate) fn try_lock_once(&self) -> Result<bool, Failure> {
        attempt(Operation::Lock, &self.path, || platform::try_lock(&self.file))
    }

    /// Takes a shared lock, unless the file is locked exclusively. An acquirer waits briefly for
    /// such a lock to end, so it can serve as a probe.
    pub(crate) fn try_lock_shared(&self) -> Result<bool, Failure> {
        attempt(Operation::Lock, &self.path, || platform::try_lock_shared(&self.file))
    }

    /// Returns whether this handle's shared lock is the only lock on the file, by making it
    /// exclusive for an instant. After `false`, the shared lock may be gone.
    pub(crate) fn is_only_sharer(&self) -> Result<bool, Failure> {
        attempt(Operation::Lock, &self.path, || {
            let alone = platform::try_upgrade(&self.file)? && platform::try_downgrade(&self.file)?;
            Ok::<_, io::Error>(alone)
        })
    }

    /// Returns whether the file is locked exclusively. If not, this briefly takes a shared lock.
    pub(crate) fn is_locked(&self) -> Result<bool, Failure> {
        attempt(Operation::Lock, &self.path, || {
            let free = platform::try_lock_shared(&self.file)?;
            if free {
                platform::unlock(&self.file)?;
            }
            Ok::<_, io::Error>(!free)
        })
    }

    /// Returns whether the lock still excludes other clients. They lock whichever file is at the
    /// path, so that must still be this file. On a network file system that has lost the lock, the
    /// read fails.
    pub(crate) fn is_in_force(&self) -> Result<bool, Failure> {
        attempt(Operation::Read, &self.path, || platform::read_start(&self.file, &mut [0]))?;
        is_at_path(&self.path, &self.file)
    }

    pub(crate) fn id(&self) -> Result<FileId, Failure> {
        FileId::of(&self.path, &self.file)
    }

    pub(crate) fn last_grant(&self) -> Result<LastGrant, Failure> {
        let mut bytes = [0; Record::MAX_LEN];
        let len =
            attempt(Operation::Read, &self.path, || platform::read_start(&self.file, &mut bytes))?;
        Ok(match bytes.get(..len) {
            None | Some([]) => LastGrant::Never,
            Some(bytes) => Record::decode(bytes).map_or(LastGrant::Unreadable, LastGrant::Known),
        })
    }

    /// Like [`last_grant`](Self::last_grant), for a lock that another process may hold. On SMB,
    /// only the holder can read the file then.
    pub(crate) fn last_grant_of_another(&self) -> LastGrant {
        self.last_grant().unwrap_or(LastGrant::Unreadable)
    }

    /// Returns the name of the lock whose files are `name`, if this file records it.
    pub(crate) fn recorded_name(&self, name: &FileName) -> Option<LockName> {
        const LIMIT: u64 = 1 << 20;
        let mut bytes = Vec::new();
        (&self.file).take(LIMIT).read_to_end(&mut bytes).ok()?;
        Record::names(&bytes).find(|lock| FileName::of(lock) == *name)
    }

    pub(crate) fn write(&self, record: &Record, lock: &LockName) -> Result<(), Failure> {
        let text = record.encode(lock);
        attempt(Operation::Write, &self.path, || {
            platform::write_start(&self.file, text.as_bytes())?;
            self.file.set_len(text.len() as u64)
        })
    }

    /// Returns how long ago the record was written, by the wall clock. It is only for display.
    pub(crate) fn age(&self) -> Option<Duration> {
        self.file.metadata().ok()?.modified().ok()?.elapsed().ok()
    }

    /// Unlocks the file, also for processes that have inherited the descriptor.
    pub(crate) fn unlock(&self) -> Result<(), Failure> {
        attempt(Operation::Lock, &self.path, || platform::unlock(&self.file))
    }

    /// Duplicates the descriptor. The lock stays held while the duplicate is open.
    #[cfg(unix)]
    pub(crate) fn descriptor(&self) -> io::Result<OwnedFd> {
        self.file.as_fd().try_clone_to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probe_is_not_mistaken_for_a_holder() {
        let temp = crate::test_folder::new();
        let path = temp.path().canonicalize().unwrap();
        let folder = Folder::open(&path).unwrap();
        let name = FileName::of(&LockName::new("nightly").unwrap());
        let file = LockFile::open(&folder, &name).unwrap();

        let probe = File::open(folder.path_of(&name.lock())).unwrap();
        assert!(platform::try_lock_shared(&probe).unwrap());
        let end_probe = || {
            platform::unlock(&probe).unwrap();
            Ok(false)
        };
        assert!(file.retry_unless(LockFile::try_lock_once, end_probe).unwrap());

        let other = LockFile::open(&folder, &name).unwrap();
        assert!(other.is_locked().unwrap() && !other.try_lock().unwrap());
    }
}
