use core::fmt;

/// A 128-bit identifier of one attempt to acquire a lease. Each attempt has its own nonce, even
/// within one process.
///
/// The store records the nonce as the lease's owner. Renewals and releases include it, so they
/// cannot affect another client's lease (S8). When a reply is lost, the machine learns the outcome
/// by retrying with the same nonce (S10).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(transparent))]
pub struct Nonce([u8; 16]);

impl Nonce {
    /// Creates a nonce from its bytes.
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    /// Returns the bytes that a store records.
    #[must_use]
    pub const fn to_bytes(self) -> [u8; 16] {
        self.0
    }

    /// Parses 32 hexadecimal digits in either case, such as those that [`Display`](fmt::Display)
    /// writes. Returns `None` for any other input.
    #[must_use]
    pub fn from_hex(hex: &[u8]) -> Option<Self> {
        let (pairs, []) = hex.as_chunks::<2>() else { return None };
        let pairs: &[[u8; 2]; 16] = pairs.try_into().ok()?;
        let mut bytes = [0; 16];
        for (byte, &[high, low]) in bytes.iter_mut().zip(pairs) {
            let high = char::from(high).to_digit(16)?;
            let low = char::from(low).to_digit(16)?;
            *byte = u8::try_from(high << 4 | low).ok()?;
        }
        Some(Self(bytes))
    }

    /// Returns the nonce of the next attempt. The sequence has a period of 2^128, so two attempts
    /// of one generation never share a nonce (S12).
    pub(crate) const fn next(self) -> Self {
        // The bits of the golden ratio. An odd step visits every value before it repeats one.
        const STEP: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;
        Self(u128::from_le_bytes(self.0).wrapping_add(STEP).to_le_bytes())
    }
}

impl fmt::Display for Nonce {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for Nonce {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Nonce({self})")
    }
}

#[cfg(feature = "defmt")]
impl defmt::Format for Nonce {
    fn format(&self, f: defmt::Formatter<'_>) {
        defmt::write!(f, "Nonce({=u128:032x})", u128::from_be_bytes(self.0));
    }
}
