//! The store and the lock that the user named.

mod address;

use std::{ffi::OsStr, os::unix::ffi::OsStrExt as _};

use tenure::LockName;

pub(crate) use self::address::{Address, VARIABLE, WITHHELD};
use crate::{exit::Failure, secrets};

pub(crate) fn lock_name(name: &OsStr) -> Result<LockName, Failure> {
    secrets::check_name(name)?;
    LockName::new(name.as_bytes()).map_err(Failure::usage)
}
