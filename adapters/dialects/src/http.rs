//! What stores have in common that are spoken to over HTTP.

/// The value of a header, of a head that has one a line: `name: value`.
pub(crate) fn header<'v>(headers: &'v str, name: &str) -> Option<&'v str> {
    fields(headers).find(|(one, _)| one.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

/// Returns the name and the untrimmed value of each header.
pub(crate) fn fields(headers: &str) -> impl Iterator<Item = (&str, &str)> {
    // The compiler cannot prove that a search for a single `char` never panics.
    headers.split(['\r', '\n']).filter_map(|line| line.split_once([':']))
}

/// An `ETag`. It identifies a version, but does not tell which of two is newer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Version {
    bytes: [u8; 80],
    length: usize,
}

impl Version {
    /// Creates a version from a service's text. Returns `None` if that is longer than 80 bytes.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let mut bytes = [0; 80];
        bytes.get_mut(..text.len())?.copy_from_slice(text.as_bytes());
        Some(Self { bytes, length: text.len() })
    }

    /// Returns the text that the service sent.
    #[must_use]
    pub fn as_str(&self) -> &str {
        str::from_utf8(self.bytes.get(..self.length).unwrap_or_default()).unwrap_or_default()
    }
}
