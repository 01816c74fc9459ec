use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Nonce, Token, Waiting};
use tenure_dialects::sql::NAME_MAX;
use tenure_store::{
    Admin, AdminFuture, BreakOutcome, Call, ConnectError, Executing, Fences, Guarantees,
    HolderInfo, Inspecting, JobAttempts, Leaders, LockName, LockStatus, Page, Profile, Pruner,
    Store,
};
use tenure_support::{
    connecting,
    sql::{ReaderStore, SharedView, TableService, admin},
    timeouts,
};
use tokio::time::Instant;

use super::{backend::Backend, pool::Pool};
use crate::{address::Address, self_check::Checked, tables::delegate_tables};

/// A store that uses session-level advisory locks, with fencing tokens. Clones are cheap and share
/// their connections.
///
/// A lock is the advisory lock numbered [`Key::number`](tenure_dialects::sql::Key::number), so it
/// also excludes other clients that lock this number. It has no TTL and ends with its session.
///
/// Uncontended locks share up to four connections. Waiting takes one more connection for each lock;
/// this store's waiters for that lock are served in FIFO order. A wait of at most a second leaves
/// another connection open beside it. Each reader of a lock needs a connection of its own.
/// Calls that wait for a locked row, such as a fence's, share one more.
///
/// These locks cannot be listed, because the server does not keep their names.
#[derive(Clone)]
pub struct PostgresAdvisoryStore(Arc<Shared>);

struct Shared {
    tables: TableService<Backend>,
    guarantees: Guarantees,
    scope: String,
}

impl PostgresAdvisoryStore {
    /// Connects to the server and checks its settings.
    ///
    /// The URL is `postgres+advisory://user:password@host:5432/database`, with the options and
    /// requirements of [`PostgresStore::connect`](crate::PostgresStore::connect).
    ///
    /// # Errors
    ///
    /// Those of [`PostgresStore::connect`](crate::PostgresStore::connect). Also
    /// [`ConnectError::Unsafe`] behind a pooler in transaction or statement mode, or if another
    /// schema of the database has a token counter.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let address = Address::parse(url)?;
        let started = Instant::now();
        let connecting = Self::connect_to(address.clone());
        let store = connecting::within(&address, address.total_timeout(), connecting).await?;
        store.backend().row_waits.open_if_slow(started).await;
        Ok(store)
    }

    async fn connect_to(address: Address) -> Result<Self, ConnectError> {
        let pool = Pool::new(address);
        let Checked { guarantees, scope, .. } = pool.open_first().await?;
        let scope = scope.of_advisory_locks(pool.address());
        let tables = TableService::new(Arc::new(Backend::new(pool)));
        Ok(Self(Arc::new(Shared { tables, guarantees, scope })))
    }

    fn backend(&self) -> &Backend {
        self.0.tables.backend()
    }
}

impl Store for PostgresAdvisoryStore {
    fn profile(&self) -> Profile {
        let mut profile = Profile::new(Waiting::Block, Duration::from_millis(1));
        profile.max_name_len = Some(NAME_MAX);
        profile.reports_wait_progress = true;
        profile
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.0.scope)
    }

    fn instance(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { self.backend().execute(call, false).await.map(Into::into) })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(timeouts::reply(self.backend(), self.backend().inspect(lock)))
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(&self.0.tables)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(&self.0.tables)
    }

    fn pruner(&self) -> Option<&dyn Pruner> {
        Some(&self.0.tables)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        Some(SharedView::of(self))
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(self)
    }
}

impl ReaderStore for PostgresAdvisoryStore {
    fn execute_shared<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { self.backend().execute(call, true).await.map(Into::into) })
    }
}

impl Admin for PostgresAdvisoryStore {
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        _: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        Box::pin(admin::record_holder(self, self.backend(), lock, token, info))
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        Box::pin(admin::status(self, self.backend(), lock))
    }

    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        Box::pin(admin::list(self.backend(), prefix, cursor))
    }

    fn break_lock<'a>(&'a self, lock: &'a LockName, token: Token) -> AdminFuture<'a, BreakOutcome> {
        Box::pin(admin::break_lock(self, self.backend(), lock, token))
    }

    fn job_attempts(&self) -> Option<&dyn JobAttempts> {
        Some(self.backend())
    }
}

delegate_tables!(PostgresAdvisoryStore, |store| store.0.tables);

impl fmt::Debug for PostgresAdvisoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PostgresAdvisoryStore")
            .field("backend", self.backend())
            .field("guarantees", &self.0.guarantees)
            .finish()
    }
}
