//! Releases the lease of a `with` statement whose `__exit__` was skipped or interrupted.
//!
//! A signal handler can raise between any two steps of Python code, so this runs no Python code.

use std::{
    process,
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use pyo3::prelude::*;

use crate::lease::Lease;

/// Holds the lease of one `with` block.
#[pyclass(frozen, module = "tenure._native")]
#[derive(Default)]
pub(crate) struct Slot {
    lease: OnceLock<Py<Lease>>,
    closed: AtomicBool,
}

#[pymethods]
impl Slot {
    #[new]
    fn new() -> Self {
        Self::default()
    }

    /// Keeps `lease`, and returns it.
    fn fill<'py>(&self, lease: Bound<'py, Lease>) -> Bound<'py, Lease> {
        self.lease.get_or_init(|| lease.clone().unbind());
        lease
    }

    /// Begins the release, unless that has been done.
    fn close(&self) {
        self.closed.store(true, Ordering::Relaxed);
        drop(self.lease.get().and_then(|lease| lease.get().release()));
    }

    #[getter]
    fn closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }
}

/// Closes a slot when it is dropped. Only the interpreter's stack may refer to it.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct SlotGuard {
    slot: Py<Slot>,
    process: u32,
}

#[pymethods]
impl SlotGuard {
    #[new]
    fn new(slot: Py<Slot>) -> Self {
        Self { slot, process: process::id() }
    }
}

impl Drop for SlotGuard {
    fn drop(&mut self) {
        // A forked child must not release its parent's lease.
        if self.process == process::id() {
            self.slot.get().close();
        }
    }
}
