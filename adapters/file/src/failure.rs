use std::{error::Error, fmt, io, path::Path};

use tenure_store::{ConnectError, ErrorKind, FenceError, StoreError};

use crate::{
    cause::Cause,
    platform::{CAUSES, SEVERAL_USERS},
};

/// Why the file system kept a lock from being given. Nothing is held when it is told.
#[derive(Debug)]
pub(crate) struct Failure {
    text: String,
    permanent: bool,
    kind: ErrorKind,
    errno: Option<i32>,
}

impl Failure {
    /// A person must act before the lock can be given; `text` says how.
    pub(crate) const fn needs_repair(text: String) -> Self {
        Self { text, permanent: true, kind: ErrorKind::Other, errno: None }
    }

    /// Another user could take the folder's locks away; `text` says how to prevent that.
    pub(crate) const fn unsafe_folder(text: String) -> Self {
        Self { text, permanent: true, kind: ErrorKind::UnsafeSettings, errno: None }
    }

    pub(crate) const fn is_permanent(&self) -> bool {
        self.permanent
    }

    /// It may go better the next time.
    pub(crate) const fn for_now(text: String) -> Self {
        Self { text, permanent: false, kind: ErrorKind::Other, errno: None }
    }

    fn io(doing: Doing, path: &Path, error: &io::Error) -> Self {
        let errno = error.raw_os_error();
        let cause = cause(errno);
        let text = format!("cannot {doing} {}: {error}; {}", path.display(), cause.remedy());
        Self { text, permanent: !cause.may_pass(), kind: cause.kind(), errno }
    }
}

/// Does what may fail for the file system's sake.
pub(crate) fn attempt<T, E: Into<io::Error>>(
    doing: Doing,
    path: &Path,
    call: impl FnOnce() -> Result<T, E>,
) -> Result<T, Failure> {
    #[cfg(test)]
    if let Some(error) = fault::due(doing) {
        return Err(Failure::io(doing, path, &error));
    }
    call().map_err(|error| Failure::io(doing, path, &error.into()))
}

/// What was attempted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Doing {
    Create,
    Open,
    Look,
    Lock,
    Read,
    Write,
    Sync,
    Replace,
    Remove,
    SyncFolder,
}

impl fmt::Display for Doing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Create => "create",
            Self::Open => "open",
            Self::Look => "look at",
            Self::Lock => "lock",
            Self::Read => "read",
            Self::Write => "write",
            Self::Sync | Self::SyncFolder => "make durable",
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
        let (kind, errno) = (failure.kind, failure.errno);
        let error =
            if failure.permanent { Self::refused(failure) } else { Self::refused_for_now(failure) };
        match errno {
            Some(errno) => error.with_kind(kind).with_code(errno),
            None => error.with_kind(kind),
        }
    }
}

/// For a failure to open the store's folder.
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

/// Makes the file system fail, for the thread of one test.
#[cfg(test)]
pub(crate) mod fault {
    use std::{cell::Cell, io};

    use super::{CAUSES, Cause, Doing};

    thread_local! {
        static NEXT: Cell<Option<(Doing, i32)>> = const { Cell::new(None) };
    }

    /// The next time that this is done, it fails.
    pub(crate) fn inject(doing: Doing, cause: Cause) {
        let (errno, _) = CAUSES.iter().find(|(_, known)| *known == cause).unwrap();
        NEXT.set(Some((doing, *errno)));
    }

    /// Whether an injected fault has not happened yet.
    pub(crate) fn is_pending() -> bool {
        NEXT.get().is_some()
    }

    pub(super) fn due(doing: Doing) -> Option<io::Error> {
        let (at, errno) = NEXT.get()?;
        (at == doing).then(|| {
            NEXT.set(None);
            io::Error::from_raw_os_error(errno)
        })
    }
}

#[cfg(all(test, unix))]
mod tests {
    use rustix::io::Errno;
    use tenure_core::Failure as Class;

    use super::*;

    #[test]
    fn error_has_a_kind_and_the_number_of_the_system() {
        for (errno, kind) in [
            (Errno::ACCESS, ErrorKind::Permission),
            (Errno::NOSPC, ErrorKind::Overloaded),
            (Errno::NOTDIR, ErrorKind::InvalidAddress),
            (Errno::IO, ErrorKind::Unreachable),
        ] {
            let failure = attempt(Doing::Open, Path::new("x"), || Err::<(), _>(errno)).unwrap_err();
            let error = StoreError::from(failure);
            assert_eq!(
                (error.kind(), error.code()),
                (kind, Some(&*errno.raw_os_error().to_string()))
            );
        }
    }

    #[test]
    fn each_error_says_what_to_do_and_whether_waiting_helps() {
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
            let failure = attempt(Doing::Write, Path::new("/srv/x.token"), failed).unwrap_err();
            let text = failure.to_string();
            assert!(text.starts_with("cannot write /srv/x.token: "), "{text}");
            assert!(text.contains(remedy), "{text}");
            let class = StoreError::from(failure).failure();
            assert_eq!(class, Class::Refused { permanent, retry_after: None }, "{text}");
        }
    }
}
