use core::fmt::{self, Write as _};

/// The readers' note, with two tokens, is the longest that is made here.
const LONGEST: usize = 39;

/// A key or value: borrowed bytes followed by a short generated suffix.
#[derive(Clone, Copy)]
pub struct Bytes<'a> {
    given: &'a [u8],
    made: [u8; LONGEST],
    len: u8,
}

impl<'a> Bytes<'a> {
    /// Returns the two parts. Concatenate them to get the key or value.
    #[must_use]
    pub fn parts(&self) -> [&[u8]; 2] {
        [self.given, self.made.get(..usize::from(self.len)).unwrap_or_default()]
    }

    /// `given`, and then a text of at most 39 bytes; what is longer is cut off.
    pub(super) fn made(given: &'a [u8], text: fmt::Arguments<'_>) -> Self {
        let mut bytes = Self::from(given);
        let whole = bytes.write_fmt(text);
        debug_assert!(whole.is_ok(), "longer than {LONGEST} bytes: {text}");
        bytes
    }

    /// `given`, a slash, and the name of a place.
    pub(super) fn child(given: &'a [u8], place: &[u8]) -> Self {
        let mut bytes = Self::from(given);
        bytes.append(b"/");
        bytes.append(place);
        bytes
    }

    pub(super) fn is(&self, other: &[u8]) -> bool {
        let [given, made] = self.parts();
        other.strip_prefix(given) == Some(made)
    }

    fn append(&mut self, more: &[u8]) -> bool {
        more.iter().all(|&byte| {
            let Some(place) = self.made.get_mut(usize::from(self.len)) else { return false };
            *place = byte;
            self.len = self.len.saturating_add(1);
            true
        })
    }
}

impl<'a> From<&'a [u8]> for Bytes<'a> {
    fn from(given: &'a [u8]) -> Self {
        Self { given, made: [0; LONGEST], len: 0 }
    }
}

impl fmt::Write for Bytes<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if self.append(text.as_bytes()) { Ok(()) } else { Err(fmt::Error) }
    }
}

impl fmt::Debug for Bytes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [given, made] = self.parts();
        write!(f, "\"{}{}\"", given.escape_ascii(), made.escape_ascii())
    }
}
