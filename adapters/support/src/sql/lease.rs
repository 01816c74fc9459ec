//! The generic store for leases that are rows of an SQL table.

use std::{fmt, future::ready, sync::Arc, time::Duration};

use tenure_core::{Detached, Nonce, Refusal, Reply, RequestKind, Token};
// The three SQL dialects export the same type.
use tenure_dialects::mysql::lease::Observation;
use tenure_dialects::{
    readers::MAX_READERS,
    sql::{Key, NAME_MAX},
};
use tenure_store::{
    Admin, AdminFuture, Answer, BreakOutcome, Call, DefaultRecords, Executing, Fences, Guarantees,
    HolderInfo, Inspecting, Inspection, JobAttempts, Leaders, LockName, LockStatus, Notices, Page,
    Permits, Profile, Pruner, Renewals, Sharing, Store, StoreError, TicketScope, Tickets,
};

use super::{
    admin,
    error::unknown_state,
    shared::{ReaderStore, SharedView},
    tables::{TableService, Tables, retry},
};
use crate::timeouts;

/// A database's lease table.
pub trait LeaseBackend: Tables {
    /// Returns the waiting mode and the resolution of the server's clock.
    fn profile(&self) -> Profile;

    /// Executes a state machine's request. Watches, batching and admission control belong here.
    fn execute(&self, call: Call<'_>) -> impl Future<Output = Result<Reply, StoreError>> + Send;

    /// Returns the cause of a refusal by [`execute`](Self::execute), if the store has reservations.
    #[doc(hidden)]
    fn refusal(&self, _: Reply) -> Refusal {
        Refusal::Held
    }

    /// Executes a reader's request. It is called only if the store's guarantees have a shared mode.
    fn execute_shared(
        &self,
        _: Call<'_>,
    ) -> impl Future<Output = Result<Reply, StoreError>> + Send {
        ready(Err(StoreError::unsupported("this store has no shared mode")))
    }

    /// Returns the backend's way to acquire a semaphore's permit in one request, if it has one.
    /// That is used only if the store has a shared mode.
    #[doc(hidden)]
    fn permits(&self) -> Option<&dyn Permits> {
        None
    }

    /// Removes the reader with `token`, if there is one.
    fn break_reader(
        &self,
        _lock: &LockName,
        _token: Token,
    ) -> impl Future<Output = Result<BreakOutcome, StoreError>> + Send {
        ready(Ok(BreakOutcome::NotHeld))
    }

    /// Reads the state of a lease. The store limits the call to [`timeouts::DEFAULT`].
    fn inspect(
        &self,
        lock: &LockName,
    ) -> impl Future<Output = Result<Observation, StoreError>> + Send;

    /// Returns where long leases record their holders by default, if they do.
    #[doc(hidden)]
    fn default_records(&self) -> Option<&dyn DefaultRecords> {
        None
    }

    /// Returns where scheduled jobs keep their last attempts, if they do.
    #[doc(hidden)]
    fn job_attempts(&self) -> Option<&dyn JobAttempts> {
        None
    }

    /// Returns the batch renewer, if there is one. It must be the same for every call.
    fn renewals(self: &Arc<Self>) -> Option<Arc<dyn Renewals>> {
        None
    }
}

/// A store that keeps leases in an SQL table. Clones are cheap, and share the backend.
pub struct LeaseStore<B>(Arc<Shared<B>>);

struct Shared<B> {
    tables: TableService<B>,
    guarantees: Guarantees,
    scope: String,
    tickets: Option<TableTickets<B>>,
}

struct TableTickets<B> {
    backend: Arc<B>,
    ticket_scope: TicketScope,
}

impl<B> LeaseStore<B> {
    /// Creates the store from a connected backend and the result of its self-check.
    pub fn new(backend: impl Into<Arc<B>>, guarantees: Guarantees, scope: String) -> Self {
        let tables = TableService::new(backend.into());
        Self(Arc::new(Shared { tables, guarantees, scope, tickets: None }))
    }

    /// Like [`new`](Self::new), for a store that supports tickets. Its renewals must never shorten a
    /// lease.
    pub fn with_tickets(
        backend: impl Into<Arc<B>>,
        guarantees: Guarantees,
        scope: String,
        ticket_scope: TicketScope,
    ) -> Self {
        let tables = TableService::new(backend.into());
        let tickets = Some(TableTickets { backend: Arc::clone(tables.backend()), ticket_scope });
        Self(Arc::new(Shared { tables, guarantees, scope, tickets }))
    }

