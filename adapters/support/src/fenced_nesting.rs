//! Finds the blocks of fenced transactions that the current task is running.
//!
//! A *block* is the application's code, which runs in the transaction once the fence has admitted
//! the token. A call inside a block would wait for that block if they need the same fence.

use std::{collections::HashSet, sync::Arc};

use crate::fenced_queue::FencedQueue;

tokio::task_local! {
    /// From the outermost to the innermost.
    static OPEN_BLOCKS: Vec<Arc<OpenBlock>>;
}

/// A block that the current task is running.
#[derive(Debug)]
#[non_exhaustive]
pub struct OpenBlock {
    /// The queue of its lease or its name.
    queue: FencedQueue,
    names: Vec<Box<[u8]>>,
    /// The ID of its transaction.
    pub transaction: u32,
    /// The queue of the calls inside it, which may be on other databases.
    pub inner: FencedQueue,
}

impl OpenBlock {
    /// Describes the block of a call that has waited in `queue`, and has checked the fences `names`.
    #[must_use]
    pub fn new(queue: FencedQueue, names: &[&[u8]], transaction: u32) -> Self {
        let names = names.iter().map(|&name| name.into()).collect();
        Self { queue, names, transaction, inner: FencedQueue::default() }
    }

    /// Runs `block` as this block.
    pub fn scope<F: Future>(self, block: F) -> impl Future<Output = F::Output> {
        let mut blocks = open_blocks();
        blocks.push(Arc::new(self));
        OPEN_BLOCKS.scope(blocks, block)
    }

    /// Returns the open blocks that [may block](Self::may_block) a call, from the outermost to the
    /// innermost.
    #[must_use]
    pub fn enclosing(queue: &FencedQueue, names: &[&[u8]]) -> Vec<Arc<Self>> {
        let mut blocks = open_blocks();
        blocks.retain(|block| block.may_block(queue, names));
        blocks
    }

    /// Returns whether this block may block a call of `queue` for the fences `names`.
    ///
    /// Another lease's block does not count: it is a former holder's, which the call waits for.
    #[must_use]
    pub fn may_block(&self, queue: &FencedQueue, names: &[&[u8]]) -> bool {
        if self.queue.has_lease() && queue.has_lease() {
            self.queue == *queue
        } else {
            self.has_any(names)
        }
    }

    /// Returns whether this block has checked one of the fences `names`.
    #[must_use]
    pub fn has_any(&self, names: &[&[u8]]) -> bool {
        let wanted: HashSet<_> = names.iter().copied().collect();
        self.names.iter().any(|name| wanted.contains(&**name))
    }
}

fn open_blocks() -> Vec<Arc<OpenBlock>> {
    OPEN_BLOCKS.try_with(Vec::clone).unwrap_or_default()
}
