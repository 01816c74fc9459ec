//! Decides which of a process's callers may send requests to the store.

use std::{
    collections::VecDeque,
    task::{Context, Poll, Waker},
};

/// The callers that want one of a semaphore's slots, in order of arrival. Only the first few, the
/// *window*, may send requests. A store's queue uses it in the same way to limit enqueues.
///
/// After a refusal, the window has one caller for each slot that this process has freed since, and
/// at least `min_size`. Each further slot that is granted without a wait adds one more. So the
/// window doubles with each round trip for as long as slots are free.
pub(crate) struct Window {
    callers: VecDeque<Caller>,
    next_id: u64,
    /// The slots that were freed here since the last refusal, and have not been taken again.
    freed: usize,
    /// How many more may ask, because slots were found without a wait.
    extra: usize,
    /// How many callers may always ask.
    min_size: usize,
    /// The value of `extra` until the store has answered.
    initial_extra: usize,
}

struct Caller {
    id: u64,
    /// Set while it waits to be admitted.
    waker: Option<Waker>,
}

impl Window {
    /// Creates a window in which all callers ask until one is refused.
    pub(crate) const fn new() -> Self {
        Self::with(1, usize::MAX)
    }

    /// Creates a window that starts with `min_size` callers, and never has fewer.
    pub(crate) const fn of(min_size: usize) -> Self {
        Self::with(min_size, 0)
    }

    const fn with(min_size: usize, extra: usize) -> Self {
        Self {
            callers: VecDeque::new(),
            next_id: 0,
            freed: 0,
            extra,
            min_size,
            initial_extra: extra,
        }
    }

    /// Adds a caller, and returns its ID.
    pub(crate) fn join(&mut self) -> u64 {
        self.next_id += 1;
        self.callers.push_back(Caller { id: self.next_id, waker: None });
        self.next_id
    }

    /// Returns `Ready` while the caller may ask.
    pub(crate) fn poll_admitted(&mut self, id: u64, cx: &Context<'_>) -> Poll<()> {
        match self.position(id) {
            Some(position) if position >= self.size() => {
                self.callers[position].waker = Some(cx.waker().clone());
                Poll::Pending
            }
            Some(_) | None => Poll::Ready(()),
        }
    }

    pub(crate) fn admits(&self, id: u64) -> bool {
        self.position(id).is_some_and(|position| position < self.size())
    }

    /// Takes the wakers of all callers that wait to be admitted.
    pub(crate) fn waiting(&mut self) -> Vec<Waker> {
        self.callers.iter_mut().filter_map(|caller| caller.waker.take()).collect()
    }

    pub(crate) fn is_first(&self, id: u64) -> bool {
        self.callers.front().is_some_and(|first| first.id == id)
    }

    /// Records that a caller got no slot.
    pub(crate) const fn refuse(&mut self) {
        self.freed = 0;
        self.extra = 0;
    }

    /// Records a grant. It takes effect when that caller leaves.
    pub(crate) const fn grant(&mut self, waited: bool) {
        if self.freed > 0 {
            self.freed -= 1;
        } else if !waited {
            self.extra = self.extra.saturating_add(1);
        }
    }

    /// Records the end of a permit, and returns the wakers of the callers that may now ask.
    pub(crate) fn free(&mut self) -> Vec<Waker> {
        self.freed = self.freed.saturating_add(1);
        self.admitted()
    }

    /// Removes a caller, and returns the wakers of the callers that may now ask.
    pub(crate) fn leave(&mut self, id: u64) -> Vec<Waker> {
        if let Some(position) = self.position(id) {
            self.callers.remove(position);
        }
        if self.callers.is_empty() {
            self.extra = self.initial_extra;
        }
        self.admitted()
    }

    fn admitted(&mut self) -> Vec<Waker> {
        let size = self.size();
        self.callers.iter_mut().take(size).filter_map(|caller| caller.waker.take()).collect()
    }

    fn position(&self, id: u64) -> Option<usize> {
        self.callers.binary_search_by_key(&id, |caller| caller.id).ok()
    }

    /// Returns how many callers may ask at once.
    fn size(&self) -> usize {
        self.freed.max(self.min_size).saturating_add(self.extra)
    }
}
