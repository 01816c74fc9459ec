//! The threads on which a store does its blocking file I/O.
//!
//! They belong to the store. A process-wide pool would hang in a forked child, which inherits the
//! pool's state but not its threads.
//!
//! A job is *short* unless it calls [`expect_a_long_job`]. A pool has a limit for its short jobs.
//! Long jobs, and short ones that hang, get additional threads.

use std::{
    cell::Cell,
    collections::VecDeque,
    pin::Pin,
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll},
    thread,
    time::Duration,
};

use async_task::{Builder, Runnable, Task};
use tenure_core::Instant;
use tenure_store::{Clock as _, SystemClock};

/// The most threads of a pool. It is far more than a healthy disk needs.
const MAX_THREADS: usize = 500;

/// After this long, a short job is considered hung, and the pool may start more threads.
const HANG_TIME: Duration = Duration::from_secs(2);

/// How long a thread waits for more work before it ends.
const IDLE_TIMEOUT: Duration = Duration::from_millis(500);

thread_local! {
    /// The pool of the short job that this thread runs, and when the job began.
    static SHORT_JOB: Cell<Option<(Arc<Workers>, Instant)>> = const { Cell::new(None) };
}

/// A store's pools. They are separate so that no other request can delay a renewal, which would end
/// a healthy lock.
pub(crate) struct Pools {
    /// For acquires, releases, and the reads of waiters and observers. Thousands may poll at once.
    pub(crate) locks: Arc<Workers>,
    pub(crate) renewals: Arc<Workers>,
    /// For requests that write, or wait for another process.
    pub(crate) others: Arc<Workers>,
}

impl Default for Pools {
    fn default() -> Self {
        // The numbers are each pool's most threads for short jobs.
        Self {
            locks: Workers::new(12),
            renewals: Workers::new(4),
            others: Workers::new(MAX_THREADS),
        }
    }
}

/// Declares that the current job is about to wait for the disk, so another thread takes its place.
/// Many syncs at once take little longer than one.
pub(crate) fn expect_a_long_job() {
    if let Some((workers, began)) = SHORT_JOB.take() {
        let mut state = workers.state();
        state.end_short_job(began);
        state.long += 1;
        state.latest_long = Some(began);
        workers.add_threads(&mut state);
    }
}

pub(crate) struct Workers {
    state: Mutex<State>,
    work_queued: Condvar,
}

#[derive(Default)]
struct State {
    queue: VecDeque<Runnable>,
    threads: usize,
    /// The most threads for short jobs.
    usual: usize,
    /// When each of the running short jobs began, oldest first.
    short: Vec<Instant>,
    /// The number of running jobs that have called [`expect_a_long_job`].
    long: usize,
    /// When the latest of those jobs began.
    latest_long: Option<Instant>,
    /// Whether a thread is in [`Workers::supervise`].
    supervised: bool,
}

impl State {
    /// Returns how many threads the pool may have now. That can double with each `HANG_TIME`, so
    /// that even many hung jobs soon stop blocking the queue.
    fn limit(&self) -> usize {
        let now = SystemClock::default().now();
        let hung = self.short.partition_point(|began| now.saturating_since(*began) >= HANG_TIME);
        (self.long + hung + hung.max(self.usual)).min(MAX_THREADS)
    }

    /// Returns whether a thread should end. While long jobs keep coming, their threads stay,
    /// because otherwise each such job would have to start a new one.
    fn has_too_many_threads(&self) -> bool {
        let now = SystemClock::default().now();
        self.threads > self.limit()
            && self.latest_long.is_none_or(|began| now.saturating_since(began) >= IDLE_TIMEOUT)
    }

    fn is_short_of_threads(&self) -> bool {
        self.queue.len() + self.short.len() + self.long > self.threads
    }

    fn end_short_job(&mut self, began: Instant) {
        if let Ok(index) = self.short.binary_search(&began) {
            self.short.remove(index);
        }
    }
}

impl Workers {
    fn new(usual: usize) -> Arc<Self> {
        let state = Mutex::new(State { usual, ..State::default() });
        Arc::new(Self { state, work_queued: Condvar::new() })
    }

    /// Runs `work` on a thread that may block. It runs to its end even if the future is dropped,
    /// because a half-finished change to a lock could not be undone.
    pub(crate) fn run<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Job<T> {
        self.submit(work, VecDeque::push_back)
    }

    /// Like [`run`](Self::run), ahead of the jobs that are waiting.
    pub(crate) fn run_first<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Job<T> {
        self.submit(work, VecDeque::push_front)
    }

