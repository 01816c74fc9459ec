//! Classifies the operating system's errors, and gives a remedy for each class.

use tenure_store::ErrorKind;

/// What an error number of the system means to the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    NoSpace,
    Quota,
    #[cfg_attr(windows, expect(dead_code, reason = "Windows has no such limit"))]
    FileSizeLimit,
    #[cfg_attr(windows, expect(dead_code, reason = "Windows has no such limit"))]
    OpenFileLimit,
    /// The system is short of memory or locks, or the call was interrupted.
    Transient,
    /// Another program has the file open, and does not share it.
    #[cfg(windows)]
    InUse,
    ReadOnly,
    AccessDenied,
    NotPermitted,
    DiskFailure,
    SymbolicLink,
    NotAFolder,
    InvalidPath,
    Missing,
    /// A network file system has lost the file or its server.
    Disconnected,
    Other,
}

impl Cause {
    /// Returns whether the cause may go away by itself, so that a waiter can keep waiting.
    pub(crate) fn is_temporary(self) -> bool {
        self.kind() == ErrorKind::Overloaded
    }

    pub(crate) const fn kind(self) -> ErrorKind {
        match self {
            Self::AccessDenied | Self::NotPermitted | Self::ReadOnly => ErrorKind::Permission,
            Self::SymbolicLink | Self::NotAFolder | Self::InvalidPath => ErrorKind::InvalidAddress,
            Self::DiskFailure | Self::Missing | Self::Disconnected => ErrorKind::Unreachable,
            Self::NoSpace | Self::Quota | Self::OpenFileLimit | Self::Transient => {
                ErrorKind::Overloaded
            }
            #[cfg(windows)]
            Self::InUse => ErrorKind::Overloaded,
            Self::FileSizeLimit | Self::Other => ErrorKind::Other,
        }
    }

    pub(crate) const fn remedy(self) -> &'static str {
        match self {
            Self::NoSpace => "free some space there",
            Self::Quota => "free some space there, or raise the quota",
            Self::FileSizeLimit => "raise the limit of a file's size (ulimit -f)",
            Self::OpenFileLimit => "raise the limit of open files (ulimit -n)",
            #[cfg(windows)]
            Self::InUse => {
                "close the program that has it open, or exclude the folder from its scans"
            }
            Self::ReadOnly => "the file system is read-only: use another folder",
            Self::AccessDenied | Self::NotPermitted => {
                "give this user access, or use another folder"
            }
            Self::DiskFailure => "the disk has failed: check it, or use another folder",
            Self::SymbolicLink => "symbolic links are not followed: use the real path",
            Self::NotAFolder => {
                "it is not a folder, or a symbolic link to one: use the real path of a folder"
            }
            Self::Missing => "it was removed while in use: open the store again",
            Self::Transient | Self::InvalidPath | Self::Disconnected | Self::Other => {
                "use another folder"
            }
        }
    }
}
