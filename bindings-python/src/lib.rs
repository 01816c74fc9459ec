//! `tenure._native`, the module behind the Python package in `python/tenure`.
//!
//! No thread that Tenure starts ever takes the GIL or calls Python. Anything that waits is an
//! `Operation`, which Python code waits for or polls. `_native.pyi` has the signatures.

mod block;
mod connector;
mod convert;
mod election;
mod error;
mod events;
mod fenced;
mod frames;
mod lease;
mod lock;
mod mailbox;
mod nesting;
mod operation;
mod settings;
mod store;
mod testing;
mod ticket;
mod transaction_lock;

use pyo3::prelude::*;

#[pymodule]
mod _native {
    use pyo3::prelude::*;

    #[pymodule_export]
    use crate::{
        block::{Block, Guard},
        connector::Connector,
        election::{Election, Observer},
        events::{EventQueue, has_unlogged_events, log_debug_events},
        fenced::{FencedAction, FencedCall, FencedQueue, FencedTurn, OpenBlock},
        frames::{awaits_instruction, begins_with_statement, is_resumable, place_of},
        lease::Lease,
        lock::Lock,
        mailbox::Mailbox,
        nesting::enclosing_leases,
        operation::Operation,
        settings::{Period, Settings},
        store::{Store, connect, init, schema, slot_name},
        testing::{Explorer, ExplorerAction, Participant, fence_record, lose},
        ticket::Ticket,
        transaction_lock::TransactionLock,
    };

    #[pymodule_export]
    const VERSION: &str = env!("CARGO_PKG_VERSION");

    #[pymodule_init]
    fn prepare(module: &Bound<'_, PyModule>) -> PyResult<()> {
        // The module exports none of SQLite's symbols, so `sqlite3` uses another copy.
        #[cfg(all(unix, feature = "sqlite"))]
        tenure::sqlite::declare_private_copy();
        crate::frames::init(module.py())
    }

    #[pyfunction]
    fn finish_releases(py: Python<'_>) {
        py.detach(tenure::finish_releases);
    }
}
