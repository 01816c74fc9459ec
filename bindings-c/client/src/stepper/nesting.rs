//! Finds the open blocks of the calls that enclose another one.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use tenure_support::{fenced_nesting::OpenBlock, locked};

use crate::handles::{self, Object};

/// The block of a call, while it runs.
pub(super) struct Enclosing {
    pub(super) block: OpenBlock,
    /// The host's number for its database.
    pub(super) database: Option<u64>,
}

/// Makes a block known to the calls inside it, until this is dropped.
pub(super) struct Registration {
    call: u64,
}

/// The open blocks of the process, by the handles of their calls.
#[derive(Default)]
struct OpenBlocks(Mutex<BTreeMap<u64, Arc<Enclosing>>>);

impl Object for OpenBlocks {
    const NAME: &'static str = "table of open blocks";
}

impl Enclosing {
    /// Returns the blocks of those `calls` that are still running theirs.
    pub(super) fn of(calls: &[u64]) -> Vec<Arc<Self>> {
        let open = handles::of_process::<OpenBlocks>();
        let open = locked(&open.0);
        calls.iter().filter_map(|call| open.get(call).cloned()).collect()
    }

    /// Returns whether this block is known to be on `database`.
    pub(super) fn is_on(&self, database: Option<u64>) -> bool {
        database.is_some() && self.database == database
    }

    pub(super) fn register(self, call: u64) -> Registration {
        locked(&handles::of_process::<OpenBlocks>().0).insert(call, Arc::new(self));
        Registration { call }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        locked(&handles::of_process::<OpenBlocks>().0).remove(&self.call);
    }
}
