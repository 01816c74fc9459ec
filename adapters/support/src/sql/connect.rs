use std::fmt;

use tenure_store::{ConnectError, StoreError};
use tokio::time::timeout;

use crate::timeouts::DEFAULT;

/// Limits a store's `connect` or `init` to [`DEFAULT`].
///
/// # Errors
///
/// The error of `connecting`, or [`ConnectError::Unreachable`] after the timeout.
pub async fn connect_in_time<T>(
    server: &(impl fmt::Display + Sync),
    connecting: impl Future<Output = Result<T, ConnectError>>,
) -> Result<T, ConnectError> {
    timeout(DEFAULT, connecting).await.unwrap_or_else(|_| {
        Err(ConnectError::Unreachable(StoreError::not_sent(format!(
            "{server}: no answer within {DEFAULT:?}; check the host, the port and any firewall"
        ))))
    })
}
