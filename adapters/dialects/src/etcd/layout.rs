use core::time::Duration;

use tenure_core::Nonce;

use super::{Bytes, KeyValue, LeaseId};
use crate::places;

/// The prefix of every value that Tenure writes. The number is the version of the layout.
const MARK: &[u8] = b"tenure:1:";

/// The prefix of a reader's value.
const READER_MARK: &[u8] = b"tenure:1:shared:";

/// Returns the key of a queue entry: `lock/id`, where `id` is its lease, as in `etcdctl lock`.
///
/// An attempt that reuses a lease also reuses the key. This keeps reads fast, because etcd scans
/// every key that has existed since the last compaction.
#[must_use]
pub fn key(lock: &[u8], lease: LeaseId) -> Bytes<'_> {
    Bytes::formatted(lock, format_args!("/{lease}"))
}

/// Returns the start and the exclusive end of the key range that holds the queue of `lock`.
pub(super) fn range(lock: &[u8]) -> (Bytes<'_>, Bytes<'_>) {
    // '0' follows '/'.
    (Bytes::formatted(lock, format_args!("/")), Bytes::formatted(lock, format_args!("0")))
}

/// Returns the value of an exclusive attempt's key.
pub(super) fn value<'a>(nonce: Nonce) -> Bytes<'a> {
    Bytes::formatted(MARK, format_args!("{nonce}"))
}

/// Returns the nonce in an exclusive attempt's value, or `None` for any other value.
pub(super) fn nonce_in(value: &[u8]) -> Option<Nonce> {
    Nonce::from_hex(value.strip_prefix(MARK)?)
}

/// Returns the value of a reader's key.
pub(super) fn reader_value<'a>(nonce: Nonce) -> Bytes<'a> {
    Bytes::formatted(READER_MARK, format_args!("{nonce}"))
}

/// Returns the nonce in a reader's value.
pub(super) fn reader_in(value: &[u8]) -> Option<Nonce> {
    Nonce::from_hex(value.strip_prefix(READER_MARK)?)
}

/// Returns the keys that contend for `lock`, with their places in its queue. A key that was read
/// without its value is exclusive, and so is one that was rewritten, because it is a leader's.
pub(super) fn contenders<'k, 'v>(
    lock: &'k [u8],
    keys: &'k [KeyValue<'v>],
) -> impl Iterator<Item = (places::Place, &'k KeyValue<'v>)> {
    keys.iter().filter(|found| Place::read(lock, found.key).is_some()).map(|found| {
        let shared = reader_in(found.value).is_some() && !found.is_rewritten();
        (places::Place { order: found.create_revision, shared }, found)
    })
}

/// Identifies a queue entry by the hexadecimal digits that follow `lock/` in its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place {
    digits: [u8; 16],
    len: u8,
}

impl Place {
    /// Parses `key` as an entry in the queue of `lock`, or returns `None` if it is not one.
    ///
    /// Other keys can have the same prefix: the entries of a lock named `lock/more`, or an
    /// application's data. They must not contend, or different locks would wait for each other.
    pub(super) fn read(lock: &[u8], key: &[u8]) -> Option<Self> {
        let id = key.strip_prefix(lock)?.strip_prefix(b"/")?;
        let hex = id.iter().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
        let mut digits = [0; 16];
        digits.get_mut(..id.len())?.copy_from_slice(id);
        let len = u8::try_from(id.len()).ok()?;
        (hex && len > 0).then_some(Self { digits, len })
    }

    pub(super) fn key(self, lock: &[u8]) -> Bytes<'_> {
        let digits = self.digits.get(..usize::from(self.len)).unwrap_or_default();
        Bytes::child(lock, digits)
    }
}

/// Rounds `term` up to whole seconds, which is etcd's unit for TTLs.
pub(super) fn seconds(term: Duration) -> i64 {
    let whole = term.as_secs().saturating_add(u64::from(term.subsec_nanos() > 0));
    i64::try_from(whole).unwrap_or(i64::MAX).max(1)
}

#[cfg(test)]
mod tests {
    use alloc::{format, vec::Vec};

    use super::*;

    #[test]
    fn keys_match_those_of_etcdctl() {
        let bytes = |bytes: Bytes<'_>| -> Vec<u8> { bytes.parts().concat() };
        let nonce = Nonce::from_bytes([0, 0, 0, 0, 0, 0, 0x0a, 1, 9, 9, 9, 9, 9, 9, 9, 9]);
        assert_eq!(bytes(key(b"jobs/nightly", LeaseId::of(nonce))), b"jobs/nightly/a01");
        assert_eq!(bytes(value(nonce)), format!("tenure:1:{nonce}").as_bytes());
        assert_eq!(nonce_in(&bytes(value(nonce))), Some(nonce));
        let (start, end) = range(b"\xff");
        assert_eq!((bytes(start), bytes(end)), (b"\xff/".to_vec(), b"\xff0".to_vec()));
    }

    #[test]
    fn only_places_of_this_lock_contend() {
        for key in [&b"a/694d715f00000a01"[..], b"a/1"] {
            assert!(Place::read(b"a", key).unwrap().key(b"a").is(key));
        }
        for key in [
            &b"a/"[..],
            b"a/b/694d715f00000a01",
            b"a/config",
            b"a/694D",
            b"a/694d715f00000a012",
            b"b/1",
            b"a",
        ] {
            assert_eq!(Place::read(b"a", key), None, "{}", key.escape_ascii());
        }
    }

    #[test]
    fn ttl_is_rounded_up() {
        let of = |millis| seconds(Duration::from_millis(millis));
        assert_eq!([of(0), of(1), of(1_000), of(1_001), of(30_000)], [1, 1, 1, 2, 30]);
        assert_eq!(seconds(Duration::MAX), i64::MAX);
    }
}
