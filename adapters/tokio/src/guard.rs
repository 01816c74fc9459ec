use std::{fmt, future::poll_fn, pin::pin, slice, sync::Arc, task::Poll, time::Duration};

use tenure_core::{Held, LossReason, Token};
use tenure_store::{ErrorKind, FenceError, Fences, Holder, LockName, StoreError};
use tokio_util::sync::CancellationToken;

use crate::{
    driver::{Driver, GroupView, JobPart, LeaseView},
    engine::Milestone,
    error::Lost,
    status::{Released, StatusReceiver, Stopping, TokenWentBack},
    watch::Watch,
};

/// An acquired lease, which is renewed in the background until it is released, dropped or lost.
///
/// With a store from [`connect`](crate::connect), renewals run on Tenure's own thread, so work that
/// blocks keeps its lease. With any other store they run on the runtime that acquired the lease,
/// and stop while that runtime is blocked or not driven.
///
/// Having a guard does not prove that the lease is still held: check [`held`](Self::held), or pass
/// the work to [`run`](Self::run). Even then, the process may be paused right after the check and
/// resume after the lease has expired. Send [`token`](Self::token) with every write, so that a
/// [`Fence`](crate::Fence) at the resource can reject stale ones.
///
/// Dropping the guard releases the lease in the background. With a store from
/// [`connect`](crate::connect), a normal exit [waits for that](crate::finish_releases). With any
/// other store, the lease is left to expire if the runtime ends first. Call
/// [`release`](Self::release) to wait for the release.
#[doc(alias = "lease")]
#[must_use = "a guard that is dropped at once releases the lease"]
pub struct Guard {
    token: Token,
    driver: Driver,
}

impl Guard {
    pub(crate) const fn new(driver: Driver, token: Token) -> Self {
        Self { token, driver }
    }

    /// Returns the name of the lock.
    #[must_use]
    pub fn name(&self) -> &LockName {
        let context = self.view().context();
        context.slot().map_or(&context.name, |(slot, _)| slot)
    }

    /// Returns the fencing token, which stays the same across renewals.
    ///
    /// The token remains available after the lease is lost. A fence rejects it once a newer holder
    /// has installed its own.
    #[doc(alias = "fencing_token")]
    #[must_use]
    pub const fn token(&self) -> Token {
        self.token
    }

    /// Returns the lease's current validity, or `None` once it is lost.
    ///
    /// This method reads the clock, so its result is correct even if no timer or task has run.
    #[doc(alias("is_held", "is_valid"))]
    #[must_use]
    pub fn held(&self) -> Option<Held> {
        let mut held = self.view().held()?;
        // The machine of a permit has the token of the shared hold.
        held.token = self.token;
        Some(held)
    }

    /// Checks that the lease is still held, for use with `?` between the steps of some work.
    ///
    /// # Errors
    ///
    /// [`Lost`] if [`held`](Self::held) would return `None`.
    pub fn check(&self) -> Result<(), Lost> {
        self.view().loss().map_or(Ok(()), |reason| Err(Lost::new(reason, self.view().commits())))
    }

    /// Returns the time until the deadline. Returns `None` if the lease is lost, or for a session
    /// lock without [a time limit](crate::LockBuilder::at_most).
    #[must_use]
    pub fn remaining(&self) -> Option<Duration> {
        self.view().remaining()
    }

    /// Waits until the lease is lost, and returns the reason.
    ///
    /// This method is cancel-safe, and any number of tasks can wait at once.
    pub async fn lost(&self) -> LossReason {
        // A guard that is borrowed cannot have been released.
        self.view().wait_lost().await.unwrap_or(LossReason::Expired)
    }

    /// Waits until the work should stop: when the grace period begins and renewals end, or when the
    /// lease is lost.
    ///
    /// There is no advance warning if the store reports that the lease is gone, or if its session
    /// ends. This method is cancel-safe, and any number of tasks can wait at once.
    pub async fn stopping(&self) -> Stopping {
        self.view().wait_stopping().await.unwrap_or(Stopping { remaining: Duration::ZERO })
    }

    /// Returns a receiver for changes of the lease's status. The status can lag behind
    /// [`held`](Self::held) if the runtime is busy.
    ///
    /// ```
    /// # async fn watch(guard: tenure::Guard) {
    /// let mut status = guard.status();
    /// while let Some(status) = status.changed().await {
    ///     println!("{status:?}");
    /// }
    /// # }
    /// ```
    #[must_use]
    pub fn status(&self) -> StatusReceiver {
        StatusReceiver(vec![self.view().subscribe()])
    }

    /// Returns a handle that follows the lease without borrowing the guard.
    #[must_use]
    pub fn watch(&self) -> Watch {
        Watch(GroupView(vec![self.view().clone()]))
    }

