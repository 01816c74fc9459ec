//! Logs the self-check's warnings, once for each store and process.

use std::{
    collections::HashSet,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    sync::Mutex,
};

use tenure_store::Store;
use tenure_support::locked;
use tracing::Level;

use crate::process::fork::PerProcess;

/// The target of the events, by which an application can filter them.
const TARGET: &str = "tenure::self_check";

/// The hashes of the warnings that have been logged.
static LOGGED: PerProcess<Mutex<HashSet<u64>>> = PerProcess::new();

/// Logs those warnings of `store` that this process has not yet logged for its scope.
pub(crate) fn log(store: &dyn Store) {
    let scope = store.scope();
    for finding in &store.guarantees().findings {
        // A warning that no subscriber received is repeated when there is one.
        let is_received = tracing::event_enabled!(target: TARGET, Level::WARN);
        let mut hasher = DefaultHasher::new();
        (scope, &finding.text, is_received).hash(&mut hasher);

        let is_new = locked(LOGGED.get()).insert(hasher.finish());
        if is_new {
            tracing::warn!(target: TARGET, scope, "{finding}");
        }
    }
}

#[cfg(test)]
mod tests {
    use tenure_memory::MemoryStore;
    use tenure_store::{Call, Executing, Finding, Guarantees, Inspecting, LockName, Profile};
    use tenure_support::events;

    use super::*;
    use crate::{Lock, connect_with};

    const WARNING: &str = "this store evicts locks";

    /// The scope of each event with that warning.
    static SCOPES: Mutex<Vec<String>> = Mutex::new(Vec::new());

    /// A store whose self-check has one warning.
    #[derive(Debug)]
    struct Evicting {
        store: MemoryStore,
        scope: &'static str,
        guarantees: Guarantees,
    }

    impl Evicting {
        fn new(scope: &'static str) -> Self {
            let store = MemoryStore::new();
            let mut guarantees = store.guarantees().clone();
            guarantees.findings.push(Finding::new(WARNING));
            Self { store, scope, guarantees }
        }
    }

    impl Store for Evicting {
        fn profile(&self) -> Profile {
            self.store.profile()
        }

        fn guarantees(&self) -> &Guarantees {
            &self.guarantees
        }

        fn scope(&self) -> Option<&str> {
            Some(self.scope)
        }

        fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
            self.store.execute(call)
        }

        fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
            self.store.inspect(lock)
        }
    }

    fn keep(record: events::Record) {
        if record.message == WARNING {
            locked(&SCOPES).extend(record.fields.into_iter().map(|(_, scope)| scope));
        }
    }

    #[tokio::test]
    async fn a_subscriber_gets_each_stores_warning_once() {
        let connect = |scope| connect_with(move || async move { Ok(Evicting::new(scope)) });
        // This warning is logged before there is a subscriber, so it must be repeated later.
        connect("first").await.unwrap();
        events::forward(|level, _| level == Level::WARN, keep);

        for scope in ["first", "second", "first"] {
            connect(scope).await.unwrap();
        }
        for scope in ["constructed", "constructed", "second"] {
            Lock::new(Evicting::new(scope), "n").unwrap();
        }
        crate::blocking::Lock::new(Evicting::new("blocking"), "n").unwrap();
        assert_eq!(*locked(&SCOPES), ["first", "second", "constructed", "blocking"]);
    }
}
