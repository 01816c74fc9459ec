//! Joins a call's machine to its queue, and to the blocks around it.

use std::sync::Arc;

use tenure_fenced::{Action, Answer, Block, LeaseState, Machine, Request, Situation};

use super::queue::FencedQueue;
use crate::mutex::locked;

/// A call, and the queue in which it waits.
#[derive(Debug)]
#[non_exhaustive]
pub struct QueuedCall<'a> {
    /// Step it only through [`step`](Self::step).
    pub machine: Machine<'a>,
    /// The call needs a turn of this queue before it answers [`Action::Wait`] with a success.
    pub queue: FencedQueue,
}

/// A block that is running.
#[derive(Debug)]
#[non_exhaustive]
pub struct OpenBlock {
    /// What it has locked.
    pub block: Block,
    /// The queue of the calls inside it, which may be on other databases.
    inner: FencedQueue,
}

impl<'a> QueuedCall<'a> {
    /// Creates a call of the holder that has `queue`. `open` are the blocks that the caller is inside,
    /// from the outermost to the innermost.
    #[must_use]
    pub fn new(request: Request<'a>, queue: &FencedQueue, open: &[Arc<OpenBlock>]) -> Self {
        let enclosing: Vec<_> = open.iter().filter(|it| it.block.may_block(&request)).collect();
        let queue = enclosing.last().map_or(queue, |it| &it.inner).clone();

        let blocks: Vec<_> = enclosing.iter().map(|it| &it.block).collect();
        Self { machine: Machine::new(request, &blocks, queue.now()), queue }
    }

    /// Like [`Machine::step`].
    pub fn step(&mut self, lease: &dyn Fn() -> LeaseState, answer: Answer<'_>) -> Action {
        let mut queue = locked(self.queue.state());
        self.machine
            .step(&mut Situation { now: self.queue.now(), queue: &mut queue, lease }, answer)
    }

    /// Returns the block of [`Action::RunBlock`].
    #[must_use]
    pub fn open_block(&self) -> Arc<OpenBlock> {
        Arc::new(OpenBlock { block: self.machine.block(), inner: FencedQueue::default() })
    }
}
