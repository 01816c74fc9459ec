//! Makes the closing of a store wait for work that must still reach it.

use std::sync::{Arc, Mutex, Weak};

use tenure_store::Store;
use tenure_support::locked;

use super::fork::PerProcess;

/// A registered [`DelayClose`]. It can be upgraded for as long as that exists.
type Delay = Weak<Arc<dyn Store>>;

static DELAYS: PerProcess<Mutex<Vec<Delay>>> = PerProcess::new();

/// A guard that makes the closing of a store wait until the guard is dropped. Closing waits no
/// longer for it than for a release.
pub(crate) struct DelayClose {
    /// The outer `Arc` exists only so that [`DELAYS`] can tell when this guard is dropped.
    _store: Arc<Arc<dyn Store>>,
}

impl DelayClose {
    pub(crate) fn of(store: &Arc<dyn Store>) -> Self {
        let store = Arc::new(Arc::clone(store));
        let mut delays = locked(DELAYS.get());
        delays.retain(|delay| delay.strong_count() > 0);
        delays.push(Arc::downgrade(&store));
        Self { _store: store }
    }
}

/// Returns whether a closed store still has a [`DelayClose`].
pub(crate) fn is_delayed() -> bool {
    locked(DELAYS.get()).iter().filter_map(Weak::upgrade).any(|store| store.is_closed())
}
