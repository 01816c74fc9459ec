//! The system calls that running a server needs.
//!
//! Servers run only on Unix. Elsewhere this crate compiles, for the tests that start none, and
//! starting one is an error.

#[cfg(not(unix))]
pub(crate) use other::*;
#[cfg(unix)]
pub(crate) use unix::*;

pub(crate) fn is_root() -> bool {
    user_id() == Some(0)
}

#[cfg(unix)]
mod unix {
    use std::{
        fs, io,
        os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
        path::Path,
        process::Command,
    };

    pub(crate) use rustix::process::Signal;
    use rustix::process::{Pid, geteuid, kill_process};

    pub(crate) fn user_id() -> Option<u32> {
        Some(geteuid().as_raw())
    }

    pub(crate) fn signal(pid: u32, signal: Signal) -> io::Result<()> {
        let pid = i32::try_from(pid).ok().and_then(Pid::from_raw);
        Ok(kill_process(pid.ok_or(io::ErrorKind::InvalidInput)?, signal)?)
    }

    pub(crate) fn free_bytes(folder: &str) -> io::Result<u64> {
        Ok(rustix::fs::statvfs(folder).map(|disk| disk.f_bavail * disk.f_frsize)?)
    }

    pub(crate) fn make_private(file: &Path) -> io::Result<()> {
        fs::set_permissions(file, fs::Permissions::from_mode(0o600))
    }

    pub(crate) fn in_own_group(command: &mut Command) {
        command.process_group(0);
    }
}

#[cfg(not(unix))]
mod other {
    use std::{io, path::Path, process::Command};

    #[derive(Clone, Copy)]
    pub(crate) struct Signal(i32);

    impl Signal {
        pub(crate) const INT: Self = Self(2);
        pub(crate) const QUIT: Self = Self(3);
        pub(crate) const KILL: Self = Self(9);
        pub(crate) const TERM: Self = Self(15);
        pub(crate) const CONT: Self = Self(18);
        pub(crate) const STOP: Self = Self(19);

        pub(crate) const fn as_raw(self) -> i32 {
            self.0
        }
    }

    pub(crate) const fn user_id() -> Option<u32> {
        None
    }

    pub(crate) fn signal(_: u32, _: Signal) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(crate) fn free_bytes(_: &str) -> io::Result<u64> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(crate) fn make_private(_: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(crate) const fn in_own_group(_: &mut Command) {}
}
