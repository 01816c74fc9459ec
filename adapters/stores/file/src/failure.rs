//! File system errors, with a remedy for each.

use std::{error::Error, fmt, io, path::Path};

use tenure_store::{ConnectError, ErrorKind, FenceError, StoreError};

use crate::{
    cause::Cause,
    platform::{CAUSES, SEVERAL_USERS},
};

/// A file system error that prevented a grant. No lock is held when it is returned.
#[derive(Debug)]
pub(crate) struct Failure {
    text: String,
    permanent: bool,
    kind: ErrorKind,
    errno: Option<i32>,
}

impl Failure {
    /// Creates a permanent failure that an operator must repair, as `text` describes.
    pub(crate) const fn needs_repair(text: String) -> Self {
        Self { text, permanent: true, kind: ErrorKind::Other, errno: None }
    }

    /// Creates the failure for a folder whose locks another user could take away.
    pub(crate) const fn unsafe_folder(text: String) -> Self {
        Self { text, permanent: true, kind: ErrorKind::UnsafeSettings, errno: None }
    }

    pub(crate) const fn is_permanent(&self) -> bool {
        self.permanent
    }

    /// Creates a failure that may go away on a retry.
    pub(crate) const fn temporary(text: String) -> Self {
        Self { text, permanent: false, kind: ErrorKind::Other, errno: None }
    }

    fn io(operation: Operation, path: &Path, error: &io::Error) -> Self {
        let errno = error.raw_os_error();
        let cause = cause(errno);
        let text = format!("cannot {operation} {}: {error}; {}", path.display(), cause.remedy());
        Self { text, permanent: !cause.is_temporary(), kind: cause.kind(), errno }
    }
}

/// Runs a file system call, and describes its error by the operation and the path.
pub(crate) fn attempt<T, E: Into<io::Error>>(
    operation: Operation,
    path: &Path,
    call: impl FnOnce() -> Result<T, E>,
) -> Result<T, Failure> {
    #[cfg(test)]
    if let Some(error) = fault::take(operation) {
        return Err(Failure::io(operation, path, &error));
    }
    call().map_err(|error| Failure::io(operation, path, &error.into()))
}

/// A file system operation, for error messages and fault injection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Create,
    Open,
    Stat,
    Lock,
    Read,
    Write,
    Sync,
    Replace,
    Remove,
    SyncFolder,
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Create => "create",
            Self::Open => "open",
            Self::Stat => "inspect",
            Self::Lock => "lock",
            Self::Read => "read",
            Self::Write => "write",
            Self::Sync | Self::SyncFolder => "sync",
            Self::Replace => "replace",
            Self::Remove => "remove",
        })
    }
}

fn cause(errno: Option<i32>) -> Cause {
    let known = CAUSES.iter().find(|(number, _)| Some(*number) == errno);
    known.map_or(Cause::Other, |(_, cause)| *cause)
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Error for Failure {}

impl From<Failure> for StoreError {
    fn from(failure: Failure) -> Self {
        let Failure { kind, errno, .. } = failure;
        let error =
            if failure.permanent { Self::refused(failure) } else { Self::refused_for_now(failure) };
        match errno {
            Some(errno) => error.with_kind(kind).with_code(errno),
            None => error.with_kind(kind),
        }
    }
}

/// Converts a failure to open the store's folder.
impl From<Failure> for ConnectError {
    fn from(mut failure: Failure) -> Self {
        if failure.kind == ErrorKind::UnsafeSettings {
            return Self::Unsafe(failure.text);
        }
        if cause(failure.errno) == Cause::AccessDenied {
            failure.text = format!("{}; {SEVERAL_USERS}", failure.text);
        }
        Self::Unreachable(failure.into())
    }
}

impl From<Failure> for FenceError {
    fn from(failure: Failure) -> Self {
        Self::Store(failure.into())
    }
}

/// Injects file system errors into the current test's thread.
#[cfg(test)]
pub(crate) mod fault {
    use std::{cell::Cell, io};

    use super::{CAUSES, Cause, Operation};

    thread_local! {
        static NEXT: Cell<Option<(Operation, i32)>> = const { Cell::new(None) };
    }

    /// Makes the next `operation` on this thread fail with `cause`.
    pub(crate) fn inject(operation: Operation, cause: Cause) {
        let (errno, _) = CAUSES.iter().find(|(_, known)| *known == cause).unwrap();
        NEXT.set(Some((operation, *errno)));
    }

    /// Returns whether an injected fault has not occurred yet.
    pub(crate) fn is_pending() -> bool {
        NEXT.get().is_some()
    }

    /// Consumes and returns the injected error, if it is for this operation.
    pub(super) fn take(operation: Operation) -> Option<io::Error> {
        let (target, errno) = NEXT.get()?;
        if target != operation {
            return None;
        }
        NEXT.set(None);
        Some(io::Error::from_raw_os_error(errno))
    }
}

#[cfg(all(test, unix))]
mod tests {
    use rustix::io::Errno;
    use tenure_core::Failure as Class;

    use super::*;

    #[test]
    fn error_has_a_kind_and_the_errno() {
        for (errno, kind) in [
            (Errno::ACCESS, ErrorKind::Permission),
            (Errno::NOSPC, ErrorKind::Overloaded),
            (Errno::NOTDIR, ErrorKind::InvalidAddress),
            (Errno::IO, ErrorKind::Unreachable),
        ] {
            let failure =
                attempt(Operation::Open, Path::new("x"), || Err::<(), _>(errno)).unwrap_err();
            let error = StoreError::from(failure);
            assert_eq!(
                (error.kind(), error.code()),
                (kind, Some(&*errno.raw_os_error().to_string()))
            );
        }
    }

    #[test]
    fn errors_have_a_remedy_and_a_retry_class() {
        for (errno, permanent, remedy) in [
            (Errno::NOSPC, false, "free some space there"),
            (Errno::DQUOT, false, "raise the quota"),
            (Errno::MFILE, false, "ulimit -n"),
            (Errno::FBIG, true, "ulimit -f"),
            (Errno::IO, true, "the disk has failed"),
            (Errno::ROFS, true, "read-only"),
            (Errno::ACCESS, true, "give this user access"),
            (Errno::LOOP, true, "symbolic links are not followed"),
            (Errno::NXIO, true, "use another folder"),
        ] {
            let failed = || Err::<(), _>(errno);
            let failure = attempt(Operation::Write, Path::new("/srv/x.token"), failed).unwrap_err();
            let text = failure.to_string();
            assert!(text.starts_with("cannot write /srv/x.token: "), "{text}");
            assert!(text.contains(remedy), "{text}");
            let class = StoreError::from(failure).failure();
            assert_eq!(class, Class::Refused { permanent, retry_after: None }, "{text}");
        }
    }
}
