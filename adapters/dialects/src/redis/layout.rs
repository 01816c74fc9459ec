//! The names of Tenure's keys, and their hash slots in a Redis cluster.
//!
//! A script may only use keys of one slot. A key's slot is the CRC16 of its *hash tag*, the text
//! between braces, modulo 16384. A key without a tag is hashed as a whole. To put its own keys in a
//! lock's slot, Tenure computes a tag for that slot.

use crc::{CRC_16_XMODEM, Crc, NoTable};

use super::Arg;

/// The prefix of Tenure's own keys. Lock names must not start with it; see [`is_reserved`].
pub const RESERVED: &str = "__tenure:";

/// The key of a standalone server's only counter.
pub(super) const COUNTER: &str = "__tenure:1:token";

/// The number of hash slots in a cluster.
pub const SLOTS: u16 = 16_384;

/// The placement of the token counters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Layout {
    /// One counter for all locks.
    Standalone,
    /// One counter in each hash slot, for all locks of that slot, because a script may only access
    /// keys of one slot.
    Cluster,
}

impl Layout {
    /// Returns the key of the counter that issues the tokens of `lock`.
    #[must_use]
    pub fn counter(self, lock: &[u8]) -> Arg<'static> {
        match self {
            Self::Standalone => Arg::from(COUNTER),
            Self::Cluster => beside(lock, "token", ""),
        }
    }
}

/// Returns whether `name` cannot be a lock's name: it starts with [`RESERVED`], or contains
/// `__tenure:1:` and so may be a key in a [`Namespace`](super::Namespace).
#[must_use]
pub fn is_reserved(name: &[u8]) -> bool {
    name.starts_with(RESERVED.as_bytes()) || position(b"__tenure:1:", name).is_some()
}

/// Returns where `part`, which must not be empty, first occurs in `text`.
pub(super) fn position(part: &[u8], text: &[u8]) -> Option<usize> {
    text.windows(part.len()).position(|window| window == part)
}

/// Returns whether `prefix` alone determines the slot of every key that starts with it.
pub(super) const fn has_hash_tag(prefix: &[u8]) -> bool {
    hashed_part(prefix).len() < prefix.len()
}

/// Returns `__tenure:1:KIND:{tag}` followed by `end`: a key or key prefix in the slot of `key`.
pub(super) fn beside(key: &[u8], kind: &str, end: &str) -> Arg<'static> {
    let kind = kind.as_bytes();
    let tag = tag(slot(key));
    Arg::joined(&[RESERVED.as_bytes(), b"1:", kind, b":{", &tag, b"}", end.as_bytes()])
}

/// Returns the hash slot of `key`: the CRC16, modulo 16384, of the text between the first `{` and
/// the next `}`, or of the whole key if there is no such text. See
/// <https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#hash-tags>.
#[must_use]
pub const fn slot(key: &[u8]) -> u16 {
    crc16(hashed_part(key)) % SLOTS
}

/// Returns a four-character hash tag, from `` `abcdefghijklmno ``, for `slot` modulo 16384.
///
/// CRC16 is linear: flipping one input bit always flips the same checksum bits. The tag is
/// therefore built from one pattern for each bit of the slot.
#[must_use]
pub const fn tag(slot: u16) -> [u8; 4] {
    let mut wanted = (slot ^ crc16(&to_letters(0))) % SLOTS;
    let mut letters = 0;
    let mut flips = FLIPS.as_slice();
    while let [lower @ .., flip] = flips {
        // Work from the highest bit down. A flip lowers `wanted` exactly if that bit is set in it.
        if wanted ^ flip.slot < wanted {
            wanted ^= flip.slot;
            letters ^= flip.letters;
        }
        flips = lower;
    }
    to_letters(letters)
}

/// A set of bits to flip in a tag's letters, and the bits of the slot that change as a result.
#[derive(Clone, Copy)]
struct Flip {
    letters: u16,
    slot: u16,
}

/// One flip for each of the 14 bits of a slot. The flip at index `i` changes bit `i` of the slot,
/// and no higher bit. They are found by Gaussian elimination.
#[expect(clippy::indexing_slicing, reason = "evaluated at compile time")]
const FLIPS: [Flip; 14] = {
    let mut flips = [Flip { letters: 0, slot: 0 }; 14];
    let mut bit = 0;
    while bit < 16 {
        let letters = 1 << bit;
        let mut flip =
            Flip { letters, slot: (crc16(&to_letters(letters)) ^ crc16(&to_letters(0))) % SLOTS };
        while flip.slot != 0 {
            let highest = 15 - flip.slot.leading_zeros();
            let known = flips[highest as usize];
            if known.slot == 0 {
                flips[highest as usize] = flip;
                break;
            }
            flip = Flip { letters: flip.letters ^ known.letters, slot: flip.slot ^ known.slot };
        }
        bit += 1;
    }
    flips
};

/// Encodes 16 bits as four letters of four bits each.
const fn to_letters(letters: u16) -> [u8; 4] {
    let [high, low] = letters.to_be_bytes();
    [b'`' | high >> 4, b'`' | high & 15, b'`' | low >> 4, b'`' | low & 15]
}

const fn hashed_part(key: &[u8]) -> &[u8] {
    let Some(open) = find(b'{', key) else { return key };
    let (_, after) = key.split_at(open);
    let [_, inside @ ..] = after else { return key };
    match find(b'}', inside) {
        None | Some(0) => key,
        Some(close) => inside.split_at(close).0,
    }
}

const fn find(wanted: u8, mut text: &[u8]) -> Option<usize> {
    let length = text.len();
    while let [first, rest @ ..] = text {
        if *first == wanted {
            return Some(length.saturating_sub(text.len()));
        }
        text = rest;
    }
    None
}

/// Uses no table, which would take 512 bytes of a firmware's flash.
const fn crc16(text: &[u8]) -> u16 {
    const XMODEM: Crc<u16, NoTable> = Crc::<u16, NoTable>::new(&CRC_16_XMODEM);
    XMODEM.checksum(text)
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn slots_match_the_specification() {
        assert_eq!(crc16(b"123456789"), 0x31c3);
        assert_eq!(slot(b"foo"), 12182);
        assert_eq!(slot(b"{user1000}.following"), slot(b"user1000"));
        assert_eq!(slot(b"foo{}{bar}"), crc16(b"foo{}{bar}") % SLOTS);
        assert_eq!(slot(b"foo{{bar}}zap"), slot(b"{bar"));
        assert_eq!(slot(b"foo{bar}{zap}"), slot(b"bar"));
        assert_eq!(slot(b"}{open"), crc16(b"}{open") % SLOTS);
        assert_eq!(slot(b""), 0);
    }

    #[test]
    fn every_slot_has_a_distinct_tag() {
        let tags: HashSet<_> = (0..SLOTS)
            .map(|wanted| {
                let tag = tag(wanted);
                assert_eq!(slot(&tag), wanted);
                tag
            })
            .collect();
        assert_eq!(tags.len(), usize::from(SLOTS));
    }

    #[test]
    fn a_counter_lives_in_the_slot_of_its_lock() {
        for lock in
            [&b"nightly"[..], b"{a}b", b"{}", b"}{", b"a{b", b"{{x}}", b"\0\xff{\xfe}", b"a}b{c}"]
        {
            let counter = Layout::Cluster.counter(lock);
            assert_eq!(slot(counter.as_bytes()), slot(lock), "{}", lock.escape_ascii());
            assert!(counter.as_bytes().starts_with(RESERVED.as_bytes()));
        }
        assert_eq!(Layout::Standalone.counter(b"nightly").as_bytes(), b"__tenure:1:token");
    }
}
