//! Runs tasks on a fixed number of threads, called lanes.

use std::{iter, panic, sync::Mutex, thread};

/// Calls `task` for each of `items`, on `lanes` threads, and returns the results in the items'
/// order.
pub(crate) fn map<T: Send, R: Send>(
    lanes: usize,
    items: impl IntoIterator<Item = T, IntoIter: Send>,
    task: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let queue = Mutex::new(items.into_iter().enumerate());
    let next = || queue.lock().ok()?.next();

    // Each lane takes the next item until none is left, and keeps each result with its index.
    let lane = || iter::from_fn(next).map(|(index, item)| (index, task(item))).collect::<Vec<_>>();
    let mut results: Vec<_> = thread::scope(|scope| {
        let threads: Vec<_> = (0..lanes).map(|_| scope.spawn(lane)).collect();
        threads.into_iter().flat_map(join).collect()
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Waits for `thread`, and passes its panic on.
pub(crate) fn join<R>(thread: thread::ScopedJoinHandle<'_, R>) -> R {
    thread.join().unwrap_or_else(|cause| panic::resume_unwind(cause))
}
