//! Which of a process's admitted callers may ask the store for a permit.

use std::{
    collections::VecDeque,
    task::{Context, Poll, Waker},
};

/// The callers that want a slot, in the order of their admission. The first few may ask for one.
///
/// After a refusal that is one caller for each slot that the process has freed since, and at least the
/// first. Each further slot that is found without a wait lets one more ask, so their number doubles
/// with each round trip while other slots are free.
pub(crate) struct Window {
    callers: VecDeque<(u64, Option<Waker>)>,
    next_id: u64,
    /// The slots that were freed here since the last refusal, and have not been taken again.
    freed: usize,
    extra: usize,
}

impl Window {
    pub(crate) const fn new() -> Self {
        Self { callers: VecDeque::new(), next_id: 0, freed: 0, extra: usize::MAX }
    }

    /// Adds a caller, and returns its ID.
    pub(crate) fn join(&mut self) -> u64 {
        self.next_id += 1;
        self.callers.push_back((self.next_id, None));
        self.next_id
    }

    /// Is ready while the caller may ask.
    pub(crate) fn poll_turn(&mut self, id: u64, cx: &Context<'_>) -> Poll<()> {
        let size = self.size();
        match self.callers.iter_mut().skip(size).find(|(other, _)| *other == id) {
            Some((_, waker)) => {
                *waker = Some(cx.waker().clone());
                Poll::Pending
            }
            None => Poll::Ready(()),
        }
    }

    /// Records that the caller got no slot, and returns whether it is the first.
    pub(crate) fn refuse(&mut self, id: u64) -> bool {
        (self.freed, self.extra) = (0, 0);
        self.callers.front().is_some_and(|(first, _)| *first == id)
    }

    /// Records a grant. It takes effect when that caller leaves.
    pub(crate) fn grant(&mut self, waited: bool) {
        self.extra = self.extra.saturating_add((self.freed == 0 && !waited).into());
        self.freed = self.freed.saturating_sub(1);
    }

    /// Records the end of a permit, and returns the wakers of those who may ask now.
    pub(crate) fn free(&mut self) -> Vec<Waker> {
        self.freed = self.freed.saturating_add(1);
        self.admitted()
    }

    /// Removes a caller, and returns the wakers of those who may ask now.
    pub(crate) fn leave(&mut self, id: u64) -> Vec<Waker> {
        self.callers.retain(|(other, _)| *other != id);
        if self.callers.is_empty() {
            self.extra = usize::MAX;
        }
        self.admitted()
    }

    fn admitted(&mut self) -> Vec<Waker> {
        let size = self.size();
        self.callers.iter_mut().take(size).filter_map(|(_, waker)| waker.take()).collect()
    }

    fn size(&self) -> usize {
        self.freed.max(1).saturating_add(self.extra)
    }
}
