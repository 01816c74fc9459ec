//! Decides whether an overdue wait is logged: once for a lock's crowd, and within the limit.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, Ordering},
};

use tenure_core::Access;
use tenure_support::{locked, long_waits::admit_warning};
use tokio::spawn;

use super::warning::{self, Wanted};
use crate::{
    contention::{Key, Registered, Registry},
    context::LockContext,
};

/// The locks that have overdue waiters, each with whether one of those has been counted.
static CROWDS: Registry<AtomicBool> = Registry::new();

/// One request that waits.
pub(super) struct Waiter {
    state: Mutex<State>,
}

struct State {
    lock: Arc<LockContext>,
    wanted: Wanted,
    /// Keeps the lock's other waiters silent, once this one is overdue.
    crowd: Option<Arc<Registered<AtomicBool>>>,
}

impl Waiter {
    pub(super) fn new(lock: &Arc<LockContext>) -> Self {
        let state = State { lock: Arc::clone(lock), wanted: Wanted::Exclusive, crowd: None };
        Self { state: Mutex::new(state) }
    }

    pub(super) fn waits_for(&self, lock: &Arc<LockContext>, wanted: Wanted) {
        let mut state = locked(&self.state);
        state.lock = Arc::clone(lock);
        state.wanted = wanted;
    }

    /// Starts the warning, unless it is left out. It must be called within a runtime.
    pub(super) fn become_overdue(&self) {
        let mut state = locked(&self.state);
        let crowd = CROWDS.open(Key::new(&state.lock, Access::Exclusive), AtomicBool::default);
        let is_first = !crowd.swap(true, Ordering::Relaxed);
        state.crowd = Some(crowd);
        if is_first && admit_warning() {
            spawn(warning::log(Arc::clone(&state.lock), state.wanted));
        }
    }
}
