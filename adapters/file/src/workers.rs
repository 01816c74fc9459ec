//! The threads on which a store does its blocking file I/O.
//!
//! They belong to the store. A process-wide pool would hang in a forked child, which inherits the
//! pool's state but not its threads.

use std::{
    collections::VecDeque,
    pin::Pin,
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll},
    thread,
    time::Duration,
};

use async_task::{Builder, Runnable, Task};

/// Far more than a healthy disk needs, so that locks whose I/O hangs do not delay the others.
const MAX_THREADS: usize = 500;

/// How long a thread waits for more work before it ends.
const IDLE_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(crate) struct Workers {
    state: Mutex<State>,
    work_queued: Condvar,
}

#[derive(Default)]
struct State {
    queue: VecDeque<Runnable>,
    threads: usize,
    idle: usize,
}

impl Workers {
    /// Runs `work` on a thread that may block. It runs to its end even if the future is dropped,
    /// because a half-finished change to a lock could not be undone.
    pub(crate) fn run<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Job<T> {
        // The future is ready at its first poll, so it is never scheduled again.
        let (runnable, task) =
            Builder::new().propagate_panic(true).spawn(|()| async move { work() }, |_| {});
        let mut state = self.state();
        if state.queue.len() >= state.idle && state.threads < MAX_THREADS {
            let workers = Arc::clone(self);
            match thread::Builder::new()
                .name("tenure-file-io".into())
                .spawn(move || workers.serve())
            {
                Ok(_) => state.threads += 1,
                Err(_) if state.threads > 0 => {}
                // Blocking the caller is better than never releasing its lock.
                Err(_) => {
                    drop(state);
                    runnable.run();
                    return Job(Some(task));
                }
            }
        }
        state.queue.push_back(runnable);
        drop(state);
        self.work_queued.notify_one();
        Job(Some(task))
    }

    fn serve(&self) {
        while let Some(runnable) = self.next() {
            runnable.run();
        }
    }

    /// Waits for work. After `None` the thread is no longer counted, and must end.
    fn next(&self) -> Option<Runnable> {
        let mut state = self.state();
        state.idle += 1;
        (state, _) = (self.work_queued)
            .wait_timeout_while(state, IDLE_TIMEOUT, |state| state.queue.is_empty())
            .unwrap_or_else(PoisonError::into_inner);
        state.idle -= 1;
        let runnable = state.queue.pop_front();
        state.threads -= usize::from(runnable.is_none());
        runnable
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

    #[test]
    fn blocked_and_abandoned_jobs_run_and_do_not_delay_others() {
        let (workers, all_running) = (Arc::<Workers>::default(), Arc::new(Barrier::new(4)));
        let job = || {
            let all_running = Arc::clone(&all_running);
            workers.run(move || {
                all_running.wait();
            })
        };
        drop([job(), job(), job()]);
        block_on(job());
    }
}
