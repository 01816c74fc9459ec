//! Decides whether an overdue wait is logged: once for a lock's crowd, and within the limit.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, Ordering},
};

use tenure_core::{Access, WarningLimit, WarningVerdict};
use tenure_store::{Clock as _, SystemClock};
use tenure_support::locked;
use tokio::{spawn, time::sleep};

use super::warning::{self, Wanted};
use crate::{
    contention::{Key, Registered, Registry},
    context::LockContext,
    process::fork::PerProcess,
};

/// The locks that have overdue waiters, each with whether one of those has been counted.
static CROWDS: Registry<AtomicBool> = Registry::new();
static LIMIT: PerProcess<Mutex<WarningLimit>> = PerProcess::new();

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
        if !is_first {
            return;
        }

        let verdict = locked(LIMIT.get()).ask(SystemClock::default().now());
        match verdict {
            WarningVerdict::Log => drop(spawn(warning::log(Arc::clone(&state.lock), state.wanted))),
            WarningVerdict::FirstLeftOut => drop(spawn(report_left_out())),
            WarningVerdict::LeftOut => {}
        }
    }
}

async fn report_left_out() {
    sleep(WarningLimit::WINDOW).await;
    let count = locked(LIMIT.get()).take_left_out();
    warning::log_left_out(count);
}
