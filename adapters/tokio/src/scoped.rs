//! Running work under a lock that is always released afterwards.

use std::{
    future::poll_fn,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    pin::pin,
    task::Poll,
    time::Duration,
};

use tenure_core::LossReason;
use tenure_support::fenced::CommitCount;

use crate::{
    error::{Lost, WithError},
    guard::{Guard, run_while_held},
    lock::Lock,
    status::Released,
};

impl Lock {
    /// Acquires the lock, runs `work`, releases the lock, and returns the work's output.
    ///
    /// The release is awaited whatever the work returns, and also if it panics. If the store does
    /// not answer, that wait ends when the lease expires.
    ///
    /// If the lease is lost while the work waits, the work is dropped, as in [`Guard::run`]. To
    /// stop cleanly before that, watch [`Guard::stopping`] or [`Guard::cancellation_token`].
    ///
    /// ```
    /// # async fn save(_: tenure::Token) -> std::io::Result<u64> { Ok(1) }
    /// # async fn example(lock: tenure::Lock) -> Result<(), Box<dyn std::error::Error>> {
    /// // The first `?` is for the lock, the second for the work.
    /// let rows = lock.with(async |guard| save(guard.token()).await).await??;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the work is dropped first, and the lease is then released in the
    /// background.
    ///
    /// # Errors
    ///
    /// [`WithError::Acquire`] as for [`acquire`](Self::acquire). [`WithError::Lost`] if the lease
    /// was lost before the work ended, or the release [found it gone](Released::found_gone). It
    /// contains the output if the work completed nevertheless.
    #[doc(alias("using", "run", "synchronized"))]
    pub async fn with<T>(&self, work: impl AsyncFnOnce(&Guard) -> T) -> Result<T, WithError<T>> {
        run_and_release(self.acquire().await?, work).await
    }

    /// Like [`with`](Self::with), but does not wait for another holder.
    ///
    /// # Errors
    ///
    /// As for [`with`](Self::with). The kind is [`Busy`](crate::ErrorKind::Busy) if the lock is
    /// held.
    pub async fn try_with<T>(
        &self,
        work: impl AsyncFnOnce(&Guard) -> T,
    ) -> Result<T, WithError<T>> {
        run_and_release(self.try_acquire().await?, work).await
    }

    /// Like [`with`](Self::with), but waits at most `timeout` for the lock. To limit the work, use
    /// [`at_most`](crate::LockBuilder::at_most).
    ///
    /// # Errors
    ///
    /// As for [`with`](Self::with). The kind is [`Busy`](crate::ErrorKind::Busy) if the lock stays
    /// held.
    pub async fn with_timeout<T>(
        &self,
        timeout: Duration,
        work: impl AsyncFnOnce(&Guard) -> T,
    ) -> Result<T, WithError<T>> {
        run_and_release(self.acquire_timeout(timeout).await?, work).await
    }
}

/// What the scoped methods need from a guard.
pub(crate) trait Scope {
    fn loss(&self) -> Option<LossReason>;

    fn commits(&self) -> CommitCount;

    fn wait_lost(&self) -> impl Future<Output = LossReason> + Send;

    /// Releases the guard, without waiting for a store whose failures have already cost the lease.
    fn end(self) -> impl Future<Output = Released> + Send;
}

impl Scope for Guard {
    fn loss(&self) -> Option<LossReason> {
        self.view().loss()
    }

    fn commits(&self) -> CommitCount {
        self.view().commits()
    }

    fn wait_lost(&self) -> impl Future<Output = LossReason> + Send {
        self.lost()
    }

    fn end(self) -> impl Future<Output = Released> + Send {
        self.clean_up()
    }
}

/// Runs `work` while `guard` is held, and then releases it. A panic is resumed after the release.
pub(crate) async fn run_and_release<G: Scope, T>(
    guard: G,
    work: impl AsyncFnOnce(&G) -> T,
) -> Result<T, WithError<T>> {
    let outcome = {
        let work = async { work(&guard).await };
        let mut running = pin!(run_while_held(|| guard.loss(), guard.wait_lost(), work));
        poll_fn(|cx| match catch_unwind(AssertUnwindSafe(|| running.as_mut().poll(cx))) {
            Ok(polled) => polled.map(Ok),
            Err(panic) => Poll::Ready(Err(panic)),
        })
        .await
    };

    // The work has been dropped, so none of its transactions is still open.
    let commits = guard.commits();
    let lost = |reason, output| WithError::Lost { error: Lost::new(reason, commits), output };

    let loss = guard.loss();
    let released = guard.end().await;
    match (outcome, loss.or_else(|| released.loss())) {
        (Ok(Ok(output)), None) => Ok(output),
        (Ok(Ok(output)), Some(reason)) => Err(lost(reason, Some(output))),
        (Ok(Err(reason)), _) => Err(lost(reason, None)),
        (Err(panic), _) => resume_unwind(panic),
    }
}
