use std::sync::Arc;

use tenure_store::{
    Admin, Call, Executing, Fences, Guarantees, Inspecting, LockName, Profile, Store,
};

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
    fn profile(&self) -> Profile {
        self.0.profile()
    }

    fn guarantees(&self) -> &Guarantees {
        self.0.guarantees()
    }

    fn scope(&self) -> Option<&str> {
        self.0.scope()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        self.0.execute_shared(call)
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        self.0.inspect(lock)
    }

    fn fences(&self) -> Option<&dyn Fences> {
        self.0.fences()
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        self.0.shared()
    }

    fn admin(&self) -> Option<&dyn Admin> {
        self.0.admin()
    }
}
