//! Quotes a name from the command line in a message.

use std::{ffi::OsStr, os::unix::ffi::OsStrExt as _};

use tenure::Excerpt;

/// Returns `name` in quotes, or only its start if it is long.
pub(crate) fn quoted(name: &OsStr) -> String {
    if name.len() > Excerpt::MAX_LEN {
        format!("\"{}\"", Excerpt::of(name.as_bytes()))
    } else {
        format!("{name:?}")
    }
}
