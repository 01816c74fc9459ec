//! Locks, reads, writes and identifies an open file. A lock is an `flock`.

use std::{
    fs::{self, File, TryLockError},
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::Path,
};

/// The device and the inode.
pub(crate) type Identity = (u64, u64);

pub(crate) fn identity(file: &File) -> io::Result<Identity> {
    file.metadata().map(|metadata| (metadata.dev(), metadata.ino()))
}

/// Returns the identity of the file at `path`, without following a symbolic link.
pub(crate) fn identity_at(path: &Path) -> io::Result<Identity> {
    fs::symlink_metadata(path).map(|metadata| (metadata.dev(), metadata.ino()))
}

/// Waits for an exclusive lock.
pub(crate) fn lock(file: &File) -> io::Result<()> {
    file.lock()
}

pub(crate) fn try_lock(file: &File) -> io::Result<bool> {
    granted(file.try_lock())
}

pub(crate) fn try_lock_shared(file: &File) -> io::Result<bool> {
    granted(file.try_lock_shared())
}

/// Turns a shared lock into an exclusive one. If that fails, the shared lock may be gone.
pub(crate) fn try_upgrade(file: &File) -> io::Result<bool> {
    try_lock(file)
}

/// Turns an exclusive lock into a shared one.
pub(crate) fn try_downgrade(file: &File) -> io::Result<bool> {
    try_lock_shared(file)
}

/// Unlocks the file. This also succeeds if it is not locked.
pub(crate) fn unlock(file: &File) -> io::Result<()> {
    file.unlock()
}

pub(crate) fn read_start(file: &File, bytes: &mut [u8]) -> io::Result<usize> {
    file.read_at(bytes, 0)
}

pub(crate) fn write_start(file: &File, bytes: &[u8]) -> io::Result<()> {
    file.write_all_at(bytes, 0)
}

fn granted(outcome: Result<(), TryLockError>) -> io::Result<bool> {
    match outcome {
        Ok(()) => Ok(true),
        Err(TryLockError::WouldBlock) => Ok(false),
        Err(TryLockError::Error(error)) => Err(error),
    }
}
