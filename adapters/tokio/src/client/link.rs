//! Owns the store behind a `Client`. Each process opens its own store, also after a fork, and
//! closing the client drops it.

use std::{
    pin::Pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tenure_store::{ConnectError, ErrorKind, Store, StoreError};
use tenure_support::{ConnectGate, locked, timeouts};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::{
    driver::end_leases_of_closed_stores,
    local_queue,
    process::{fork::PerProcess, thread},
    store_call, warnings,
};

/// Opens a store. It is called once in each process that uses the client.
pub(crate) type Opener = Box<dyn Fn() -> Opening + Send + Sync>;

type Opening = Pin<Box<dyn Future<Output = Result<Arc<dyn Store>, ConnectError>> + Send>>;

/// Which interface of the store a request uses: the one for exclusive locks, or for readers.
#[derive(Clone, Copy)]
pub(super) enum View {
    Exclusive,
    Shared,
}

/// The store's only long-lived owner. Closing can therefore drop the store, even if the application
/// still has locks and guards.
pub(super) struct Link {
    opener: Opener,
    scope: Option<String>,
    /// Whether closing has begun. A forked child inherits it.
    closed: AtomicBool,
    slot: PerProcess<Slot>,
}

/// The state of a [`Link`] in one process.
#[derive(Default)]
struct Slot {
    views: Mutex<Option<Views>>,
    gate: ConnectGate,
    /// Cancelled when closing begins. This ends the batches of renewals, which no single lease can
    /// cancel.
    closing: CancellationToken,
    /// Cancelled when closing ends. This ends the requests in flight, each of which keeps the store
    /// alive.
    disconnected: CancellationToken,
}

struct Views {
    exclusive: Arc<dyn Store>,
    shared: Option<Arc<dyn Store>>,
}

impl Link {
    pub(super) fn new(opener: Opener, store: Arc<dyn Store>) -> Self {
        let scope = store.scope().map(str::to_owned);
        let link = Self { opener, scope, closed: AtomicBool::new(false), slot: PerProcess::new() };
        link.install(store);
        link
    }

    /// Returns the store, if it is open in this process.
    pub(super) fn store(&self, view: View) -> Option<Arc<dyn Store>> {
        let views = locked(&self.slot.get().views);
        match view {
            View::Exclusive => Some(Arc::clone(&views.as_ref()?.exclusive)),
            View::Shared => views.as_ref()?.shared.clone(),
        }
    }

    /// Returns the store, which a forked child must open first.
    pub(super) async fn get_or_open(
        self: &Arc<Self>,
        view: View,
        time_left: Option<Duration>,
    ) -> Result<Arc<dyn Store>, StoreError> {
        if let Some(store) = self.store(view) {
            return Ok(store);
        }
        if self.is_closed() {
            return Err(store_call::closed());
        }

        let limit = timeouts::before_sending(time_left);
        let existing = || self.store(View::Exclusive).map(drop);
        let open = || Arc::clone(self).open_again();
        self.slot.get().gate.get_or_open("the store", limit, existing, open).await?;
        self.store(view).ok_or_else(|| {
            if self.is_closed() {
                store_call::closed()
            } else {
                StoreError::unsupported("the store no longer has a shared mode")
            }
        })
    }

    /// Runs a request, unless the store is closed first. It takes a function, because a future that
    /// is passed in would be stored twice.
    pub(super) async fn until_closed<F: Future>(
        &self,
        request: impl FnOnce() -> F,
    ) -> Result<F::Output, StoreError> {
        tokio::select! {
            biased;
            output = request() => Ok(output),
            () = self.slot.get().disconnected.cancelled() => {
                let text = "the store was closed before it answered";
                Err(StoreError::unknown(text).with_kind(ErrorKind::Closed))
            }
        }
    }

    /// Runs a request, unless closing has begun or begins first.
    pub(super) async fn until_closing<F: Future>(&self, request: F) -> Option<F::Output> {
        tokio::select! {
            biased;
            () = self.slot.get().closing.cancelled() => None,
            output = request => Some(output),
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }

    /// Begins to close the store, and returns a future that waits for the end.
    pub(super) fn close(self: &Arc<Self>) -> impl Future<Output = ()> + Send + use<> {
        self.closed.store(true, Ordering::Relaxed);
        self.slot.get().closing.cancel();

        let this = Arc::clone(self);
        let closing = thread::run_to_end(async move {
            local_queue::wake_all();
            // This comes before the disconnect, because a session lock ends with its connection.
            end_leases_of_closed_stores().await;

            let slot = this.slot.get();
            let views = locked(&slot.views).take();
            slot.disconnected.cancel();
            drop(views);

            // The tasks that own the sockets must run to drop them.
            sleep(Duration::from_millis(1)).await;
        });
        // If the thread cannot start, this process has opened nothing.
        async { drop(closing.await) }
    }

    /// Opens the store in a forked child.
    async fn open_again(self: Arc<Self>) -> Result<(), StoreError> {
        let store = (self.opener)().await.map_err(|error| reconnect_error(&error))?;

        // A symbolic link, for example, may now lead to a folder whose locks exclude nobody.
        if store.scope() != self.scope.as_deref() {
            let text = "after a fork, the address leads to another store than in the parent";
            return Err(StoreError::refused(text).with_kind(ErrorKind::InvalidAddress));
        }
        if !self.is_closed() {
            self.install(store);
        }
        Ok(())
    }

    fn install(&self, store: Arc<dyn Store>) {
        warnings::log(&*store);
        let views = Views { shared: store.shared(), exclusive: store };
        *locked(&self.slot.get().views) = Some(views);
    }
}

/// Converts a forked child's failure to connect into a request's error, with the same kind and
/// code.
fn reconnect_error(cause: &ConnectError) -> StoreError {
    let text = format!("cannot connect again after a fork: {cause}");
    let error =
        if cause.is_temporary() { StoreError::not_sent(text) } else { StoreError::refused(text) };
    let error = error.with_kind(cause.kind());
    match cause.code() {
        Some(code) => error.with_code(code.to_owned()),
        None => error,
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let views = locked(&self.views).take();
        // A store may need its runtime to close its connections.
        if let Some(views) = views
            && let Ok(runtime) = thread::runtime()
        {
            runtime.spawn(async move { drop(views) });
        }
    }
}
