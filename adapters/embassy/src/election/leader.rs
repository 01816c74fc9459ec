use core::fmt;

use tenure_core::Token;

use crate::{Error, error::Cause};

/// The leader of an election at the time of a read. It may have resigned since, so send its token
/// with every message to it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Leader<const V: usize> {
    pub(super) token: Token,
    pub(super) value: Value<V>,
}

impl<const V: usize> Leader<V> {
    /// Returns the fencing token of this period of leadership.
    #[must_use]
    pub const fn token(&self) -> Token {
        self.token
    }

    /// Returns the value that the leader published.
    #[must_use]
    pub fn value(&self) -> &[u8] {
        self.value.as_bytes()
    }
}

impl<const V: usize> fmt::Debug for Leader<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Leader({}, \"{}\")", self.token, self.value().escape_ascii())
    }
}

#[cfg(feature = "defmt")]
impl<const V: usize> defmt::Format for Leader<V> {
    fn format(&self, f: defmt::Formatter<'_>) {
        defmt::write!(f, "Leader({}, {=[u8]:a})", self.token, self.value());
    }
}

/// A leader's value: the first `length` bytes of a fixed buffer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Value<const V: usize> {
    bytes: [u8; V],
    length: usize,
}

impl<const V: usize> Value<V> {
    pub(super) fn new(value: &[u8]) -> Result<Self, Error> {
        let mut bytes = [0; V];
        let used = bytes.get_mut(..value.len()).ok_or(Error(Cause::ValueTooLong))?;
        used.copy_from_slice(value);
        Ok(Self { bytes, length: value.len() })
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.length]
    }
}
