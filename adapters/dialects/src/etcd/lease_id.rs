use core::fmt;

use tenure_core::Nonce;

/// The id of an etcd lease: from 1 to [`i64::MAX`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LeaseId(i64);

impl LeaseId {
    /// Wraps `id`, or returns `None` if it is not positive.
    #[must_use]
    pub const fn new(id: i64) -> Option<Self> {
        if id > 0 { Some(Self(id)) } else { None }
    }

    /// Returns the ID of an attempt's own lease: the first 64 bits of the nonce, with the top bit
    /// cleared.
    #[must_use]
    pub const fn of(nonce: Nonce) -> Self {
        let [a, b, c, d, e, f, g, h, ..] = nonce.to_bytes();
        let id = i64::from_be_bytes([a & 0x7f, b, c, d, e, f, g, h]);
        if id == 0 { Self(1) } else { Self(id) }
    }

    /// Returns the ID as a number.
    #[must_use]
    pub const fn get(self) -> i64 {
        self.0
    }
}

/// Formats the ID in hexadecimal, as `etcdctl` does.
impl fmt::Display for LeaseId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

impl fmt::Debug for LeaseId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LeaseId({self})")
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    #[test]
    fn a_lease_is_named_by_its_nonce() {
        let id = |bytes| LeaseId::of(Nonce::from_bytes(bytes));
        let mut bytes = [0xff; 16];
        assert_eq!(id(bytes).get(), i64::MAX);
        bytes[..8].copy_from_slice(&[0x69, 0x4d, 0x71, 0x5f, 0, 0, 0x0a, 0x01]);
        assert_eq!(id(bytes).to_string(), "694d715f00000a01");
        assert_eq!(id([0; 16]).get(), 1);
        assert_eq!((LeaseId::new(0), LeaseId::new(-1)), (None, None));
    }
}
