use super::Key;

/// An inline ASCII string of at most 64 bytes. Any excess is dropped.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct ShortText {
    bytes: [u8; Self::MAX],
    len: usize,
}

impl ShortText {
    pub(crate) const MAX: usize = 64;

    /// The prefix of a hashed lock name.
    pub(crate) const HASHED: &str = "tenure:";

    pub(crate) const fn new() -> Self {
        Self { bytes: [0; Self::MAX], len: 0 }
    }

    /// Returns the substitute for a name that the server would reject or confuse with another:
    /// [`HASHED`](Self::HASHED) and the first 56 hexadecimal digits of the name's SHA-256.
    pub(crate) fn hashed(name: &[u8]) -> Self {
        let mut text = Self::new();
        text.push(Self::HASHED.as_bytes());
        for byte in Key::of(name).as_bytes().iter().take(28) {
            text.push(&[hex(byte >> 4), hex(byte & 15)]);
        }
        text
    }

    pub(crate) fn push(&mut self, ascii: &[u8]) {
        for (slot, byte) in self.bytes.iter_mut().skip(self.len).zip(ascii) {
            *slot = *byte;
            self.len = self.len.saturating_add(1);
        }
    }

    pub(crate) fn as_str(&self) -> &str {
        let bytes = self.bytes.get(..self.len);
        bytes.and_then(|bytes| core::str::from_utf8(bytes).ok()).unwrap_or_default()
    }
}

const fn hex(digit: u8) -> u8 {
    match digit {
        0..=9 => b'0'.wrapping_add(digit),
        _ => b'a'.wrapping_sub(10).wrapping_add(digit),
    }
}
