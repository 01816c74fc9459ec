//! Runs blocking work for Tenure's thread, on threads that a forked child does not depend on.
//!
//! If any crate enables tokio's feature `parking_lot`, the idle threads of tokio's pool wait in a
//! process-wide table. A child inherits it with pointers into threads that no longer exist, and
//! sometimes locked, and then crashes or hangs. The standard library's locks have no such table.

use std::{
    cell::OnceCell,
    collections::VecDeque,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::{Arc, Condvar, Mutex, PoisonError},
    thread,
};

use tokio::{
    runtime::Handle,
    sync::oneshot,
    task::{self, JoinHandle},
};

use crate::mutex::locked;

/// The same as tokio's limit.
const MAX_THREADS: usize = 512;

thread_local! {
    static POOL: OnceCell<Arc<Pool>> = const { OnceCell::new() };
}

/// Gives the calling thread, which must drive `runtime` until the process ends, a pool of its own.
pub fn install(runtime: Handle) {
    POOL.with(|pool| _ = pool.set(Pool::new(runtime, MAX_THREADS)));
}

/// Like tokio's `spawn_blocking`, which it calls unless this thread has [its own pool](install).
/// Aborting the handle may not cancel `work`, even before it has started.
#[expect(clippy::disallowed_methods, reason = "the program's own runtime keeps its pool")]
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    match POOL.with(|pool| pool.get().cloned()) {
        Some(pool) => pool.spawn(work),
        None => task::spawn_blocking(work),
    }
}

type Job = Box<dyn FnOnce() + Send>;

struct Pool {
    runtime: Handle,
    max_threads: usize,
    state: Mutex<State>,
    job_queued: Condvar,
}

#[derive(Default)]
struct State {
    queue: VecDeque<Job>,
    threads: usize,
    /// The number of jobs that are queued or running.
    unfinished: usize,
}

impl Pool {
    fn new(runtime: Handle, max_threads: usize) -> Arc<Self> {
        Arc::new(Self { runtime, max_threads, state: Mutex::default(), job_queued: Condvar::new() })
    }

    #[expect(clippy::disallowed_methods, reason = "the last resort, if no thread can be started")]
    fn spawn<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> JoinHandle<T> {
        let mut state = locked(&self.state);
        if state.unfinished >= state.threads && state.threads < self.max_threads {
            let pool = Arc::clone(self);
            let builder = thread::Builder::new().name("tenure-blocking".into());
            if builder.spawn(move || pool.serve()).is_ok() {
                state.threads += 1;
            }
        }
        if state.threads == 0 {
            drop(state);
            // A client library may have left a thread there. If not, tokio panics.
            return self.runtime.spawn_blocking(work);
        }

        let (sender, receiver) = oneshot::channel();
        let job = move || drop(sender.send(catch_unwind(AssertUnwindSafe(work))));
        state.queue.push_back(Box::new(job));
        state.unfinished += 1;
        drop(state);
        self.job_queued.notify_one();
        self.runtime.spawn(async move {
            let outcome = receiver.await.unwrap_or_else(|dropped| Err(Box::new(dropped)));
            outcome.unwrap_or_else(|panic| resume_unwind(panic))
        })
    }

    /// Runs jobs forever. Idle threads stay, because at the process limit a renewal could not start
    /// another.
    fn serve(&self) {
        let _context = self.runtime.enter();
        let mut state = locked(&self.state);
        loop {
            if let Some(job) = state.queue.pop_front() {
                drop(state);
                // Dropping a result that nobody awaits can panic too.
                drop(catch_unwind(AssertUnwindSafe(job)));
                state = locked(&self.state);
                state.unfinished -= 1;
            } else {
                state = self.job_queued.wait(state).unwrap_or_else(PoisonError::into_inner);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, time::Duration};

    use tokio::time::timeout;

    use super::*;

    async fn result<T>(job: JoinHandle<T>) -> Result<T, task::JoinError> {
        timeout(Duration::from_secs(60), job).await.unwrap()
    }

    #[tokio::test]
    async fn only_a_thread_with_a_pool_avoids_that_of_tokio() {
        let is_ours = || thread::current().name() == Some("tenure-blocking");
        assert!(!result(spawn_blocking(is_ours)).await.unwrap());
        install(Handle::current());
        assert!(result(spawn_blocking(is_ours)).await.unwrap());
        assert!(result(spawn_blocking(|| Handle::try_current().is_ok())).await.unwrap());
    }

    #[tokio::test]
    async fn a_detached_job_runs_beside_a_blocked_one() {
        let pool = Pool::new(Handle::current(), 2);
        let (sender, receiver) = mpsc::channel();
        let blocked = pool.spawn(move || receiver.recv());
        drop(pool.spawn(move || sender.send(7)));
        assert_eq!(result(blocked).await.unwrap(), Ok(7));
    }

    #[tokio::test]
    async fn an_idle_thread_is_reused() {
        let pool = Pool::new(Handle::current(), 2);
        for _ in 0..2 {
            result(pool.spawn(|| ())).await.unwrap();
            let idle = async {
                while locked(&pool.state).unfinished > 0 {
                    task::yield_now().await;
                }
            };
            timeout(Duration::from_secs(60), idle).await.unwrap();
        }
        assert_eq!(locked(&pool.state).threads, 1);
    }

    #[tokio::test]
    async fn at_the_limit_a_job_waits_for_a_thread_that_survives_a_panic() {
        let pool = Pool::new(Handle::current(), 1);
        let (sender, receiver) = mpsc::channel::<()>();
        let panics = pool.spawn(move || receiver.recv().unwrap());
        let queued = pool.spawn(|| 7);
        assert_eq!(locked(&pool.state).threads, 1);
        drop(sender);
        assert!(result(panics).await.unwrap_err().is_panic());
        assert_eq!(result(queued).await.unwrap(), 7);
    }

    #[tokio::test]
    async fn a_job_runs_although_the_pool_can_start_no_thread() {
        assert_eq!(result(Pool::new(Handle::current(), 0).spawn(|| 7)).await.unwrap(), 7);
    }
}