    fn submit<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce() -> T + Send + 'static,
        enqueue: fn(&mut VecDeque<Runnable>, Runnable),
    ) -> Job<T> {
        // The future is ready at its first poll, so it is never scheduled again.
        let (runnable, task) =
            Builder::new().propagate_panic(true).spawn(|()| async move { work() }, |_| {});
        let mut state = self.state();
        enqueue(&mut state.queue, runnable);
        self.add_threads(&mut state);
        // Without any thread, blocking the caller is better than never releasing its lock.
        let own = if state.threads == 0 { state.queue.pop_back() } else { None };
        self.supervise_if_needed(&mut state);
        drop(state);
        self.work_queued.notify_one();
        if let Some(runnable) = own {
            runnable.run();
        }
        Job(Some(task))
    }

    fn add_threads(self: &Arc<Self>, state: &mut State) {
        while state.is_short_of_threads()
            && state.threads < state.limit()
            && self.spawn(Self::serve)
        {
            state.threads += 1;
        }
    }

    fn supervise_if_needed(self: &Arc<Self>, state: &mut State) {
        if state.is_short_of_threads() && !state.supervised {
            state.supervised = self.spawn(Self::supervise);
        }
    }

    /// Starts a thread, and returns whether that was possible.
    fn spawn(self: &Arc<Self>, body: fn(&Arc<Self>)) -> bool {
        let workers = Arc::clone(self);
        thread::Builder::new().name("tenure-file-io".into()).spawn(move || body(&workers)).is_ok()
    }

    /// Replaces the threads whose jobs hang, for as long as other jobs wait.
    fn supervise(self: &Arc<Self>) {
        loop {
            thread::sleep(HANG_TIME / 8);
            let mut state = self.state();
            self.add_threads(&mut state);
            state.supervised = state.is_short_of_threads();
            if !state.supervised {
                return;
            }
        }
    }

    /// Runs jobs until there are none, or too many threads.
    fn serve(self: &Arc<Self>) {
        let mut state = self.state();
        while !state.has_too_many_threads() {
            (state, _) = (self.work_queued)
                .wait_timeout_while(state, IDLE_TIMEOUT, |state| state.queue.is_empty())
                .unwrap_or_else(PoisonError::into_inner);
            let Some(runnable) = state.queue.pop_front() else { break };
            let began = SystemClock::default().now();
            state.short.push(began);
            drop(state);
            SHORT_JOB.set(Some((Arc::clone(self), began)));
            runnable.run();
            state = self.state();
            match SHORT_JOB.take() {
                Some(_) => state.end_short_job(began),
                None => state.long -= 1,
            }
        }
        state.threads -= 1;
        self.supervise_if_needed(&mut state);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The future returned by [`Workers::run`].
pub(crate) struct Job<T>(Option<Task<T>>);

impl<T> Future for Job<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        match &mut self.0 {
            Some(task) => Pin::new(task).poll(context),
            None => Poll::Pending,
        }
    }
}

impl<T> Drop for Job<T> {
    fn drop(&mut self) {
        if let Some(task) = self.0.take() {
            task.detach();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use futures_lite::future::block_on;

    use super::*;

    const USUAL_THREADS: usize = 4;

    #[test]
    fn blocked_and_abandoned_jobs_run_and_do_not_hold_up_others() {
        for blocked in [USUAL_THREADS - 1, 2 * USUAL_THREADS + 1] {
            let workers = Workers::new(USUAL_THREADS);
            let all_running = Arc::new(Barrier::new(blocked + 1));
            let job = || {
                let all_running = Arc::clone(&all_running);
                workers.run(move || {
                    all_running.wait();
                })
            };
            for _ in 0..blocked {
                drop(job());
            }
            block_on(job());
        }
    }

    #[test]
    fn long_jobs_get_threads_of_their_own_without_hanging_first() {
        let workers = Workers::new(USUAL_THREADS);
        let all_running = Arc::new(Barrier::new(100));
        let job = |_| {
            let pool = Arc::clone(&workers);
            let all_running = Arc::clone(&all_running);
            workers.run(move || {
                expect_a_long_job();
                all_running.wait();
                let long = pool.state().long;
                all_running.wait();
                long
            })
        };
        let jobs: Vec<_> = (0..100).map(job).collect();
        assert!(jobs.into_iter().map(block_on).all(|long| long == 100));
    }

    #[test]
    fn many_short_jobs_share_few_threads() {
        let workers = Workers::new(USUAL_THREADS);
        let job = |_| {
            let pool = Arc::clone(&workers);
            workers.run(move || {
                thread::sleep(Duration::from_millis(10));
                pool.state().threads
            })
        };
        let jobs: Vec<_> = (0..200).map(job).collect();
        let most = jobs.into_iter().map(block_on).max().unwrap();
        // A stall of the whole machine may add one set.
        assert!(most <= 2 * USUAL_THREADS, "{most}");
    }
}
