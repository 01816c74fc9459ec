//! The store that uses application locks (`sp_getapplock`), which last as long as their session.

use std::time::Duration;

use tenure_core::{Failure, Nonce, Reply, RequestKind};
use tenure_dialects::sqlserver::applock::{self, Observation};
use tenure_store::{ConnectError, Inspection, LockName, StoreError, Tenancy};
use tenure_support::{
    connecting, delegate_sql_store,
    sql::{LockSession, Session, SessionLockBackend, SessionLockStore, run, unknown_state},
};
use tokio::time::Instant;

use crate::{address::Address, client::Connection, database::Database};

/// `sp_getapplock` locks with fencing tokens. Clones are cheap.
///
/// Any client that locks the same [`AppLock`](tenure_dialects::sqlserver::AppLock) name in the same
/// database contends for the lock. A lock has no TTL: all clones hold their locks in one session,
/// and lose them together when it ends.
///
/// These locks cannot be listed, because the server does not keep their full names.
#[derive(Clone, Debug)]
pub struct SqlServerAppLockStore(SessionLockStore<Database>);

delegate_sql_store!(SqlServerAppLockStore);

impl SqlServerAppLockStore {
    /// Connects and checks the database's settings.
    ///
    /// The URL is `sqlserver+applock://user:password@host:1433/database`. The options and
    /// requirements are those of [`SqlServerStore::connect`](crate::SqlServerStore::connect).
    ///
    /// # Errors
    ///
    /// Those of [`SqlServerStore::connect`](crate::SqlServerStore::connect).
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        connecting::within(&address, address.connect_timeout, async {
            let (database, guarantees) = Database::connect(&address, Tenancy::Session).await?;
            let locks = database.open().await?;
            Ok(Self(SessionLockStore::new(database, locks, guarantees, address.scope())))
        })
        .await
    }
}

impl SessionLockBackend for Database {
    type Session = AppLocks;

    /// Elections are not supported: seeing who holds an application lock needs `VIEW SERVER STATE`.
    const ELECTIONS: bool = false;

    fn connect_timeout(&self) -> Duration {
        self.pool.connector().connect_timeout
    }

    async fn open(&self) -> Result<AppLocks, ConnectError> {
        let mut connection = Connection::open(self.pool.connector()).await?;

        // Mark the session and read its ID, so that later statements can detect a replaced session.
        let id = run(&mut connection, applock::pin()).await.map_err(|error| {
            let refused = matches!(error.failure(), Failure::Refused { .. });
            ConnectError::Unreachable(if refused { error } else { StoreError::not_sent(error) })
        })?;
        Ok(AppLocks { session: Session::start_for_locks(connection), id })
    }

    async fn inspect(&self, lock: &LockName) -> Result<Inspection, StoreError> {
        match self.pool.run(applock::inspect(lock.as_bytes()), None).await? {
            Observation::Held { token, .. } => {
                Ok(Inspection::Held { token, remaining: None, holder: None })
            }
            Observation::Free => Ok(Inspection::Free),
            _ => Err(unknown_state()),
        }
    }
}

/// The session that holds the locks.
pub(crate) struct AppLocks {
    session: Session,
    /// The server's ID of the session. Each acquire checks that it runs in this one.
    id: i64,
}

impl AppLocks {
    async fn execute(&self, lock: &LockName, request: RequestKind) -> Result<Reply, StoreError> {
        let operation = applock::start_pinned(lock.as_bytes(), request, self.id);
        run(&mut self.session.channel(None), operation).await
    }
}

impl LockSession for AppLocks {
    /// The server tells apart two attempts in one session, because the counter's row records the
    /// holder's nonce.
    const DETECTS_REENTRY: bool = true;

    fn session(&self) -> &Session {
        &self.session
    }

    async fn acquire(
        &mut self,
        lock: &LockName,
        request: RequestKind,
        _: Instant,
    ) -> Result<Reply, StoreError> {
        self.execute(lock, request).await
    }

    async fn probe(
        &mut self,
        lock: &LockName,
        nonce: Nonce,
        term: Duration,
    ) -> Result<Reply, StoreError> {
        self.execute(lock, RequestKind::Renew { nonce, term }).await
    }

    async fn release(&mut self, lock: &LockName, nonce: Nonce) -> Result<Reply, StoreError> {
        self.execute(lock, RequestKind::Release { nonce }).await
    }
}
