//! Operations for operators: who holds a lock, and freeing one grant.
//!
//! A holder may describe itself in the key `NAME:holder:1:TOKEN`, which is attached to its lease. The
//! key is outside `NAME/`, where other clients would take it for a contender.

use tenure_core::{Nonce, Token};

use super::{
    Bytes, KeyValue, LeaseId, Operation, Range, Txn, TxnOp,
    fence::held,
    layout::{self, Place, contenders, nonce_in},
};
use crate::places::blocker;

/// One holder of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Holder<'v> {
    /// Its key.
    pub key: &'v [u8],
    /// The create revision of its key.
    pub token: Token,
    /// Its nonce, or `None` for a leader or another client.
    pub nonce: Option<Nonce>,
    /// The lease of its key.
    pub lease: Option<LeaseId>,
    /// Whether it is a reader.
    pub shared: bool,
}

/// Returns the read of the whole queue of `lock`, for [`holders`].
#[must_use]
pub fn queue(lock: &[u8]) -> Operation<'_> {
    Operation::Range(Range::of_lock(lock))
}

/// Returns the holders among the keys that [`queue`] found.
pub fn holders<'v>(lock: &'v [u8], keys: &'v [KeyValue<'v>]) -> impl Iterator<Item = Holder<'v>> {
    let holding = contenders(lock, keys)
        .take_while(|(own, _)| blocker(*own, contenders(lock, keys)).is_none());
    holding.filter_map(|(place, found)| {
        Some(Holder {
            key: found.key,
            token: found.token()?,
            nonce: nonce_in(found.value).or_else(|| layout::reader_in(found.value)),
            lease: found.lease(),
            shared: place.shared,
        })
    })
}

/// Returns the keys in the queue of `lock` that no lock client is known to write. They block the lock
/// like any other, but must not be deleted.
///
/// Every lock client attaches its key to the lease that the key is named after. `keys` must have been
/// read with their values, because etcd 3.7 otherwise omits their leases.
pub fn foreign_keys<'v>(
    lock: &'v [u8],
    keys: &'v [KeyValue<'v>],
) -> impl Iterator<Item = &'v KeyValue<'v>> {
    let keys = contenders(lock, keys).map(|(_, found)| found);
    keys.filter(|found| !is_marked(found) && !is_named_after_lease(found))
}

/// Returns the transaction that stores `text` for the holder with `token`, whose key is `key` and is
/// attached to `lease`. It stores nothing if that key is gone.
#[must_use]
pub fn record<'a>(
    lock: &'a [u8],
    key: &'a [u8],
    token: Token,
    lease: LeaseId,
    text: &'a [u8],
) -> Operation<'a> {
    let put = TxnOp::Put { key: record_key(lock, token), value: text.into(), lease: Some(lease) };
    Operation::Txn(Txn::when(held(key, token), [Some(put), None], [None; 2]))
}

/// Returns the read of what the holder with `token` has recorded.
#[must_use]
pub fn recorded(lock: &[u8], token: Token) -> Operation<'_> {
    Operation::Range(Range::of_key(record_key(lock, token)))
}

/// Returns the transaction that deletes a holder's `key`. It succeeds only if the key still has `token`.
/// The holder's record ends with its lease.
#[must_use]
pub fn break_lock(key: &[u8], token: Token) -> Operation<'_> {
    let delete = TxnOp::Delete { key: key.into() };
    Operation::Txn(Txn::when(held(key, token), [Some(delete), None], [None; 2]))
}

/// Returns the read of up to `limit` keys from `start` to before `end`, in the order of the keys and
/// without their values. The [`gateway`](super::gateway) does not support it.
#[must_use]
pub fn scan<'a>(start: &'a [u8], end: &'a [u8], limit: u16) -> Operation<'a> {
    let keys = Range { end: Some(end.into()), one: false, ..Range::of_key(start.into()) };
    Operation::Range(Range { keys_only: true, page: Some(limit), ..keys })
}

/// Returns the read of one key that [`scan`] found, with its value and its lease.
#[must_use]
pub fn fetch(key: &[u8]) -> Operation<'_> {
    Operation::Range(Range::of_key(key.into()))
}

/// If `key` has the form `NAME/ID`, returns the name, and the lease that the ID stands for.
#[must_use]
pub fn lock_of(key: &[u8]) -> Option<(&[u8], LeaseId)> {
    let (lock, id) = key.split_at_checked(key.iter().rposition(|&byte| byte == b'/')?)?;
    Place::read(lock, key)?;
    let id = i64::from_str_radix(str::from_utf8(id.get(1..)?).ok()?, 16).ok()?;
    Some((lock, LeaseId::new(id)?))
}

/// Returns whether a key belongs to a lock rather than to an application. The key must be attached
/// to the lease that it is named after. Its value must be Tenure's marker, be empty as with
/// `etcdctl lock`, or have been overwritten as a leader's is.
#[must_use]
pub fn is_lock(found: &KeyValue<'_>) -> bool {
    is_named_after_lease(found)
        && (is_marked(found) || found.value.is_empty() || found.is_rewritten())
}

/// Returns whether the key's value is the marker that Tenure writes for a writer or a reader.
fn is_marked(found: &KeyValue<'_>) -> bool {
    nonce_in(found.value).or_else(|| layout::reader_in(found.value)).is_some()
}

fn is_named_after_lease(found: &KeyValue<'_>) -> bool {
    lock_of(found.key).is_some_and(|(_, lease)| found.lease() == Some(lease))
}

fn record_key(lock: &[u8], token: Token) -> Bytes<'_> {
    Bytes::formatted(lock, format_args!(":holder:1:{token}"))
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    const READER: &[u8] = b"tenure:1:shared:07070707070707070707070707070707";

    fn key<'v>(key: &'v str, value: &'v [u8], revisions: [i64; 2], lease: i64) -> KeyValue<'v> {
        let [create_revision, mod_revision] = revisions;
        KeyValue { key: key.as_bytes(), value, create_revision, mod_revision, lease }
    }

    #[test]
    fn readers_hold_the_lock_up_to_the_first_key_that_is_not_a_readers() {
        let tokens = |keys: &[KeyValue<'_>]| -> Vec<u64> {
            holders(b"a", keys).map(|holder| holder.token.get()).collect()
        };
        for other in [key("a/3", b"", [4, 4], 3), key("a/3", READER, [4, 9], 3)] {
            let keys = [
                key("a/1", READER, [1, 1], 1),
                key("a/b/1", b"", [2, 2], 1),
                key("a/2", READER, [3, 3], 2),
                other,
                key("a/4", READER, [5, 5], 4),
            ];
            assert_eq!(tokens(&keys), [1, 3]);
            assert_eq!(tokens(&keys[3..]), [4]);
        }
    }

    #[test]
    fn an_applications_keys_are_not_locks() {
        assert!(is_lock(&key("a/b/1f", READER, [1, 1], 0x1f)));
        assert!(is_lock(&key("a/1f", b"", [1, 1], 0x1f)));
        assert!(is_lock(&key("a/1f", b"10.0.0.7", [1, 2], 0x1f)));
        assert!(!is_lock(&key("services/1f", b"10.0.0.7", [1, 1], 0x1f)));
        assert!(!is_lock(&key("users/12", b"", [1, 2], 0)));
        assert!(!is_lock(&key("users/12", b"", [1, 2], 7)));
        assert!(!is_lock(&key("a:holder:1:7", b"", [1, 1], 7)));
    }
}
