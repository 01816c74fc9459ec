//! Keeps a lease's callbacks from running after its release, when their data may be gone.

use std::{
    cell::Cell,
    sync::{Condvar, Mutex},
    thread::{self, ThreadId},
};

use tenure_support::locked;

use crate::handles::Object;

thread_local! {
    static IN_CALLBACK: Cell<bool> = const { Cell::new(false) };
}

/// Tracks the callbacks of one lease that are running, so that a release can wait for them.
#[derive(Default)]
pub(crate) struct Callbacks {
    state: Mutex<State>,
    /// Notified whenever a callback returns.
    returned: Condvar,
}

#[derive(Default)]
struct State {
    closed: bool,
    /// The threads that are in a callback now.
    running: Vec<ThreadId>,
}

impl Object for Callbacks {
    const NAME: &'static str = "lease";
}

impl Callbacks {
    /// Runs `callback`, unless [`close`](Self::close) has been called.
    pub(crate) fn run(&self, callback: impl FnOnce()) {
        let this_thread = thread::current().id();
        {
            let mut state = locked(&self.state);
            if state.closed {
                return;
            }
            state.running.push(this_thread);
        }
        IN_CALLBACK.set(true);
        callback();
        IN_CALLBACK.set(false);
        locked(&self.state).running.retain(|thread| *thread != this_thread);
        self.returned.notify_all();
    }

    /// Prevents further callbacks, and waits for those that run on other threads.
    pub(crate) fn close(&self) {
        let mut state = locked(&self.state);
        state.closed = true;
        drop(self.returned.wait_while(state, |state| {
            state.running.iter().any(|running| *running != thread::current().id())
        }));
    }

    /// Like [`close`](Self::close), for a second release of the same lease. Inside a callback it
    /// does nothing, because the first release may be waiting for that callback.
    pub(crate) fn close_again(&self) {
        if !IN_CALLBACK.get() {
            self.close();
        }
    }
}
