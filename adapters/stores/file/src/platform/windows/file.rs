//! Locks, reads, writes and identifies an open file.
//!
//! A lock on Windows is mandatory: no other handle can read the bytes that it covers. So the lock
//! covers one byte far beyond the end of the file, and waiters can still read the record.

use std::{
    fs::{File, OpenOptions},
    io,
    os::windows::{
        fs::{FileExt as _, OpenOptionsExt as _},
        io::AsRawHandle as _,
    },
    path::Path,
};

use windows_sys::Win32::{
    Foundation::{ERROR_LOCK_VIOLATION, ERROR_NOT_LOCKED},
    Storage::FileSystem::{
        FILE_FLAG_BACKUP_SEMANTICS, FILE_FLAG_OPEN_REPARSE_POINT, FILE_ID_INFO, FileIdInfo,
        GetFileInformationByHandleEx, LOCK_FILE_FLAGS, LOCKFILE_EXCLUSIVE_LOCK,
        LOCKFILE_FAIL_IMMEDIATELY, LockFileEx, UnlockFile,
    },
    System::IO::OVERLAPPED,
};

use super::errors::{check, is_any};

/// The upper half of the locked byte's offset, 2^62. Every client must lock the same byte.
const OFFSET_HIGH: u32 = 1 << 30;

/// The volume's serial number and the file's id, which has 128 bits on ReFS.
pub(crate) type Identity = (u64, [u8; 16]);

pub(crate) fn identity(file: &File) -> io::Result<Identity> {
    let mut info = FILE_ID_INFO::default();
    let (buffer, size) = ((&raw mut info).cast(), size_of::<FILE_ID_INFO>() as u32);
    // SAFETY: the handle is open, and the buffer has the type and size of this information class.
    check(unsafe { GetFileInformationByHandleEx(file.as_raw_handle(), FileIdInfo, buffer, size) })?;
    Ok((info.VolumeSerialNumber, info.FileId.Identifier))
}

/// Returns the identity of the file at `path`, without following a symbolic link.
pub(crate) fn identity_at(path: &Path) -> io::Result<Identity> {
    // A handle without access rights conflicts with no other program's sharing mode.
    identity(&options().access_mode(0).open(path)?)
}

/// Returns options that open a folder too, and a link instead of its target. As always in `std`,
/// others may read, write and delete the file meanwhile, and no child inherits the handle.
pub(super) fn options() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.custom_flags(FILE_FLAG_BACKUP_SEMANTICS | FILE_FLAG_OPEN_REPARSE_POINT);
    options
}

/// Waits for an exclusive lock.
pub(crate) fn lock(file: &File) -> io::Result<()> {
    lock_byte(file, LOCKFILE_EXCLUSIVE_LOCK)
}

pub(crate) fn try_lock(file: &File) -> io::Result<bool> {
    granted(lock_byte(file, LOCKFILE_EXCLUSIVE_LOCK | LOCKFILE_FAIL_IMMEDIATELY))
}

pub(crate) fn try_lock_shared(file: &File) -> io::Result<bool> {
    granted(lock_byte(file, LOCKFILE_FAIL_IMMEDIATELY))
}

/// Turns a shared lock into an exclusive one. If that fails, the shared lock is gone.
pub(crate) fn try_upgrade(file: &File) -> io::Result<bool> {
    // Even this handle's own shared lock would be in the way.
    unlock(file)?;
    try_lock(file)
}

/// Turns an exclusive lock into a shared one, without a gap.
pub(crate) fn try_downgrade(file: &File) -> io::Result<bool> {
    // A handle can have both kinds at once, and an unlock then removes the exclusive one.
    let shared = try_lock_shared(file);
    unlock(file).and(shared)
}

/// Unlocks the file. This also succeeds if it is not locked.
pub(crate) fn unlock(file: &File) -> io::Result<()> {
    // SAFETY: the handle is open.
    match check(unsafe { UnlockFile(file.as_raw_handle(), 0, OFFSET_HIGH, 1, 0) }) {
        Err(error) if is_any(&error, &[ERROR_NOT_LOCKED, ERROR_LOCK_VIOLATION]) => Ok(()),
        unlocked => unlocked,
    }
}

pub(crate) fn read_start(file: &File, bytes: &mut [u8]) -> io::Result<usize> {
    file.seek_read(bytes, 0)
}

pub(crate) fn write_start(file: &File, bytes: &[u8]) -> io::Result<()> {
    let mut written = 0;
    while written < bytes.len() {
        match file.seek_write(&bytes[written..], written as u64)? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            count => written += count,
        }
    }
    Ok(())
}

fn lock_byte(file: &File, flags: LOCK_FILE_FLAGS) -> io::Result<()> {
    let mut position = OVERLAPPED::default();
    position.Anonymous.Anonymous.OffsetHigh = OFFSET_HIGH;
    // SAFETY: the handle is open and synchronous, so `position` is not used after the call.
    check(unsafe { LockFileEx(file.as_raw_handle(), flags, 0, 1, 0, &raw mut position) })
}

fn granted(outcome: io::Result<()>) -> io::Result<bool> {
    match outcome {
        Err(error) if is_any(&error, &[ERROR_LOCK_VIOLATION]) => Ok(false),
        outcome => outcome.map(|()| true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Wine lets a handle read locked bytes, so this asks whether they can be locked.
    #[test]
    fn a_lock_covers_one_byte_beyond_the_record() {
        let temp = tempfile::NamedTempFile::new().unwrap();
        assert!(try_lock(temp.as_file()).unwrap());
        let other = File::open(temp.path()).unwrap();
        let is_free = |offset_high, length_low, length_high| {
            let handle = other.as_raw_handle();
            let lock = windows_sys::Win32::Storage::FileSystem::LockFile;
            // SAFETY: the handle is open.
            unsafe { lock(handle, 0, offset_high, length_low, length_high) != 0 }
        };
        assert!(is_free(0, 0, 0x4000_0000), "every byte before it");
        assert!(!is_free(0x4000_0000, 1, 0));
    }

    #[test]
    fn a_lock_changes_its_kind_and_one_unlock_ends_it() {
        let temp = tempfile::NamedTempFile::new().unwrap();
        let (file, other) = (temp.as_file(), &File::open(temp.path()).unwrap());
        assert!(try_lock_shared(file).unwrap() && try_upgrade(file).unwrap());
        assert!(!try_lock_shared(other).unwrap());
        assert!(try_downgrade(file).unwrap());
        assert!(!try_lock(other).unwrap());
        assert!(try_lock_shared(other).unwrap());
        unlock(file).unwrap();
        assert!(try_upgrade(other).unwrap());
        unlock(file).unwrap();
    }
}