    /// Returns the backend.
    #[must_use]
    pub fn backend(&self) -> &Arc<B> {
        self.0.tables.backend()
    }

    /// Returns the store's fences, leaders and pruner.
    #[must_use]
    pub fn tables(&self) -> &TableService<B> {
        &self.0.tables
    }
}

impl<B: LeaseBackend> Store for LeaseStore<B> {
    fn profile(&self) -> Profile {
        let mut profile = self.backend().profile();
        profile.max_readers = MAX_READERS.try_into().ok();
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
        Box::pin(async move {
            let reply = self.backend().execute(call).await?;
            Ok(Answer::explained(reply, self.backend().refusal(reply)))
        })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(async move {
            match timeouts::reply(self.backend(), self.backend().inspect(lock)).await? {
                Observation::Held { shared: true, .. } => {
                    let key = Key::of(lock.as_bytes());
                    let readers = admin::readers(&**self.backend(), key, key).await?.pop();
                    Ok(readers.map_or(Inspection::Free, |(_, readers)| readers))
                }
                Observation::Held { token, remaining, .. } => Ok(Inspection::Held {
                    token: Some(token),
                    remaining: Some(remaining),
                    holder: None,
                }),
                Observation::Free => Ok(Inspection::Free),
                _ => Err(unknown_state()),
            }
        })
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self.tables())
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self.tables())
    }

    fn renewals(&self) -> Option<Arc<dyn Renewals>> {
        self.backend().renewals()
    }

    fn pruner(&self) -> Option<&dyn Pruner> {
        Some(self.tables())
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        (self.0.guarantees.sharing != Sharing::None).then(|| SharedView::of(self))
    }

    fn permits(&self) -> Option<&dyn Permits> {
        if self.0.guarantees.sharing == Sharing::None { None } else { self.backend().permits() }
    }

    fn tickets(&self) -> Option<&dyn Tickets> {
        Some(self.0.tickets.as_ref()?)
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(self)
    }
}

impl<B: LeaseBackend> Tickets for TableTickets<B> {
    fn ticket_scope(&self) -> &TicketScope {
        &self.ticket_scope
    }

    fn extend_grant<'a>(
        &'a self,
        lock: &'a LockName,
        grant: Detached,
        ttl: Duration,
    ) -> AdminFuture<'a, Option<Duration>> {
        Box::pin(async move {
            let request = RequestKind::Renew { nonce: grant.nonce, term: ttl };
            let notices = &Notices::new(drop);
            let call = Call { lock, request, time_left: Some(timeouts::DEFAULT), notices };
            if self.backend.execute(call).await? == Reply::Gone {
                return Ok(None);
            }
            Ok(self.backend.inspect(lock).await?.extended(grant.token, ttl))
        })
    }
}

impl<B: LeaseBackend> ReaderStore for LeaseStore<B> {
    fn execute_shared<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { self.backend().execute_shared(call).await.map(Into::into) })
    }
}

impl<B: LeaseBackend> Admin for LeaseStore<B> {
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        _: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        Box::pin(admin::record_holder(self, &**self.backend(), lock, token, info))
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        Box::pin(admin::status(self, &**self.backend(), lock))
    }

    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        Box::pin(admin::list(&**self.backend(), prefix, cursor))
    }

    fn break_lock<'a>(&'a self, lock: &'a LockName, token: Token) -> AdminFuture<'a, BreakOutcome> {
        Box::pin(async move {
            let backend = &**self.backend();
            // A token never changes its mode, so the inspection only selects the statement.
            if let Inspection::Shared { .. } = self.inspect(lock).await? {
                return retry(backend, || backend.break_reader(lock, token)).await;
            }
            admin::break_lock(self, backend, lock, token).await
        })
    }

    fn default_records(&self) -> Option<&dyn DefaultRecords> {
        self.backend().default_records()
    }

    fn job_attempts(&self) -> Option<&dyn JobAttempts> {
        self.backend().job_attempts()
    }
}

impl<B> Clone for LeaseStore<B> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<B: fmt::Display> fmt::Debug for LeaseStore<B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LeaseStore")
            .field("address", &format_args!("{}", self.backend()))
            .field("guarantees", &self.0.guarantees)
            .finish_non_exhaustive()
    }
}
