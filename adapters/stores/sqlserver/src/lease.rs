use tenure_core::{Reply, Token, Waiting};
use tenure_dialects::{
    sql::Key,
    sqlserver::{
        TICK, applock,
        lease::{self, Observation},
    },
};
use tenure_store::{Call, ConnectError, LockName, Profile, StoreError, Tenancy};
use tenure_support::{
    connecting, delegate_sql_store,
    sql::{LeaseBackend, LeaseStore},
};
use tokio::time::Instant;

use crate::{address::Address, database::Database};

/// Leases in a SQL Server table. Clones are cheap, and share up to four connections.
/// Calls that may wait for a row, such as fence checks, share up to four more.
#[derive(Clone, Debug)]
pub struct SqlServerStore(LeaseStore<Database>);

delegate_sql_store!(SqlServerStore);

impl SqlServerStore {
    /// Connects and checks the database's settings.
    ///
    /// The URL is `sqlserver://user:password@host:1433/database` or `mssql://...`. Its options are
    /// `encrypt` (`true` by default, `strict` or `false`), `trustServerCertificate`,
    /// `hostNameInCertificate` and `serverCertificate`. Create the tables first with
    /// [`init`](crate::init()). The connections run on the caller's tokio runtime.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] for a malformed URL. [`ConnectError::Unreachable`] if the server
    /// does not answer in time, rejects the login, or lacks the tables. [`ConnectError::Unsafe`]
    /// if the database is read-only or `tempdb`, or the server is older than 2016.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        let started = Instant::now();
        let connecting = Database::connect(&address, Tenancy::Term);
        let (database, guarantees) =
            connecting::within(&address, address.connect_timeout, connecting).await?;
        database.pool.open_row_waits_if_slow(started).await;
        Ok(Self(LeaseStore::with_tickets(
            database,
            guarantees,
            address.scope(),
            address.ticket_scope(),
        )))
    }

    /// Identifies the server and database that this store is connected to.
    pub(crate) async fn place(&self) -> Result<Key, StoreError> {
        self.0.backend().pool.run(applock::place(), None).await
    }

    /// Commits the next token of a lock that a transaction holds.
    pub(crate) async fn count(&self, lock: &LockName) -> Result<Token, StoreError> {
        let pool = self.0.backend().pool.for_row_waits();
        let count = pool.run(applock::count(lock.as_bytes()), None).await?;
        let token = u64::try_from(count).ok().and_then(Token::new);
        token.ok_or_else(|| StoreError::unknown("the token counter is not a positive number"))
    }
}

impl LeaseBackend for Database {
    fn profile(&self) -> Profile {
        Profile::new(Waiting::Poll, TICK)
    }

    async fn execute(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let _admitted = self.pool.admit(&call).await?;
        self.pool.run(lease::start(call.lock.as_bytes(), call.request), call.time_left).await
    }

    async fn inspect(&self, lock: &LockName) -> Result<Observation, StoreError> {
        self.pool.run(lease::inspect(lock.as_bytes()), None).await
    }
}
