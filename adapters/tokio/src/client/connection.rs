use std::{
    pin::Pin,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use tenure_store::{ConnectError, ErrorKind, Guarantees, Profile, Store, StoreError};
use tenure_support::{ConnectGate, timeouts};

use crate::process::{fork::PerProcess, thread};

/// Opens a store. It is called once in each process that uses the client.
pub(crate) type Opener = Box<dyn Fn() -> Opening + Send + Sync>;

type Opening = Pin<Box<dyn Future<Output = Result<Arc<dyn Store>, ConnectError>> + Send>>;

/// The store behind a client, which each process opens for itself.
pub(super) struct Connection {
    pub(super) description: Description,
    opener: Opener,
    slot: PerProcess<Slot>,
    this: Weak<Self>,
}

/// What the store said about itself when it was first opened.
#[derive(Clone)]
pub(super) struct Description {
    pub(super) profile: Profile,
    pub(super) guarantees: Guarantees,
    pub(super) scope: Option<String>,
    pub(super) nodes: Option<u8>,
    pub(super) has_fences: bool,
    pub(super) has_leaders: bool,
    pub(super) has_renewals: bool,
    pub(super) has_pruner: bool,
    pub(super) has_admin: bool,
    /// The description of the store's shared view, if it has one.
    shared: Option<Box<Self>>,
}

#[derive(Default)]
struct Slot {
    store: OnceLock<Arc<dyn Store>>,
    gate: ConnectGate,
}

impl Connection {
    pub(super) async fn open(opener: Opener) -> Result<Arc<Self>, ConnectError> {
        let opening = async move {
            let store = opener().await?;
            let shared = store.shared().map(|view| Box::new(Description::of(&*view)));
            let description = Description { shared, ..Description::of(&*store) };
            Ok(Self::new(description, opener, Some(store)))
        };
        thread::run(opening).await.map_err(ConnectError::Unreachable)?
    }

    fn new(description: Description, opener: Opener, store: Option<Arc<dyn Store>>) -> Arc<Self> {
        let slot = PerProcess::<Slot>::new();
        if let Some(store) = store {
            slot.get().store.get_or_init(|| store);
        }
        Arc::new_cyclic(|this| Self { description, opener, slot, this: this.clone() })
    }

    /// Returns the connection to the store's shared view. A forked child opens it through this one.
    pub(super) fn shared_view(&self) -> Option<Arc<Self>> {
        let (description, this) = (self.description.shared.clone()?, self.to_arc()?);
        let opener: Opener = Box::new(move || {
            let this = Arc::clone(&this);
            Box::pin(async move {
                let store = this.get_or_open(None).await.map_err(ConnectError::Unreachable)?;
                let gone = || StoreError::unsupported("the store no longer has a shared mode");
                store.shared().ok_or_else(|| ConnectError::Unreachable(gone()))
            })
        });
        Some(Self::new(*description, opener, self.store().and_then(|store| store.shared())))
    }

    pub(super) fn to_arc(&self) -> Option<Arc<Self>> {
        self.this.upgrade()
    }

    /// Returns the store, if this process has opened it.
    pub(super) fn store(&self) -> Option<&Arc<dyn Store>> {
        self.slot.get().store.get()
    }

    /// Returns the store, if the caller can use it directly.
    pub(super) fn local_store(&self) -> Option<&Arc<dyn Store>> {
        self.store().filter(|_| thread::is_current())
    }

    /// Runs a request that has `time_left` on Tenure's thread, and opens the store if necessary.
    pub(super) async fn run<T, E, F>(
        &self,
        time_left: Option<Duration>,
        request: impl FnOnce(Arc<dyn Store>) -> F + Send + 'static,
    ) -> Result<T, E>
    where
        T: Send + 'static,
        E: From<StoreError> + Send + 'static,
        F: Future<Output = Result<T, E>> + Send,
    {
        let this = self.to_arc().ok_or_else(|| StoreError::not_sent("the client is closed"))?;
        thread::run(async move { request(this.get_or_open(time_left).await?).await }).await?
    }

    async fn get_or_open(
        self: Arc<Self>,
        time_left: Option<Duration>,
    ) -> Result<Arc<dyn Store>, StoreError> {
        let limit = timeouts::before_sending(time_left);
        let (existing, open) = (|| self.store().cloned(), || Arc::clone(&self).open_again());
        self.slot.get().gate.get_or_open("the store", limit, existing, open).await
    }

    async fn open_again(self: Arc<Self>) -> Result<Arc<dyn Store>, StoreError> {
        let store = (self.opener)().await.map_err(|error| {
            let (kind, code) = (error.kind(), error.code().map(str::to_owned));
            let text = format!("cannot connect again after a fork: {error}");
            let temporary = error.is_temporary();
            let error =
                if temporary { StoreError::not_sent(text) } else { StoreError::refused(text) };
            code.into_iter().fold(error.with_kind(kind), StoreError::with_code)
        })?;
        // A relative path, for example, may now lead to a folder whose locks exclude nobody.
        if store.scope() != self.description.scope.as_deref() {
            let text = "after a fork, the address leads to another store than in the parent";
            return Err(StoreError::refused(text).with_kind(ErrorKind::InvalidAddress));
        }
        Ok(Arc::clone(self.slot.get().store.get_or_init(|| store)))
    }
}

impl Description {
    fn of(store: &dyn Store) -> Self {
        Self {
            profile: store.profile(),
            guarantees: store.guarantees().clone(),
            scope: store.scope().map(str::to_owned),
            nodes: store.nodes().map(|nodes| nodes.count()),
            has_fences: store.fences().is_some(),
            has_leaders: store.leaders().is_some(),
            has_renewals: store.renewals().is_some(),
            has_pruner: store.pruner().is_some(),
            has_admin: store.admin().is_some(),
            shared: None,
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        // A store may need its runtime to close its connections.
        if let Some(store) = self.store.take()
            && let Ok(runtime) = thread::runtime()
        {
            runtime.spawn(async move { drop(store) });
        }
    }
}
