//! The store and the lock that the user named.

mod address;
pub(crate) mod warnings;

use std::{ffi::OsStr, os::unix::ffi::OsStrExt as _};

use nix::unistd::gethostname;
use tenure::{LockName, StoreError, Token};

pub(crate) use self::address::{Address, VARIABLE};
use crate::{exit::Failure, quoted::quoted, secrets};

pub(crate) fn lock_name(name: &OsStr) -> Result<LockName, Failure> {
    secrets::check_name(name)?;
    LockName::new(name.as_bytes()).map_err(Failure::usage)
}

/// Returns a warning if `name` is probably not the lock that the user means.
pub(crate) fn name_warning(name: &OsStr) -> Option<String> {
    let text = name.to_string_lossy();
    let is_path = ["/", "./", "../", "~/"].iter().any(|start| text.starts_with(start));
    let name = quoted(name);
    if text.contains(char::is_control) {
        Some(format!(
            "warning: {name} contains a control character, so it is a different lock from the same \
             name without it"
        ))
    } else if is_path || text.ends_with(".lock") {
        Some(format!(
            "warning: {name} is only a name, not a path: no such file is locked, so flock(1) and \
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
