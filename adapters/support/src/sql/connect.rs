use std::fmt;

use tenure_store::{ConnectError, StoreError};

use crate::{connecting::within, timeouts::DEFAULT};

/// Limits a store's `connect` or `init` to [`DEFAULT`].
///
/// # Errors
///
/// The error of `connecting`, or [`ConnectError::Unreachable`] after the timeout.
pub async fn connect_in_time<T>(
    server: &(impl fmt::Display + Sync),
    connecting: impl Future<Output = Result<T, ConnectError>>,
) -> Result<T, ConnectError> {
    within(server, DEFAULT, connecting).await
}

/// Converts the failure of a reconnect. An unsafe server may be a failover in progress, so it is
/// refused only temporarily.
#[must_use]
pub fn reconnect_error(server: &impl fmt::Display, error: ConnectError) -> StoreError {
    if let ConnectError::Unreachable(error) = error {
        return error;
    }
    StoreError::refused_for_now(format!("{server}: {error}")).with_kind(error.kind())
}
