use tenure_store::{ErrorKind, StoreError};

/// Returns the error for a lock state that a later version of a dialect added. Such a state must
/// not be reported as free.
#[must_use]
pub fn unknown_state() -> StoreError {
    StoreError::unknown("the lock is in a state that this version of Tenure does not know")
        .with_kind(ErrorKind::Other)
}
