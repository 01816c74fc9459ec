//! Maps the error numbers of Unix to the store's causes.

use rustix::io::Errno;

use crate::cause::Cause;

/// The meaning of each error number that the store knows.
pub(crate) const CAUSES: &[(i32, Cause)] = &[
    (Errno::NOSPC.raw_os_error(), Cause::NoSpace),
    (Errno::DQUOT.raw_os_error(), Cause::Quota),
    (Errno::FBIG.raw_os_error(), Cause::FileSizeLimit),
    (Errno::MFILE.raw_os_error(), Cause::OpenFileLimit),
    (Errno::NFILE.raw_os_error(), Cause::OpenFileLimit),
    (Errno::NOMEM.raw_os_error(), Cause::Transient),
    (Errno::NOLCK.raw_os_error(), Cause::Transient),
    (Errno::INTR.raw_os_error(), Cause::Transient),
    (Errno::AGAIN.raw_os_error(), Cause::Transient),
    (Errno::ROFS.raw_os_error(), Cause::ReadOnly),
    (Errno::ACCESS.raw_os_error(), Cause::AccessDenied),
    (Errno::PERM.raw_os_error(), Cause::NotPermitted),
    (Errno::IO.raw_os_error(), Cause::DiskFailure),
    (Errno::LOOP.raw_os_error(), Cause::SymbolicLink),
    (Errno::NOTDIR.raw_os_error(), Cause::NotAFolder),
    (Errno::NAMETOOLONG.raw_os_error(), Cause::InvalidPath),
    (Errno::NOENT.raw_os_error(), Cause::Missing),
    (Errno::STALE.raw_os_error(), Cause::Disconnected),
];
