use crate::micros::Micros;

/// Randomises pauses, so that clients do not retry in step. The host's entropy is the seed, so the
/// same inputs give the same outputs (S30). The generator is SplitMix64 (Steele, Lea and Flood,
/// OOPSLA 2014).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Jitter {
    state: u64,
}

impl Jitter {
    /// Creates a generator whose 64-bit seed mixes both halves of `entropy`.
    pub(super) const fn new(entropy: [u8; 16]) -> Self {
        let bits = u128::from_le_bytes(entropy);
        let high = (bits >> 64) as u64;
        let low = bits as u64;
        Self { state: low.wrapping_add(high.wrapping_mul(0xd6e8_feb8_6659_fd93)) }
    }

    /// Returns a duration in `low..=high`, or `low` if that range is empty.
    pub(super) const fn between(&mut self, low: Micros, high: Micros) -> Micros {
        let width = high.minus(low).plus(Micros(1));
        // Scales a random 64-bit number to `0..width` without a division.
        let offset = (self.next() as u128).wrapping_mul(width.0 as u128) >> 64;
        low.plus(Micros(offset as u64))
    }

    /// Returns the next number. The constants are those of SplitMix64.
    const fn next(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.state;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}
