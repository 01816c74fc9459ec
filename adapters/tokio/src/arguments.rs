//! Refuses the names and values that a store can never take.
//!
//! The store would refuse them too, but only when it is asked: perhaps after an outage, after the
//! wait for a multi-lock's other members, or when a candidate has been elected.

use tenure_dialects::redis;
use tenure_store::{ErrorKind, LockName, Store, StoreError};

pub(crate) fn check_name(store: &dyn Store, name: &LockName) -> Result<(), StoreError> {
    let profile = store.profile();
    if profile.has_reserved_names && redis::is_reserved(name.as_bytes()) {
        return Err(invalid(redis::DialectError::ReservedName.to_string()));
    }
    check_length("a lock's name", name.as_bytes(), profile.max_name_len)
}

/// Checks the value of an election's leader.
pub(crate) fn check_value(store: &dyn Store, value: &[u8]) -> Result<(), StoreError> {
    check_length("a leader's value", value, store.profile().max_value_len)
}

fn check_length(what: &str, bytes: &[u8], limit: Option<usize>) -> Result<(), StoreError> {
    let length = bytes.len();
    match limit {
        Some(limit) if length > limit => Err(invalid(format!(
            "{what} has at most {limit} bytes on this store, not {length}: use a shorter one"
        ))),
        _ => Ok(()),
    }
}

fn invalid(text: String) -> StoreError {
    StoreError::refused(text).with_kind(ErrorKind::InvalidArgument)
}
