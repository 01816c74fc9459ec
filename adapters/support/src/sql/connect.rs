use std::fmt;

use tenure_store::{ConnectError, StoreError};

/// Converts the failure of a reconnect. An unsafe server may be a failover in progress, so it is
/// refused only temporarily.
#[must_use]
pub fn reconnect_error(server: &impl fmt::Display, error: ConnectError) -> StoreError {
    if let ConnectError::Unreachable(error) = error {
        return error;
    }
    StoreError::refused_for_now(format!("{server}: {error}")).with_kind(error.kind())
}
