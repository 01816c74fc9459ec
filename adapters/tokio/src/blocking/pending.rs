use std::{
    fmt,
    future::poll_fn,
    pin::{Pin, pin},
    task::Poll,
    time::Duration,
};

use tenure_store::{Clock as _, ErrorKind, StoreError, SystemClock};
use tenure_support::blocking;
use tokio_util::sync::CancellationToken;

use crate::{process::thread as tenure_thread, sleep::MAX_SLEEP};

/// An operation whose result a thread can wait for. Dropping it cancels the operation.
///
/// An acquire keeps its place in the store's queue between waits, so a caller can wait in slices
/// and do something else in between, such as checking for signals.
///
/// ```
/// # fn example(lock: tenure::blocking::Lock) -> Result<(), tenure::AcquireError> {
/// let shutdown = tenure::CancellationToken::new(); // another thread may cancel a clone
/// if let Some(guard) = lock.begin_acquire(None).wait_or_cancel(&shutdown).transpose()? {
///     println!("acquired with token {}", guard.token());
/// }
/// # Ok(())
/// # }
/// ```
///
/// # Panics
///
/// The waits panic on Tenure's own thread, where they would never end, and after the result has
/// been returned.
#[must_use = "dropping it cancels the operation"]
pub struct Pending<'a, T> {
    future: Pin<Box<dyn Future<Output = T> + Send + 'a>>,
}

impl<'a, T> Pending<'a, T> {
    /// Wraps a future of the async API, such as `store.inspect(&name)`. Nothing happens before the
    /// first wait.
    pub fn new(future: impl Future<Output = T> + Send + 'a) -> Self {
        Self { future: Box::pin(future) }
    }

    /// Waits for the result.
    pub fn wait(self) -> T {
        or_panic(wait(self.future))
    }

    /// Waits at most `timeout` for the result. After `None`, the operation goes on.
    pub fn wait_timeout(&mut self, timeout: Duration) -> Option<T> {
        or_panic(wait_timeout(self.future.as_mut(), timeout))
    }

    /// Waits for the result, unless `cancel` is cancelled first. That cancels the operation.
    pub fn wait_or_cancel(mut self, cancel: &CancellationToken) -> Option<T> {
        let mut cancelled = pin!(cancel.cancelled());
        or_panic(wait(poll_fn(|cx| match cancelled.as_mut().poll(cx) {
            Poll::Ready(()) => Poll::Ready(None),
            Poll::Pending => self.future.as_mut().poll(cx).map(Some),
        })))
    }
}

/// Awaits the result instead of blocking a thread.
impl<'a, T> IntoFuture for Pending<'a, T> {
    type Output = T;
    type IntoFuture = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        self.future
    }
}

impl<T> fmt::Debug for Pending<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pending").finish_non_exhaustive()
    }
}

/// Blocks until `future` completes. Fails on Tenure's thread.
pub(super) fn wait<T>(future: impl Future<Output = T>) -> Result<T, StoreError> {
    let mut future = pin!(future);
    loop {
        if let Some(output) = wait_timeout(future.as_mut(), Duration::MAX)? {
            return Ok(output);
        }
    }
}

/// Blocks until `future` completes or `timeout` has passed. Fails on Tenure's thread.
pub(super) fn wait_timeout<F: Future + ?Sized>(
    future: Pin<&mut F>,
    timeout: Duration,
) -> Result<Option<F::Output>, StoreError> {
    if tenure_thread::is_current() {
        let text = "cannot wait on Tenure's own thread, which would stop every renewal: move this \
                    call out of the callback";
        return Err(StoreError::refused(text).with_kind(ErrorKind::Other));
    }

    let clock = SystemClock::default();
    let started = clock.now();
    let next_sleep = || {
        let left = timeout.saturating_sub(clock.now().saturating_since(started));
        if left.is_zero() { None } else { Some(left.min(MAX_SLEEP)) }
    };
    Ok(blocking::wait(future, next_sleep))
}

pub(super) fn or_panic<T>(waited: Result<T, StoreError>) -> T {
    waited.unwrap_or_else(|error| panic!("{error}"))
}

#[cfg(test)]
mod tests {
    use std::{future::pending, sync::mpsc, thread};

    use super::*;

    /// A wait must not use the thread's parker, because in a forked child on macOS that aborts the
    /// process.
    #[test]
    fn a_wait_leaves_the_threads_parker_alone() {
        let (sender, receiver) = mpsc::channel();
        thread::spawn(move || {
            // If the wait consumed this token, `park` would block forever.
            thread::current().unpark();
            let waited = wait_timeout(pin!(pending::<()>()), Duration::from_millis(20));
            thread::park();
            sender.send(waited.unwrap())
        });
        assert_eq!(receiver.recv_timeout(Duration::from_secs(60)), Ok(None));
    }
}
