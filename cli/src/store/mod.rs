//! The store and the lock that the user named.

mod address;

use std::{ffi::OsStr, os::unix::ffi::OsStrExt as _};

use nix::unistd::gethostname;
use tenure::{ConnectError, LockName, Store, StoreError, Token};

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

/// Returns a warning if `name` is probably not the lock that the user means.
pub(crate) fn name_warning(name: &OsStr) -> Option<String> {
    let text = name.to_string_lossy();
    let is_path = ["/", "./", "../", "~/"].iter().any(|start| text.starts_with(start));
    if text.contains(char::is_control) {
        Some(format!(
            "warning: {name:?} contains a control character, so it is a different lock from the same \
             name without it"
        ))
    } else if is_path || text.ends_with(".lock") {
        Some(format!(
            "warning: {name:?} is only a name, not a path: no such file is locked, so flock(1) and \
             other spellings of the path are not excluded"
        ))
    } else {
        None
    }
}

pub(crate) fn token(number: u64) -> Result<Token, Failure> {
    Token::new(number)
        .ok_or_else(|| Failure::usage("a token is a number from 1 to 9223372036854775807"))
}

/// Returns the name by which holders on this machine identify themselves.
pub(crate) fn host_name() -> String {
    gethostname().unwrap_or_default().to_string_lossy().into_owned()
}

/// Returns whether the store has refused a request in a way that a retry cannot change.
pub(crate) const fn is_permanent(error: &StoreError) -> bool {
    matches!(error.failure(), tenure::Failure::Refused { permanent: true, .. })
}

/// Returns whether a server that is still starting, or a failover, could cause `error`.
pub(crate) fn may_be_starting(error: &ConnectError) -> bool {
    error.is_temporary()
}
