use std::fmt;

use tenure_core::Token;
use tenure_dialects::postgres::advisory;
use tenure_store::{ConnectError, Store as _, StoreError};
use tenure_support::{connecting, delegate_sql_store, sql::LeaseStore, timeouts};
use tokio::time::Instant;

use super::{backend::Backend, connection::LeaseConnector};
use crate::{
    address::Address,
    self_check::{Checked, TokenCounter},
    tables::delegate_tables,
};

/// A store that keeps leases in a PostgreSQL table. Clones are cheap and share one connection.
/// A second one is opened when a call must wait for a locked row, such as a fence's.
///
/// Concurrent requests share statements and commits, and renewals go first. An acquire fails with
/// [`ErrorKind::Overloaded`](tenure_store::ErrorKind::Overloaded) if the server cannot take it in
/// time, or could not keep one more lease renewed. A caller that waits for the lock tries again.
/// An acquire may be queued for three quarters of its timeout.
#[derive(Clone)]
pub struct PostgresStore(LeaseStore<Backend>);

impl PostgresStore {
    /// Connects to the server and checks its settings.
    ///
    /// The URL is `postgres://user:password@host:5432/database`, with libpq options such as
    /// `sslmode`, `sslrootcert`, `sslcert`, `sslkey` and `options`. libpq's TLS variables, such as
    /// `PGSSLMODE`, supply defaults. With several hosts, the one that accepts writes is used.
    ///
    /// The tables must exist; see [`init`](crate::init()). Call this within a tokio runtime, which
    /// then drives the connection.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] for an invalid URL, or a `PG*` variable that cannot be honoured.
    /// [`ConnectError::Unreachable`] if the server does not respond in time, refuses the login,
    /// or lacks the tables. [`ConnectError::Unsafe`] if it is a standby or older than PostgreSQL
    /// 12.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        let started = Instant::now();
        let connecting = Self::connect_to(address.clone());
        let store = connecting::within(&address, address.total_timeout(), connecting).await?;
        store.0.backend().row_waits.open_if_slow(started).await;
        Ok(store)
    }

    async fn connect_to(address: Address) -> Result<Self, ConnectError> {
        let (connector, first, Checked { guarantees, counter, scope: found, .. }) =
            connecting::hedged(|| LeaseConnector::open_first(&address)).await?;
        let mut scope = found.of_leases(&address);
        if counter.issue.is_some() {
            scope = format!("{scope} (advisory locks are refused here: {})", found.counters());
        }
        let tickets = found.of_tickets(&address);
        let backend = Backend::new(connector, first, counter);
        Ok(Self(LeaseStore::with_tickets(backend, guarantees, scope, tickets)))
    }

    /// Returns what is known about the sequence of tokens for transaction locks.
    pub(crate) fn counter(&self) -> &TokenCounter {
        &self.0.backend().counter
    }

    /// Draws a token for a lock that a transaction holds in another session.
    pub(crate) async fn draw(&self) -> Result<Token, StoreError> {
        self.counter().check_exists()?;
        timeouts::reply(self.0.backend(), self.0.backend().run(advisory::draw())).await
    }
}

delegate_sql_store!(PostgresStore);
delegate_tables!(PostgresStore, |store| store.0.tables());

impl fmt::Debug for PostgresStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PostgresStore")
            .field("address", &format_args!("{}", self.0.backend()))
            .field("guarantees", self.guarantees())
            .finish_non_exhaustive()
    }
}
