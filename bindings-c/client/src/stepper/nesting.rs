//! Finds the open blocks of the calls that enclose another one.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use tenure_support::{fenced::OpenBlock, locked};

use crate::handles::{self, Object};

/// Makes a block known to the calls inside it, until this is dropped.
pub(super) struct Registration {
    call: u64,
}

/// The open blocks of the process, by the handles of their calls.
#[derive(Default)]
struct OpenBlocks(Mutex<BTreeMap<u64, Arc<OpenBlock>>>);

impl Object for OpenBlocks {
    const NAME: &'static str = "table of open blocks";
}

/// Returns the blocks of those `calls` that are still running theirs.
pub(super) fn open_blocks(calls: &[u64]) -> Vec<Arc<OpenBlock>> {
    let open = handles::of_process::<OpenBlocks>();
    let open = locked(&open.0);
    calls.iter().filter_map(|call| open.get(call).cloned()).collect()
}

pub(super) fn register(call: u64, block: Arc<OpenBlock>) -> Registration {
    locked(&handles::of_process::<OpenBlocks>().0).insert(call, block);
    Registration { call }
}

impl Drop for Registration {
    fn drop(&mut self) {
        locked(&handles::of_process::<OpenBlocks>().0).remove(&self.call);
    }
}