    /// Returns a token that is cancelled when the work should stop: at
    /// [`Status::Stopping`](crate::Status::Stopping), when
    /// the lease is lost, or when the guard is released or dropped, whichever comes first.
    ///
    /// Tenure's own thread cancels the token before the deadline even if the caller's runtime is
    /// blocked or dropped, unless the lock has a [custom clock](crate::LockBuilder::clock).
    ///
    /// Use the token to stop work that dropping a future does not stop:
    ///
    /// ```
    /// # fn copy_one_file() {}
    /// # async fn copy(guard: &tenure::Guard) -> Result<(), tokio::task::JoinError> {
    /// let stop = guard.cancellation_token();
    /// tokio::task::spawn_blocking(move || {
    ///     while !stop.is_cancelled() {
    ///         copy_one_file();
    ///     }
    /// })
    /// .await
    /// # }
    /// ```
    #[must_use]
    pub fn cancellation_token(&self) -> CancellationToken {
        self.view().cancellation_token()
    }

    /// Runs `work`, and drops it if the lease is lost. This method does not release the lease.
    ///
    /// The lease is checked before each poll of `work`, so no poll starts after the deadline. A
    /// poll that has already started can run past it. If `work` completes, its output is always
    /// returned.
    ///
    /// Dropping `work` does not stop the tasks and threads that it has started, or the requests
    /// that it has sent. See [`cancellation_token`](Self::cancellation_token).
    ///
    /// # Errors
    ///
    /// [`Lost`] if the lease is lost before `work` completes.
    pub async fn run<F: Future>(&self, work: F) -> Result<F::Output, Lost> {
        let part = JobPart::start(slice::from_ref(self.view()));
        let output = run_while_held(|| self.view().loss(), self.lost(), work).await;
        part.finish();
        output.map_err(|reason| Lost::new(reason, self.view().commits()))
    }

    /// Returns both tokens if this grant's token is not higher than the highest seen for the lock,
    /// which means that the store has lost data.
    ///
    /// A fence that has seen a higher token rejects this holder, but no fence can tell it from an
    /// earlier holder with the same token. See also
    /// [`Lock::remember`](crate::Lock::remember).
    #[must_use]
    pub fn token_went_back(&self) -> Option<TokenWentBack> {
        self.view().token_went_back()
    }

    /// Raises this lock's fence in the lock's own store to this guard's token, so that the fence
    /// rejects every earlier holder. Call it once, before reading the protected data.
    ///
    /// **It protects only data in that store.** A fence of the same name in another database does
    /// not see it.
    ///
    /// The fence is named after the lock, because tokens of different locks are not comparable.
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if the fence has seen a later holder. [`FenceError::Store`] if the
    /// request fails, or the store has no fences.
    pub async fn install_fence(&self) -> Result<(), FenceError> {
        self.fences()?.install(self.name().as_bytes(), self.token).await
    }

    /// Checks that this lock's fence has seen no later holder, and raises it to this guard's token.
    ///
    /// A later holder can still get in between this check and a write. A fence in the write's own
    /// transaction, such as that of `fenced` in PostgreSQL, closes that gap.
    ///
    /// # Errors
    ///
    /// The same as [`install_fence`](Self::install_fence).
    #[doc(alias = "admit")]
    pub async fn check_fence(&self) -> Result<(), FenceError> {
        self.fences()?.admit(self.name().as_bytes(), self.token).await
    }

    /// Releases the lease, and waits until the store acknowledges the release. If the store does not
    /// answer, that takes up to one TTL from this call, by when the lease has expired.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel-safe. The lease stops being held as soon as it is called. If the
    /// future is dropped, the release continues in the background.
    #[doc(alias = "unlock")]
    pub fn release(self) -> impl Future<Output = Released> + Send {
        self.driver.release(Milestone::Released)
    }

    /// Like [`release`](Self::release), but does not wait for a store whose failures have already
    /// cost the lease.
    pub(crate) fn clean_up(self) -> impl Future<Output = Released> + Send {
        self.driver.release(Milestone::CleanedUp)
    }

    pub(crate) fn proclaim(&self, value: Arc<[u8]>) {
        self.driver.proclaim(value);
    }

    pub(crate) const fn view(&self) -> &LeaseView {
        self.driver.view()
    }

    pub(crate) fn fences(&self) -> Result<&dyn Fences, StoreError> {
        self.view().context().store.fences().ok_or_else(|| {
            StoreError::refused("this store has no fences: check the token at the resource")
                .with_kind(ErrorKind::Unsupported)
        })
    }
}

/// Polls `work` for as long as `check`, which reads the clock, passes. `lost` wakes the task.
pub(crate) async fn run_while_held<F: Future>(
    loss: impl Fn() -> Option<LossReason>,
    lost: impl Future<Output = LossReason>,
    work: F,
) -> Result<F::Output, LossReason> {
    let mut lost = pin!(lost);
    let mut work = pin!(work);
    poll_fn(move |cx| {
        if let Some(reason) = loss() {
            return Poll::Ready(Err(reason));
        }
        if let Poll::Ready(reason) = lost.as_mut().poll(cx) {
            return Poll::Ready(Err(reason));
        }
        work.as_mut().poll(cx).map(Ok)
    })
    .await
}

impl Holder for Guard {
    fn lock_name(&self) -> &LockName {
        self.name()
    }

    fn token(&self) -> Token {
        self.token
    }
}

impl fmt::Debug for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Guard")
            .field("lock", self.name())
            .field("token", &self.token)
            .field("status", &self.view().status())
            .finish_non_exhaustive()
    }
}
