//! The value that an election's leader publishes.
//!
//! It is stored as `token nonce edition value` in its own node,
//! [`/nightly%leader`](super::LockPath::leader) for the lock `nightly`, and is valid only while the
//! lock has that token. It cannot go in the holder's queue entry: waiters watch that node, and
//! Curator's `LeaderLatch` does not watch again after a data change.
//!
//! A leading `LeaderLatch` has its ID in its queue entry; see [`latch`].

use tenure_core::{Leader, Nonce, Token};

use super::{Layout, LockPath, NodePath, Text, layout::is_latch};

/// Returns the path of a queue entry. The transaction that publishes a value must `check` this
/// node, so that only the lock's holder can publish (S32).
#[must_use]
pub fn place(layout: Layout, lock: &LockPath, nonce: Nonce, number: i32) -> NodePath {
    Text::of(format_args!("{}/{}{number:010}", lock.as_str(), layout.prefix(nonce)))
}

/// Returns the path of a reader's queue entry.
#[must_use]
pub fn reader_place(layout: Layout, lock: &LockPath, nonce: Nonce, number: i32) -> NodePath {
    Text::of(format_args!("{}/{}{number:010}", lock.as_str(), layout.reader_prefix(nonce)))
}

/// Returns the text that precedes the value in the node's data.
#[must_use]
pub fn heading(Leader { nonce, token, edition }: Leader) -> Text<64> {
    Text::of(format_args!("{token} {nonce} {edition} "))
}

/// Parses the node's data into the leader and its value.
#[must_use]
pub fn read(data: &[u8]) -> Option<(Leader, &[u8])> {
    let mut fields = data.splitn(4, |&byte| byte == b' ');
    let token = fields.next()?;
    let nonce = fields.next()?;
    let edition = fields.next()?;
    let value = fields.next()?;

    let leader = Leader {
        nonce: Nonce::from_hex(nonce)?,
        token: Token::new(str::from_utf8(token).ok()?.parse().ok()?)?,
        edition: str::from_utf8(edition).ok()?.parse().ok()?,
    };
    Some((leader, value))
}

/// Returns whether `leader` may replace `data`. It may not replace a later leader's value or a
/// later edition.
#[must_use]
pub fn replaces(data: &[u8], leader: Leader) -> bool {
    read(data)
        .is_none_or(|(stored, _)| (stored.token, stored.edition) <= (leader.token, leader.edition))
}

/// Returns the leader if the [`first`](super::first) entry, created by `czxid`, belongs to a
/// `LeaderLatch`. Its ID is its value. Returns `None` for an entry without an ID, such as Tenure's.
#[must_use]
pub fn latch(place: &str, data: &[u8], czxid: i64) -> Option<Leader> {
    let token = Token::new(u64::try_from(czxid).ok()?)?;
    let nonce = Nonce::from_bytes(u128::from(token.get()).to_be_bytes());
    (is_latch(place) && !data.is_empty()).then_some(Leader { nonce, token, edition: 0 })
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    fn leader(token: u64, edition: u32) -> Leader {
        let nonce = Nonce::from_bytes([0xab; 16]);
        Leader { nonce, token: Token::new(token).unwrap(), edition }
    }

    fn data(leader: Leader, value: &[u8]) -> Vec<u8> {
        [heading(leader).as_bytes(), value].concat()
    }

    #[test]
    fn no_earlier_value_replaces_a_later_one() {
        let stored = data(leader(34, 5), b"10.0.0.7 port 80");
        for (offered, expected) in [
            (leader(34, 5), true),
            (leader(34, 6), true),
            (leader(35, 1), true),
            (leader(34, 4), false),
            (leader(33, 9), false),
        ] {
            assert_eq!(replaces(&stored, offered), expected, "{offered:?}");
        }
        assert!(replaces(b"other data", leader(1, 1)));
    }

    #[test]
    fn latch_entry_with_an_id_is_a_leader() {
        let found = latch("_c_a-latch-0000000003", b"host 7", 34).unwrap();
        assert_eq!(found.token, leader(34, 0).token);
        assert_eq!(latch("_c_a-latch-0000000003", b"", 34), None);
        assert_eq!(latch("_c_a-lock-0000000003", b"10.0.0.7", 34), None, "a mutex's entry");
        assert_eq!(latch("_c_a-latch-0000000003", b"x", -1), None);
    }

    #[test]
    fn place_returns_the_entry_path() {
        let node = place(Layout::Latch, &LockPath::of(b"a"), Nonce::from_bytes([0xab; 16]), 5);
        assert_eq!(&*node, "/a/_c_abababab-abab-abab-abab-abababababab-latch-0000000005");
    }

    proptest! {
        #[test]
        fn leader_value_round_trips(
            token in 1..=Token::MAX.get(),
            edition in any::<u32>(),
            value in proptest::collection::vec(any::<u8>(), 0..100),
        ) {
            let leader = leader(token, edition);
            let data = data(leader, &value);
            prop_assert_eq!(read(&data), Some((leader, &value[..])));
            let _ = read(&value);
        }
    }
}
