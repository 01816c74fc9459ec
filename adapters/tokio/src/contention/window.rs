//! Which of a process's callers may ask the store.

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
    /// How many callers may always ask.
    least: usize,
    /// The value of `extra` until the store has answered.
    first_extra: usize,
}

impl Window {
    /// Creates a window in which all callers ask until one is refused.
    pub(crate) const fn new() -> Self {
        Self::with(1, usize::MAX)
    }

    /// Creates a window that starts with `least` callers, and never has fewer.
    pub(crate) const fn of(least: usize) -> Self {
        Self::with(least, 0)
    }

    const fn with(least: usize, extra: usize) -> Self {
        Self { callers: VecDeque::new(), next_id: 0, freed: 0, extra, least, first_extra: extra }
    }

    /// Adds a caller, and returns its ID.
    pub(crate) fn join(&mut self) -> u64 {
        self.next_id += 1;
        self.callers.push_back((self.next_id, None));
        self.next_id
    }

    /// Is ready while the caller may ask.
    pub(crate) fn poll_turn(&mut self, id: u64, cx: &Context<'_>) -> Poll<()> {
        match self.position(id).filter(|position| *position >= self.size()) {
            Some(position) => {
                self.callers[position].1 = Some(cx.waker().clone());
                Poll::Pending
            }
            None => Poll::Ready(()),
        }
    }

    pub(crate) fn admits(&self, id: u64) -> bool {
        self.position(id).is_some_and(|position| position < self.size())
    }

    /// Returns the wakers of all who wait for their turn.
    pub(crate) fn waiting(&mut self) -> Vec<Waker> {
        self.callers.iter_mut().filter_map(|(_, waker)| waker.take()).collect()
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
        if let Some(position) = self.position(id) {
            self.callers.remove(position);
        }
        if self.callers.is_empty() {
            self.extra = self.first_extra;
        }
        self.admitted()
    }

    fn admitted(&mut self) -> Vec<Waker> {
        let size = self.size();
        self.callers.iter_mut().take(size).filter_map(|(_, waker)| waker.take()).collect()
    }

    fn position(&self, id: u64) -> Option<usize> {
        self.callers.binary_search_by_key(&id, |(id, _)| *id).ok()
    }

    fn size(&self) -> usize {
        self.freed.max(self.least).saturating_add(self.extra)
    }
}
