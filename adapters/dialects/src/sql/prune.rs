//! The parts of pruning that all servers share.

use super::{Cell, Key};

/// The result of pruning one batch of rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Batch {
    /// The number of locks that were removed.
    pub removed: u64,
    /// The key after which the next batch starts, or `None` at the end of the table.
    pub next: Option<Key>,
}

/// Reads a key that may be null.
#[expect(clippy::option_option, reason = "the outer `None` means a malformed cell")]
pub(crate) fn optional_key(cell: Cell<'_>) -> Option<Option<Key>> {
    match cell {
        Cell::Null => Some(None),
        Cell::Text(bytes) => Key::from_slice(bytes).map(Some),
        Cell::Integer(_) => None,
    }
}
