use std::{fmt, future::poll_fn, pin::pin, sync::Arc, task::Poll, time::Duration};

use tenure_core::{Held, LossReason, Token};
use tokio::{runtime::Handle, time::sleep};
use tokio_util::sync::CancellationToken;

use crate::{
    Lost, Status, StatusReceiver, Stopping, driver::Driver, lock::Setup, nap::nap, status::Voice,
};

/// An acquired lease, which is renewed in the background until it is released, dropped or lost.
///
/// Renewals run on the runtime that acquired the lease. They stop if that runtime shuts down or is
/// not driven, as between two `block_on` calls on a current-thread runtime.
///
/// Having a guard does not prove that the lease is still held: check [`held`](Self::held), or pass
/// the work to [`run`](Self::run). Even then, the process may be paused right after the check and
/// resume after the lease has expired. Send [`token`](Self::token) with every write, so that a
/// [`Fence`](crate::Fence) at the resource can reject stale ones.
///
/// Dropping the guard releases the lease in the background. If the program exits right afterwards,
/// or the guard is dropped outside a tokio runtime, the lease is left to expire. Call
/// [`release`](Self::release) to wait for the release.
#[doc(alias = "lease")]
#[must_use = "a guard that is dropped at once releases the lease"]
pub struct Guard {
    token: Token,
    driver: Driver,
    setup: Arc<Setup>,
    voice: Arc<Voice>,
}

impl Guard {
    pub(crate) fn new(mut driver: Driver, token: Token) -> Self {
        driver.hand_over(&Handle::current());
        let (setup, voice) = driver.engine().shared();
        Self { token, driver, setup, voice }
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
        self.driver.engine().held()
    }

    /// Returns the time until the deadline. Returns `None` if the lease is lost, or for a session
    /// lock, which has no TTL.
    #[must_use]
    pub fn remaining(&self) -> Option<Duration> {
        self.driver.engine().remaining()
    }

    /// Waits until the lease is lost, and returns the reason.
    ///
    /// This method is cancel-safe, and any number of tasks can wait at once.
    pub async fn lost(&self) -> LossReason {
        self.wait_for(|| self.loss(), Duration::ZERO).await
    }

    /// Waits until the work should stop: when the grace period begins and renewals end, or when the
    /// lease is lost.
    ///
    /// There is no advance warning if the store reports that the lease is gone, or if its session
    /// ends. This method is cancel-safe, and any number of tasks can wait at once.
    pub async fn stopping(&self) -> Stopping {
        self.wait_for(|| self.stop(), self.setup.config.grace()).await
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
        StatusReceiver(self.driver.engine().watch())
    }

    /// Returns a token that is cancelled when the work should stop: at [`Status::Stopping`], when
    /// the lease is lost, or when the guard is released or dropped, whichever comes first.
    ///
    /// The renewal task cancels the token, so a busy runtime can delay the cancellation.
    /// [`run`](Self::run) reads the clock itself.
    #[must_use]
    pub fn cancellation_token(&self) -> CancellationToken {
        self.voice.stop().child_token()
    }

    /// Runs `work`, and drops it if the lease is lost. This method does not release the lease.
    ///
    /// The lease is checked before each poll of `work`, so no poll starts after the deadline. A
    /// poll that has already started can run past it. If `work` completes, its output is always
    /// returned.
    ///
    /// # Errors
    ///
    /// [`Lost`] if the lease is lost before `work` completes.
    pub async fn run<F: Future>(&self, work: F) -> Result<F::Output, Lost> {
        let mut work = pin!(work);
        let mut lost = pin!(self.lost());
        poll_fn(|cx| {
            // The first looks at the clock now, the second wakes this task when it is time to.
            if let Some(reason) = self.loss() {
                return Poll::Ready(Err(Lost { reason }));
            }
            if let Poll::Ready(reason) = lost.as_mut().poll(cx) {
                return Poll::Ready(Err(Lost { reason }));
            }
            work.as_mut().poll(cx).map(Ok)
        })
        .await
    }

    /// Returns both tokens if this grant's token is not higher than the highest seen for the lock,
    /// which means that the store has lost data.
    ///
    /// A fence that has seen a higher token rejects this holder. See also
    /// [`Lock::remember`](crate::Lock::remember).
    #[must_use]
    pub fn token_went_back(&self) -> Option<TokenWentBack> {
        self.voice.token_went_back()
    }

    /// Releases the lease, and waits until the store acknowledges the release or the lease expires.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel-safe. The lease stops being held as soon as it is called. If the
    /// future is dropped, the release continues in the background.
    #[doc(alias = "unlock")]
    pub fn release(mut self) -> impl Future<Output = Released> + Send {
        self.driver.engine().give_up();
        async move {
            let confirmed = self.driver.inline(|engine| engine.released()).await;
            Released { confirmed }
        }
    }

    pub(crate) fn proclaim(&self, value: Arc<[u8]>) {
        let mut engine = self.driver.engine();
        engine.proclaim(value);
        engine.wake();
    }

    fn loss(&self) -> Option<LossReason> {
        let engine = self.driver.engine();
        if let Status::Lost { reason } = self.voice.status() {
            return Some(reason);
        }
        engine.loss()
    }

    fn stop(&self) -> Option<Stopping> {
        if self.loss().is_some() {
            return Some(Stopping { remaining: Duration::ZERO });
        }
        // A session has no deadline to ask for, but what is told when it cannot be kept alive has.
        if let Status::Stopping { until } = self.voice.status() {
            let remaining = until.saturating_since(self.setup.now());
            return Some(Stopping { remaining });
        }
        let remaining = self.remaining()?;
        (remaining <= self.setup.config.grace()).then_some(Stopping { remaining })
    }

    /// Waits until `check` finds something. Looks at every change of the status, and on a timer of
    /// its own, at `lead` before the deadline: the task that renews may be late.
    async fn wait_for<T>(&self, check: impl Fn() -> Option<T>, lead: Duration) -> T {
        let mut status = self.voice.subscribe();
        loop {
            if let Some(found) = check() {
                return found;
            }
            let remaining = self.remaining();
            let due = remaining.map_or(Duration::MAX, |remaining| remaining.saturating_sub(lead));
            tokio::select! {
                biased;
                _ = status.changed() => {}
                () = sleep(nap(due, remaining)) => {}
            }
        }
    }
}

impl fmt::Debug for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Guard")
            .field("lock", &self.setup.name)
            .field("token", &self.token)
            .field("status", &self.voice.status())
            .finish_non_exhaustive()
    }
}

/// The result of [`Guard::release`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Released {
    /// Whether the store acknowledged the release. If not, the lease had already been lost, or the
    /// store did not answer before it expired. In either case, the lease is not held.
    pub confirmed: bool,
}

/// Evidence that the store lost data: it granted a token that is not higher than one seen before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TokenWentBack {
    /// The highest token seen for the lock before this grant.
    pub seen: Token,
    /// The token of this grant.
    pub got: Token,
}

impl fmt::Display for TokenWentBack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the store lost its memory: it granted token {} after token {}; a fence that has seen \
             the latter refuses this holder",
            self.got, self.seen
        )
    }
}
