//! Maps the error codes of Windows to the store's causes, and converts the results of its calls.

use std::io;

use windows_sys::{
    Win32::Foundation::{self as codes, WIN32_ERROR},
    core::BOOL,
};

use crate::cause::Cause;

/// The meaning of each error number that the store knows.
pub(crate) const CAUSES: &[(i32, Cause)] = &[
    (codes::ERROR_DISK_FULL.cast_signed(), Cause::NoSpace),
    (codes::ERROR_HANDLE_DISK_FULL.cast_signed(), Cause::NoSpace),
    (codes::ERROR_DISK_QUOTA_EXCEEDED.cast_signed(), Cause::Quota),
    (codes::ERROR_TOO_MANY_OPEN_FILES.cast_signed(), Cause::Transient),
    (codes::ERROR_NOT_ENOUGH_MEMORY.cast_signed(), Cause::Transient),
    (codes::ERROR_NO_SYSTEM_RESOURCES.cast_signed(), Cause::Transient),
    (codes::ERROR_SHARING_VIOLATION.cast_signed(), Cause::InUse),
    (codes::ERROR_LOCK_VIOLATION.cast_signed(), Cause::InUse),
    (codes::ERROR_DELETE_PENDING.cast_signed(), Cause::InUse),
    (codes::ERROR_USER_MAPPED_FILE.cast_signed(), Cause::InUse),
    (codes::ERROR_WRITE_PROTECT.cast_signed(), Cause::ReadOnly),
    (codes::ERROR_ACCESS_DENIED.cast_signed(), Cause::AccessDenied),
    (codes::ERROR_PRIVILEGE_NOT_HELD.cast_signed(), Cause::NotPermitted),
    (codes::ERROR_IO_DEVICE.cast_signed(), Cause::DiskFailure),
    (codes::ERROR_CRC.cast_signed(), Cause::DiskFailure),
    (codes::ERROR_DISK_CORRUPT.cast_signed(), Cause::DiskFailure),
    (codes::ERROR_FILE_CORRUPT.cast_signed(), Cause::DiskFailure),
    (codes::ERROR_STOPPED_ON_SYMLINK.cast_signed(), Cause::SymbolicLink),
    (codes::ERROR_DIRECTORY.cast_signed(), Cause::NotAFolder),
    (codes::ERROR_INVALID_NAME.cast_signed(), Cause::InvalidPath),
    (codes::ERROR_BAD_PATHNAME.cast_signed(), Cause::InvalidPath),
    (codes::ERROR_FILENAME_EXCED_RANGE.cast_signed(), Cause::InvalidPath),
    (codes::ERROR_FILE_NOT_FOUND.cast_signed(), Cause::Missing),
    (codes::ERROR_PATH_NOT_FOUND.cast_signed(), Cause::Missing),
    (codes::ERROR_NOT_READY.cast_signed(), Cause::Disconnected),
    (codes::ERROR_BAD_NETPATH.cast_signed(), Cause::Disconnected),
    (codes::ERROR_NETNAME_DELETED.cast_signed(), Cause::Disconnected),
];

/// Converts the result of a function that sets the thread's last error.
pub(super) fn check(succeeded: BOOL) -> io::Result<()> {
    if succeeded == 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// Converts the result of a function that returns its error number.
pub(super) fn check_code(code: WIN32_ERROR) -> io::Result<()> {
    if code == codes::ERROR_SUCCESS { Ok(()) } else { Err(error(code)) }
}

pub(super) fn error(code: WIN32_ERROR) -> io::Error {
    io::Error::from_raw_os_error(code.cast_signed())
}

pub(super) fn is_any(error: &io::Error, codes: &[WIN32_ERROR]) -> bool {
    error.raw_os_error().is_some_and(|code| codes.contains(&code.cast_unsigned()))
}
