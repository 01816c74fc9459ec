//! The generic store for locks that a database holds for as long as a session lasts.

use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Nonce, Reply, RequestKind, Token, Waiting};
use tenure_dialects::sql::NAME_MAX;
use tenure_store::{
    Admin, AdminFuture, BreakOutcome, Call, ConnectError, Executing, Fences, Guarantees,
    HolderInfo, Inspecting, Inspection, Leaders, LockName, LockStatus, Page, Profile, Pruner,
    Store, StoreError,
};
use tokio::time::timeout;

use super::{
    admin,
    connect::reconnect_error,
    lock_task::{LockSession, LockTask},
    tables::{TableService, Tables},
};
use crate::{
    connecting,
    reconnect::{Connector, Reconnecting},
    timeouts,
};

/// A database whose own locks belong to a session.
pub trait SessionLockBackend: Tables {
    /// The session that holds the locks.
    type Session: LockSession;

    /// Whether these locks support elections.
    const ELECTIONS: bool;

    /// Opens and checks a session for locks.
    fn open(&self) -> impl Future<Output = Result<Self::Session, ConnectError>> + Send;

    /// Returns the address's `connect_timeout`.
    #[doc(hidden)]
    fn connect_timeout(&self) -> Duration {
        connecting::TIMEOUT
    }

    /// Reads the state of a lock, in another session. The store limits the call to
    /// [`timeouts::DEFAULT`].
    fn inspect(
        &self,
        lock: &LockName,
    ) -> impl Future<Output = Result<Inspection, StoreError>> + Send;
}

/// A store that holds all its locks in one session. Clones are cheap, and share that session.
pub struct SessionLockStore<B: SessionLockBackend>(Arc<Shared<B>>);

struct Shared<B: SessionLockBackend> {
    locks: Reconnecting<LockConnector<B>>,
    tables: TableService<B>,
    guarantees: Guarantees,
    scope: String,
    profile: Profile,
}

struct LockConnector<B>(Arc<B>);

impl<B: SessionLockBackend> SessionLockStore<B> {
    /// Creates the store from its first session and the result of the self-check.
    pub fn new(backend: B, first: B::Session, guarantees: Guarantees, scope: String) -> Self {
        let mut profile = Profile::new(Waiting::Poll, Duration::from_millis(1));
        profile.max_grace = first.session().timing.max_grace;
        let backend = Arc::new(backend);
        let connector = LockConnector(Arc::clone(&backend));
        let locks = Reconnecting::with_connection(connector, LockTask::start(first));
        let tables = TableService::new(backend);
        Self(Arc::new(Shared { locks, tables, guarantees, scope, profile }))
    }

    async fn run(&self, call: Call<'_>) -> Result<Reply, StoreError> {
        let Shared { locks, tables, .. } = &*self.0;
        if let RequestKind::Acquire { .. } = call.request {
            return locks.get(call.time_left).await?.execute(tables.backend(), &call).await;
        }

        // Other requests concern a lock that was granted. If its session has ended, so has the
        // lock.
        let disconnects = matches!(call.request, RequestKind::Disconnect { .. });
        let Some(task) = locks.current() else {
            return Ok(if disconnects { Reply::Released } else { Reply::Gone });
        };
        let executing = task.execute(tables.backend(), &call);
        if !disconnects {
            return executing.await;
        }

        // A disconnect must end the lock. If it fails or times out, the whole session is closed.
        if !matches!(timeout(timeouts::before_sending(call.time_left), executing).await, Ok(Ok(_)))
        {
            task.close();
        }
        Ok(Reply::Released)
    }
}

impl<B: SessionLockBackend> Store for SessionLockStore<B> {
    fn profile(&self) -> Profile {
        let mut profile = self.0.profile;
        profile.max_name_len = Some(NAME_MAX);
        profile.max_value_len = B::MAX_VALUE_LEN;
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
        Box::pin(async move { self.run(call).await.map(Into::into) })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        let backend = self.0.tables.backend();
        Box::pin(timeouts::reply(backend, backend.inspect(lock)))
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(&self.0.tables)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        B::ELECTIONS.then_some(&self.0.tables)
    }

    fn pruner(&self) -> Option<&dyn Pruner> {
        Some(&self.0.tables)
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(self)
    }
}

impl<B: SessionLockBackend> Admin for SessionLockStore<B> {
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        _: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        Box::pin(admin::record_holder(self, &**self.0.tables.backend(), lock, token, info))
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        Box::pin(admin::status(self, &**self.0.tables.backend(), lock))
    }

    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        Box::pin(admin::list(&**self.0.tables.backend(), prefix, cursor))
    }

    fn break_lock<'a>(&'a self, lock: &'a LockName, token: Token) -> AdminFuture<'a, BreakOutcome> {
        Box::pin(admin::break_lock(self, &**self.0.tables.backend(), lock, token))
    }
}

impl<B: SessionLockBackend> Connector for LockConnector<B> {
    type Connection = LockTask;

    async fn connect(&self) -> Result<LockTask, StoreError> {
        self.0.open().await.map(LockTask::start).map_err(|error| reconnect_error(self, error))
    }

    fn connect_timeout(&self) -> Duration {
        self.0.connect_timeout()
    }

    fn is_healthy(task: &LockTask) -> bool {
        task.is_running()
    }
}

impl<B: fmt::Display> fmt::Display for LockConnector<B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<B: SessionLockBackend> Clone for SessionLockStore<B> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<B: SessionLockBackend> fmt::Debug for SessionLockStore<B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SessionLockStore")
            .field("address", &format_args!("{}", self.0.tables.backend()))
            .field("guarantees", &self.0.guarantees)
            .finish_non_exhaustive()
    }
}
