use core::fmt;

use sha2::{Digest as _, Sha256};

use super::{DialectError, NAME_MAX};

/// The SHA-256 of a lock name. It is used instead of the name because 4 KB do not fit in an index,
/// and a collation may treat different names as equal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key([u8; 32]);

impl Key {
    /// The key of a table's floor. That row holds the first token of any name that has no row, so
    /// that tokens keep rising after pruning.
    pub const FLOOR: Self = Self([0; 32]);

    /// The highest key.
    pub const LAST: Self = Self([0xff; 32]);

    /// Returns the key with these bytes, if there are 32 of them.
    #[must_use]
    pub fn from_slice(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    /// Returns the key of the lock `name`.
    #[must_use]
    pub fn of(name: &[u8]) -> Self {
        Self(Sha256::digest(name).into())
    }

    /// Returns the 32 bytes of the hash.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns the first 8 bytes as a big-endian integer, for locks that are identified by a
    /// number.
    #[must_use]
    pub const fn number(&self) -> i64 {
        let [a, b, c, d, e, f, g, h, ..] = self.0;
        i64::from_be_bytes([a, b, c, d, e, f, g, h])
    }

    /// Parses the 64 hexadecimal digits that [`Display`](fmt::Display) writes.
    #[must_use]
    pub fn from_hex(hex: &[u8]) -> Option<Self> {
        let (pairs, []) = hex.as_chunks::<2>() else { return None };
        let pairs: &[[u8; 2]; 32] = pairs.try_into().ok()?;
        let mut bytes = [0; 32];
        for (byte, &[high, low]) in bytes.iter_mut().zip(pairs) {
            let high = char::from(high).to_digit(16)?;
            let low = char::from(low).to_digit(16)?;
            *byte = u8::try_from(high << 4 | low).ok()?;
        }
        Some(Self(bytes))
    }

    /// Returns the key of `name`, or an error if the name is too long.
    pub(crate) fn checked(name: &[u8]) -> Result<Self, DialectError> {
        if name.len() > NAME_MAX { Err(DialectError::NameTooLong) } else { Ok(Self::of(name)) }
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({self})")
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    #[test]
    fn keys_follow_the_published_rule() {
        let vectors: [(&[u8], &str, i64); 4] = [
            (
                b"nightly",
                "2a3b62b53ddb9f167b63d22202a360811ba78df015021f704d01ee9abad4169c",
                3_043_134_503_785_307_926,
            ),
            (
                b"a",
                "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb",
                -3_848_465_438_864_589_366,
            ),
            (
                "größe".as_bytes(),
                "d353a2671b67afff0941ae456e5c76e9394bd6579774ae7542a6185fb9843384",
                -3_219_050_744_914_661_377,
            ),
            (
                b"\0\xff",
                "06eb7d6a69ee19e5fbdf749018d3d2abfa04bcbd1365db312eb86dc7169389b8",
                498_630_079_751_789_029,
            ),
        ];
        for (name, hex, number) in vectors {
            let key = Key::of(name);
            assert_eq!((key.to_string().as_str(), key.number()), (hex, number));
            assert_eq!(Key::from_hex(hex.as_bytes()), Some(key));
        }
    }

    #[test]
    fn invalid_hex_is_rejected() {
        let hex = Key::of(b"a").to_string();
        for bad in ["", "ca", &hex[1..], &hex.replace('c', "g"), &(hex.clone() + "00")] {
            assert_eq!(Key::from_hex(bad.as_bytes()), None, "{bad}");
        }
    }
}
