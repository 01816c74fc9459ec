use std::{fmt, sync::Arc};

use tenure_core::Reply;
// The three SQL dialects export the same type.
use tenure_dialects::mysql::lease::Sight;
use tenure_store::{
    Call, Executing, Fences, Guarantees, Inspecting, Inspection, Leaders, LockName, Profile,
    Pruner, Renewals, Store, StoreError,
};

use super::{
    error::unknown_state,
    tables::{TableService, Tables},
};
use crate::timeouts;

/// A database's lease table.
pub trait LeaseBackend: Tables {
    /// Returns the waiting mode and the resolution of the server's clock.
    fn profile(&self) -> Profile;

    /// Executes a state machine's request. Watches, batching and admission control belong here.
    fn execute(&self, call: Call<'_>) -> impl Future<Output = Result<Reply, StoreError>> + Send;

    /// Reads the state of a lease. The store limits the call to [`timeouts::DEFAULT`].
    fn inspect(&self, lock: &LockName) -> impl Future<Output = Result<Sight, StoreError>> + Send;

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
}

impl<B> LeaseStore<B> {
    /// Creates the store from a connected backend and the result of its self-check.
    pub fn new(backend: impl Into<Arc<B>>, guarantees: Guarantees, scope: String) -> Self {
        Self(Arc::new(Shared { tables: TableService::new(backend.into()), guarantees, scope }))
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
        self.backend().profile()
    }

    fn guarantees(&self) -> &Guarantees {
        &self.0.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.0.scope)
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move { self.backend().execute(call).await.map(Into::into) })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(async move {
            match timeouts::reply(self.backend(), self.backend().inspect(lock)).await? {
                Sight::Held { token, remaining, .. } => Ok(Inspection::Held {
                    token: Some(token),
                    remaining: Some(remaining),
                    holder: None,
                }),
                Sight::Free => Ok(Inspection::Free),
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
