use std::time::Duration;

use tenure_core::{Reply, Token, Waiting};
use tenure_dialects::mysql::{
    leader::Kind,
    lease::{self, Observation},
    shared::Operation,
};
use tenure_store::{
    BreakOutcome, Call, ConnectError, LockName, Profile, Sharing, StoreError, Tenancy, TicketScope,
};
use tenure_support::{
    connecting, delegate_sql_store,
    sql::{LeaseBackend, LeaseStore, Session, from_dialect_error},
};
use tokio::time::Instant;

use crate::{
    address::Address,
    counters::quoted,
    database::{Database, open_checked},
    shared,
};

/// Leases in a MySQL or MariaDB table. Clones are cheap, and share up to four connections.
/// Calls that may wait for a row, such as fence checks, share up to four more.
#[derive(Clone, Debug)]
pub struct MySqlStore(LeaseStore<Database>);

delegate_sql_store!(MySqlStore);

impl MySqlStore {
    /// Connects and checks the server's settings. Versions before MariaDB 10.11 and MySQL 8.4 get a
    /// warning.
    ///
    /// The URL is `mysql://user:password@host:3306/database` or `mariadb://...`. Its options are
    /// `ssl-mode` (such as `disabled` or `verify-identity`), `ssl-ca`, `ssl-cert`, `ssl-key` and
    /// `socket`. Create the tables first with [`init`](crate::init()). The connections run on
    /// the caller's tokio runtime.
    ///
    /// The client library accepts no TLS provider. If the process has no default rustls provider,
    /// ring is installed as the default, unless TLS is disabled or the URL names a socket.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] for a malformed URL. [`ConnectError::Unreachable`] if the server
    /// does not answer in time, rejects the login, or lacks the tables. [`ConnectError::Unsafe`]
    /// if it is a replica, is read-only, has a table that is not InnoDB, or is older than MariaDB
    /// 10.3 or MySQL 5.7.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        let started = Instant::now();
        let opening =
            connecting::hedged(|| open_checked(&address, Tenancy::Term, &lease::STATEMENTS));
        let (connection, guarantees) =
            connecting::within(&address, address.connect_timeout, opening).await?;
        let scope = format!("database {} on {address}", quoted(address.database()));
        let tickets = TicketScope {
            kind: "mysql",
            database: address.database().to_owned(),
            namespace: String::new(),
            address: address.to_string(),
        };
        let database = Database::new(address, Kind::Lease, Some(Session::start(connection)));
        database.pool.open_row_waits_if_slow(started).await;
        let guarantees = guarantees.with_sharing(Sharing::Turnstile);
        Ok(Self(LeaseStore::with_tickets(database, guarantees, scope, tickets)))
    }
}

impl LeaseBackend for Database {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Poll, Duration::from_micros(1))
    }

    async fn execute(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let _admitted = self.pool.admit(&call).await?;
        self.pool.run(lease::start(call.lock.as_bytes(), call.request), call.time_left).await
    }

    async fn execute_shared(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let operation = Operation::new(call.lock.as_bytes(), call.request);
        let operation = operation.map_err(|error| from_dialect_error(self, error))?;
        let _admitted = self.pool.admit(&call).await?;
        Ok(shared::execute(&self.pool, operation, call.time_left).await?.0)
    }

    async fn break_reader(
        &self,
        lock: &LockName,
        token: Token,
    ) -> Result<BreakOutcome, StoreError> {
        let operation = Operation::break_reader(lock.as_bytes(), token);
        let (_, remaining) = shared::execute(self.pool.for_row_waits(), operation, None).await?;
        Ok(if remaining.is_some() {
            BreakOutcome::Freed { remaining }
        } else {
            BreakOutcome::NotHeld
        })
    }

    async fn inspect(&self, lock: &LockName) -> Result<Observation, StoreError> {
        self.pool.run(lease::inspect(lock.as_bytes()), None).await
    }
}
