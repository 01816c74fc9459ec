use std::{error::Error, fmt, sync::Arc};

use crate::Excerpt;

/// The name of a lock: any non-empty sequence of bytes.
///
/// Each store decides how to map a name to a key, a row or a file.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LockName(Arc<[u8]>);

impl LockName {
    /// Creates a lock name.
    ///
    /// # Errors
    ///
    /// [`EmptyName`] if `name` is empty.
    pub fn new(name: impl AsRef<[u8]>) -> Result<Self, EmptyName> {
        let name = name.as_ref();
        if name.is_empty() { Err(EmptyName) } else { Ok(Self(name.into())) }
    }

    /// Returns the name's bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns the name as messages quote it.
    #[doc(hidden)]
    #[must_use]
    pub fn excerpt(&self) -> Excerpt<'_> {
        Excerpt::of(&self.0)
    }
}

impl fmt::Display for LockName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.escape_ascii().fmt(f)
    }
}

impl fmt::Debug for LockName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LockName(\"{self}\")")
    }
}

/// The error returned for an empty lock name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct EmptyName;

impl fmt::Display for EmptyName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a lock needs a name of at least one byte")
    }
}

impl Error for EmptyName {}
