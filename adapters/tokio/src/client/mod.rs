//! A store that lives on Tenure's thread.

mod connection;
mod forward;

#[cfg(unix)]
use std::os::fd::OwnedFd;
use std::{fmt, sync::Arc};

use tenure_store::{
    Call, ConnectError, Executing, Fences, Guarantees, Inspecting, Leaders, LockName, Nodes,
    Profile, Pruner, Renewals, Store,
};

use self::connection::Connection;
pub(crate) use self::connection::Opener;

/// A [`Store`] whose connections and renewals live on Tenure's own thread, returned by
/// [`connect`](crate::connect).
///
/// Any executor can await its locks, fences and elections, and work that blocks the executor does not
/// delay a renewal. It is cheap to clone, and its clones share their connections.
///
/// # Fork
///
/// In a forked child, the client and its locks connect again on first use. The child never renews or
/// releases a lease of its parent: there, such a guard reports
/// [`LossReason::Forked`](crate::LossReason::Forked). The child does keep copies of the parent's
/// descriptors open, so if the parent crashes, its session locks last until the child exits.
#[derive(Clone)]
pub struct Client {
    connection: Arc<Connection>,
}

impl Client {
    pub(crate) async fn open(opener: Opener) -> Result<Self, ConnectError> {
        Ok(Self { connection: Connection::open(opener).await? })
    }
}

impl Store for Client {
    fn profile(&self) -> Profile {
        self.connection.description.profile
    }

    fn guarantees(&self) -> &Guarantees {
        &self.connection.description.guarantees
    }

    fn scope(&self) -> Option<&str> {
        self.connection.description.scope.as_deref()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        self.connection.execute(call)
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        self.connection.inspect(lock)
    }

    fn nodes(&self) -> Option<&dyn Nodes> {
        self.connection.description.nodes.map(|_| &*self.connection as _)
    }

    fn fences(&self) -> Option<&dyn Fences> {
        self.connection.description.has_fences.then_some(&*self.connection as _)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        self.connection.description.has_leaders.then_some(&*self.connection as _)
    }

    fn renewals(&self) -> Option<Arc<dyn Renewals>> {
        self.connection.description.has_renewals.then(|| Arc::clone(&self.connection) as _)
    }

    fn pruner(&self) -> Option<&dyn Pruner> {
        self.connection.description.has_pruner.then_some(&*self.connection as _)
    }

    fn uses_background_thread(&self) -> bool {
        true
    }

    #[cfg(unix)]
    fn lock_descriptor(
        &self,
        lock: &LockName,
    ) -> Result<Option<OwnedFd>, tenure_store::StoreError> {
        self.connection.store().map_or(Ok(None), |store| store.lock_descriptor(lock))
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut tuple = f.debug_tuple("Client");
        match self.connection.store() {
            Some(store) => tuple.field(store).finish(),
            None => tuple.finish_non_exhaustive(),
        }
    }
}
