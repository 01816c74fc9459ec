//! Opens the session on which statements wait for rows. It holds no lock.

use std::{fmt, sync::Arc, time::Duration};

use tenure_store::StoreError;
use tenure_support::Connector;

use super::{connection::LockConnection, pool::Pool};

/// Opens sessions with the settings of the pool's.
pub(super) struct RowWaitConnector(pub(super) Arc<Pool>);

impl Connector for RowWaitConnector {
    type Connection = LockConnection;

    async fn connect(&self) -> Result<LockConnection, StoreError> {
        self.0.open_apart().await
    }

    fn connect_timeout(&self) -> Duration {
        self.0.address().total_timeout()
    }

    fn is_healthy(connection: &LockConnection) -> bool {
        !connection.session.is_broken()
    }
}

impl fmt::Display for RowWaitConnector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.address().fmt(f)
    }
}
