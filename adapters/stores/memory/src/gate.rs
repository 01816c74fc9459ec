use std::{
    collections::VecDeque,
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use event_listener::Event;

/// Delays requests or responses until a test opens it. Clones share one gate.
#[derive(Clone, Default)]
pub struct Gate {
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    changed: Event,
}

#[derive(Default)]
struct State {
    open: bool,
    arrived: usize,
    deferred: VecDeque<Deferred>,
}

type Deferred = Box<dyn FnOnce() + Send>;

impl Gate {
    /// Creates a closed gate.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Opens the gate permanently. Delayed requests and responses proceed in order of arrival.
    pub fn open(&self) {
        while let Some(work) = self.next_or_open() {
            work();
        }
        self.shared.changed.notify(usize::MAX);
    }

    /// Waits until a total of `count` requests or responses have arrived at the gate.
    pub async fn arrived(&self, count: usize) {
        self.until(|state| state.arrived >= count).await;
    }

    /// Runs `work` when the gate opens, in the caller of `open`, even if the request's future has
    /// been dropped by then.
    pub(crate) fn defer(&self, work: impl FnOnce() + Send + 'static) {
        let mut state = self.state();
        state.arrived += 1;
        if state.open {
            drop(state);
            work();
        } else {
            state.deferred.push_back(Box::new(work));
            drop(state);
        }
        self.shared.changed.notify(usize::MAX);
    }

    /// Waits until the gate has opened and all deferred work has run.
    pub(crate) async fn pass(&self) {
        self.until(|state| state.open).await;
    }

    /// Takes the next deferred work, or marks the gate as open if none is left.
    fn next_or_open(&self) -> Option<Deferred> {
        let mut state = self.state();
        let next = state.deferred.pop_front();
        state.open = next.is_none();
        next
    }

    async fn until(&self, condition: impl Fn(&State) -> bool) {
        loop {
            let changed = self.shared.changed.listen();
            if condition(&self.state()) {
                return;
            }
            changed.await;
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.shared.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gate").field("open", &self.state().open).finish_non_exhaustive()
    }
}
