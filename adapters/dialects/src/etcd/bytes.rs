use core::fmt::{self, Write as _};

/// The longest generated suffix. It fits the readers' note, which holds two tokens.
const MAX_SUFFIX_LEN: usize = 39;

/// A key or value: borrowed bytes followed by a short generated suffix.
#[derive(Clone, Copy)]
pub struct Bytes<'a> {
    prefix: &'a [u8],
    suffix: [u8; MAX_SUFFIX_LEN],
    len: u8,
}

impl<'a> Bytes<'a> {
    /// Returns the two parts. Concatenate them to get the key or value.
    #[must_use]
    pub fn parts(&self) -> [&[u8]; 2] {
        [self.prefix, self.suffix.get(..usize::from(self.len)).unwrap_or_default()]
    }

    /// Returns `prefix` followed by `text`, which is truncated to 39 bytes.
    pub(super) fn formatted(prefix: &'a [u8], text: fmt::Arguments<'_>) -> Self {
        let mut bytes = Self::from(prefix);
        let written = bytes.write_fmt(text);
        debug_assert!(written.is_ok(), "longer than {MAX_SUFFIX_LEN} bytes: {text}");
        bytes
    }

    /// Returns `prefix/place`.
    pub(super) fn child(prefix: &'a [u8], place: &[u8]) -> Self {
        let mut bytes = Self::from(prefix);
        bytes.append(b"/");
        bytes.append(place);
        bytes
    }

    pub(super) fn is(&self, other: &[u8]) -> bool {
        let [prefix, suffix] = self.parts();
        other.strip_prefix(prefix) == Some(suffix)
    }

    /// Appends as much of `more` as fits, and returns whether all of it did.
    fn append(&mut self, more: &[u8]) -> bool {
        for &byte in more {
            let Some(slot) = self.suffix.get_mut(usize::from(self.len)) else { return false };
            *slot = byte;
            self.len = self.len.saturating_add(1);
        }
        true
    }
}

impl<'a> From<&'a [u8]> for Bytes<'a> {
    fn from(prefix: &'a [u8]) -> Self {
        Self { prefix, suffix: [0; MAX_SUFFIX_LEN], len: 0 }
    }
}

impl fmt::Write for Bytes<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if self.append(text.as_bytes()) { Ok(()) } else { Err(fmt::Error) }
    }
}

impl fmt::Debug for Bytes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [prefix, suffix] = self.parts();
        write!(f, "\"{}{}\"", prefix.escape_ascii(), suffix.escape_ascii())
    }
}
