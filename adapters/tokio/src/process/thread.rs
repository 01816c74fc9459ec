//! Tenure's own thread, which runs a tokio runtime until the process ends.

use std::{
    cell::Cell,
    future::pending,
    io, mem,
    panic::resume_unwind,
    pin::Pin,
    sync::{Arc, Mutex, OnceLock, Weak},
    task::{Context, Poll},
    thread,
    time::Duration,
};

use tenure_store::{ErrorKind, StoreError};
use tenure_support::{blocking, blocking_pool, locked, without_fork};
use tokio::{
    runtime::{Builder, Handle},
    sync::oneshot,
    task::{JoinError, JoinHandle},
};

use super::{
    exit::{self, PendingRelease},
    fork::{Generation, PerProcess},
};

static THREAD: PerProcess<Thread> = PerProcess::new();

thread_local! {
    static IS_CURRENT: Cell<bool> = const { Cell::new(false) };
    static SIMULATED: Cell<Option<&'static Handle>> = const { Cell::new(None) };
}

#[derive(Default)]
struct Thread {
    runtime: OnceLock<Handle>,
    starting: Mutex<()>,
}

/// Returns the thread's runtime, and starts the thread if this process has none.
pub(crate) fn runtime() -> Result<&'static Handle, StoreError> {
    if let Some(runtime) = simulated() {
        return Ok(runtime);
    }

    let thread = THREAD.get();
    if let Some(runtime) = thread.runtime.get() {
        return Ok(runtime);
    }

    // Another thread may have started it while this one waited for the mutex.
    let _starting = locked(&thread.starting);
    if let Some(runtime) = thread.runtime.get() {
        return Ok(runtime);
    }
    let runtime = start().map_err(|error| {
        StoreError::not_sent(format!("cannot start Tenure's thread: {error}"))
            .with_kind(ErrorKind::Other)
    })?;
    Ok(thread.runtime.get_or_init(|| runtime))
}

/// Makes the caller's single-threaded runtime stand in for Tenure's thread, for every later call
/// from this thread, so that a simulation can pause its time. Each call leaks a handle.
#[doc(hidden)]
pub fn simulate_thread() {
    SIMULATED.set(Some(Box::leak(Box::new(Handle::current()))));
    IS_CURRENT.set(true);
}

/// Returns the runtime of [`simulate_thread`].
pub(crate) fn simulated() -> Option<&'static Handle> {
    SIMULATED.get()
}

/// Returns whether the caller runs on Tenure's thread.
pub(crate) fn is_current() -> bool {
    IS_CURRENT.get()
}

/// Runs `work` on Tenure's thread. Any executor can await the result, and dropping it drops `work`.
pub(crate) async fn run<T, E>(
    work: impl Future<Output = Result<T, E>> + Send + 'static,
) -> Result<Result<T, E>, StoreError>
where
    T: Send + 'static,
    E: Send + 'static,
{
    Spawned::new(work, true)?.await
}

/// Starts `work` on Tenure's thread. It goes on if the result is dropped, and an exit waits for it
/// as for a release.
pub(crate) fn run_to_end<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = Result<T, StoreError>> + Send {
    let pending = PendingRelease::begin();
    let work = async move {
        let _pending = pending;
        work.await
    };
    let spawned = Spawned::new(work, false);
    async move { spawned?.await }
}

/// Returns the result of a task, and passes on its panic.
pub(crate) fn joined<T>(result: Result<T, JoinError>) -> Result<T, StoreError> {
    result.map_err(|error| match error.try_into_panic() {
        Ok(panic) => resume_unwind(panic),
        Err(cancelled) => StoreError::unknown(cancelled),
    })
}

/// Like [`run`], for `work` that owns leases. If the result is dropped, an exit waits until
/// Tenure's thread has dropped `work`, and so for the releases that this begins.
pub(crate) async fn run_with_leases<T, E>(
    work: impl Future<Output = Result<T, E>> + Send + 'static,
) -> Result<Result<T, E>, StoreError>
where
    T: Send + 'static,
    E: Send + 'static,
{
    struct DelayExit {
        /// Gone once `work` has ended or was dropped.
        pending: Weak<OnceLock<PendingRelease>>,
        generation: Generation,
    }

    impl Drop for DelayExit {
        fn drop(&mut self) {
            if let Some(pending) = self.pending.upgrade()
                && !self.generation.is_inherited()
            {
                pending.get_or_init(PendingRelease::begin);
            }
        }
    }

    let pending = Arc::new(OnceLock::new());
    let _delay = DelayExit { pending: Arc::downgrade(&pending), generation: Generation::current() };
    run(async move {
        let _pending = pending;
        work.await
    })
    .await
}

/// Returns the error of an operation that was begun before a fork, as the child sees it.
pub(crate) fn forked() -> StoreError {
    StoreError::unknown("the operation belongs to the parent of this forked process: try again")
        .with_kind(ErrorKind::Other)
}

fn start() -> io::Result<Handle> {
    let (sender, receiver) = oneshot::channel();
    #[cfg(unix)]
    let _inherited = tenure_support::BlockedSignals::block();

    // The runtime is built on the new thread: dropping it in an async caller would panic.
    thread::Builder::new().name("tenure".to_owned()).spawn(move || {
        IS_CURRENT.set(true);
        let mut builder = Builder::new_current_thread();
        // Some client libraries use tokio's pool. Its idle threads stay, like those of
        // `blocking_pool`.
        builder.enable_all().thread_name("tenure-tokio").thread_keep_alive(Duration::MAX);
        #[cfg(target_os = "linux")]
        let build = || super::signal_pipe::build_runtime(&mut builder);
        #[cfg(not(target_os = "linux"))]
        let build = || builder.build();

        // The first runtime initialises tokio's globals, which a child would wait for forever.
        match without_fork(build) {
            Ok(runtime) => {
                blocking_pool::install(runtime.handle().clone());
                drop(sender.send(Ok(runtime.handle().clone())));
                runtime.block_on(pending())
            }
            Err(error) => drop(sender.send(Err(error))),
        }
    })?;

    exit::register();
    blocking::receive(receiver).ok_or_else(|| io::Error::other("it has panicked"))?
}

/// A task on Tenure's thread.
struct Spawned<T> {
    task: Option<JoinHandle<T>>,
    generation: Generation,
    abort_on_drop: bool,
}

impl<T: Send + 'static> Spawned<T> {
    fn new(
        work: impl Future<Output = T> + Send + 'static,
        abort_on_drop: bool,
    ) -> Result<Self, StoreError> {
        let task = Some(runtime()?.spawn(work));
        Ok(Self { task, generation: Generation::current(), abort_on_drop })
    }
}

impl<T> Future for Spawned<T> {
    type Output = Result<T, StoreError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let is_inherited = self.generation.is_inherited();
        match &mut self.task {
            Some(task) if !is_inherited => Pin::new(task).poll(cx).map(joined),
            Some(_) | None => Poll::Ready(Err(forked())),
        }
    }
}

impl<T> Drop for Spawned<T> {
    fn drop(&mut self) {
        match self.task.take() {
            inherited if self.generation.is_inherited() => mem::forget(inherited),
            Some(task) if self.abort_on_drop => task.abort(),
            Some(_) | None => {}
        }
    }
}
