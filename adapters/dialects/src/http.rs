//! Header parsing and `ETag`s for the stores that use HTTP.

/// Returns the value of the header `name`. `headers` has one `name: value` on each line.
pub(crate) fn header<'v>(headers: &'v str, name: &str) -> Option<&'v str> {
    fields(headers)
        .find(|(field, _)| field.eq_ignore_ascii_case(name))
        .map(|(_, value)| value.trim())
}

/// Returns the name and the untrimmed value of each header.
pub(crate) fn fields(headers: &str) -> impl Iterator<Item = (&str, &str)> {
    // The separators are arrays because a search for a single `char` would link panic code: the
    // compiler cannot prove that it never panics.
    headers.split(['\r', '\n']).filter_map(|line| line.split_once([':']))
}

/// The longest `ETag`, in bytes.
const MAX_VERSION_LEN: usize = 80;

/// An `ETag`. It identifies a version, but does not tell which of two is newer.
///
/// For a record it also carries the write counter of that version, which takes no part in
/// comparisons.
#[derive(Clone, Copy, Debug)]
pub struct Version {
    bytes: [u8; MAX_VERSION_LEN],
    length: usize,
    writes: u64,
}

impl PartialEq for Version {
    fn eq(&self, other: &Self) -> bool {
        self.length == other.length && self.bytes == other.bytes
    }
}

impl Eq for Version {}

impl Version {
    /// Creates a version from a service's text. Returns `None` if that is longer than 80 bytes.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let mut bytes = [0; MAX_VERSION_LEN];
        bytes.get_mut(..text.len())?.copy_from_slice(text.as_bytes());
        Some(Self { bytes, length: text.len(), writes: 0 })
    }

    /// Sets the write counter that is stored in this version of a record.
    #[must_use]
    pub const fn with_writes(self, writes: u64) -> Self {
        Self { writes, ..self }
    }

    /// Returns the record's write counter, or 0 if it has none.
    #[must_use]
    pub const fn writes(&self) -> u64 {
        self.writes
    }

    /// Returns the text that the service sent.
    #[must_use]
    pub fn as_str(&self) -> &str {
        str::from_utf8(self.bytes.get(..self.length).unwrap_or_default()).unwrap_or_default()
    }
}
