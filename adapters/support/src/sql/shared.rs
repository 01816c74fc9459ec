use std::sync::Arc;

use tenure_store::{Call, Executing, Store, forward_store};

/// A store that has a shared mode.
pub trait ReaderStore: Store + Clone {
    /// Executes a reader's request.
    fn execute_shared<'a>(&'a self, call: Call<'a>) -> Executing<'a>;
}

/// The view that [`Store::shared`] returns, in which every request is a reader's.
#[derive(Clone, Debug)]
pub struct SharedView<S>(S);

impl<S: ReaderStore> SharedView<S> {
    /// Returns the shared view of `store`.
    pub fn of(store: &S) -> Arc<dyn Store> {
        Arc::new(Self(store.clone()))
    }
}

impl<S: ReaderStore> Store for SharedView<S> {
    forward_store! {
        profile: 0,
        guarantees: 0,
        scope: 0,
        execute: own,
        inspect: 0,
        nodes: default,
        fences: 0,
        // Leaders, renewals, permits and tickets work on exclusive leases.
        leaders: default,
        renewals: default,
        pruner: default,
        shared: 0,
        permits: default,
        // Readers must not join the local queue of the store's writers.
        instance: default,
        admin: 0,
        tickets: default,
        uses_background_thread: 0,
        is_closed: 0,
        lock_descriptor: default,
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        self.0.execute_shared(call)
    }
}
