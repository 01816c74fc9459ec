//! The store and the lock that the user named.

mod address;

use std::{ffi::OsStr, os::unix::ffi::OsStrExt as _};

use tenure::{LockName, Store};

pub(crate) use self::address::{Address, VARIABLE, WITHHELD};
use crate::{exit::Failure, secrets};

/// Returns a warning for each option of the address that has no effect.
pub(crate) fn ignored_options(store: &dyn Store) -> impl Iterator<Item = &str> {
    let findings = store.guarantees().findings.iter();
    findings.filter(|finding| finding.about_address).map(|finding| &*finding.text)
}

pub(crate) fn lock_name(name: &OsStr) -> Result<LockName, Failure> {
    secrets::check_name(name)?;
    LockName::new(name.as_bytes()).map_err(Failure::usage)
}
