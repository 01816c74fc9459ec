//! Wakes callers in bursts.
//!
//! Waking a task whose thread sleeps costs both threads a system call. If callers were woken one by
//! one between other work, their thread would fall asleep again each time.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    task::Waker,
};

/// The most callers in a burst. A smaller burst ends with the pass that has collected it.
const BURST: usize = 32;

/// Callers that are woken when there are enough of them, or when this is dropped.
#[derive(Default)]
pub(crate) struct Wakes(Vec<Waker>);

impl Wakes {
    pub(crate) fn add(&mut self, waker: Waker) {
        self.0.push(waker);
        if self.0.len() == BURST {
            self.wake_all();
        }
    }

    fn wake_all(&mut self) {
        for waker in self.0.drain(..) {
            // One executor's panic must not keep the others waiting. The panic hook has reported it.
            drop(catch_unwind(AssertUnwindSafe(|| waker.wake())));
        }
    }
}

impl Drop for Wakes {
    fn drop(&mut self) {
        self.wake_all();
    }
}
