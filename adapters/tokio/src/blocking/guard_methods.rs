//! The methods that the guard of one lease and the guard of several have in common.

use tenure_support::blocking_pool::spawn_blocking;

use super::pending;
use crate::process::thread;

/// Implements the common methods for a guard type that has `as_async` and `into_async`.
macro_rules! guard_methods {
    ($guard:ident) => {
        impl $guard {
            /// Checks that the lease is still held, for use with `?` between the steps of some
            /// work.
            ///
            /// # Errors
            ///
            /// [`Lost`] if [`held`](Self::held) would return `None`.
            pub fn check(&self) -> Result<(), Lost> {
                self.as_async().check()
            }

            /// Returns the time until the deadline, like
            /// [`tenure::Guard::remaining`](crate::Guard::remaining).
            #[must_use]
            pub fn remaining(&self) -> Option<Duration> {
                self.as_async().remaining()
            }

            /// Returns whether the work should stop, because the grace period has begun or the
            /// lease is lost.
            #[must_use]
            pub fn should_stop(&self) -> bool {
                self.as_async().view().should_stop()
            }

            /// Returns the lease's status, as last seen by Tenure's thread.
            #[must_use]
            pub fn status(&self) -> Status {
                self.as_async().view().status()
            }

            /// Returns a token for other threads that is cancelled when the work should stop, and
            /// when the guard is released or dropped.
            #[must_use]
            pub fn cancellation_token(&self) -> CancellationToken {
                self.as_async().cancellation_token()
            }

            /// Waits until the lease is lost, and returns the reason.
            ///
            /// # Panics
            ///
            /// This and the other waits panic on Tenure's own thread.
            pub fn wait_lost(&self) -> LossReason {
                or_panic(pending::wait(self.as_async().lost()))
            }

            /// Waits at most `timeout` for the lease to be lost.
            pub fn wait_lost_timeout(&self, timeout: Duration) -> Option<LossReason> {
                or_panic(pending::wait_timeout(pin!(self.as_async().lost()), timeout))
            }

            /// Waits until the work should stop: when the grace period begins, or the lease is
            /// lost.
            pub fn wait_stopping(&self) -> Stopping {
                or_panic(pending::wait(self.as_async().stopping()))
            }

            /// Like [`wait_stopping`](Self::wait_stopping), but returns `None` after `timeout`. Use
            /// it as the sleep of a loop.
            pub fn wait_stopping_timeout(&self, timeout: Duration) -> Option<Stopping> {
                or_panic(pending::wait_timeout(pin!(self.as_async().stopping()), timeout))
            }

            /// Returns a wait for the loss that another thread can own. It yields `None` if the
            /// guard is released or dropped first.
            pub fn begin_wait_lost(&self) -> Pending<'static, Option<LossReason>> {
                let view = self.as_async().view().clone();
                Pending::new(async move { view.wait_lost().await })
            }

            /// Returns a wait for the grace period or the loss that another thread can own. It
            /// yields `None` if the guard is released or dropped first.
            pub fn begin_wait_stopping(&self) -> Pending<'static, Option<Stopping>> {
                let view = self.as_async().view().clone();
                Pending::new(async move { view.wait_stopping().await })
            }

            /// Calls `callback` once when the lease is lost, or soon if it is lost already. It is
            /// dropped without a call if the guard is released or dropped first.
            ///
            /// The callback runs on a thread of its own. It may block and use this API, and it may
            /// still be running when the guard is dropped.
            pub fn on_lost(&self, callback: impl FnOnce(LossReason) + Send + 'static) {
                let view = self.as_async().view().clone();
                call_after(async move { view.wait_lost().await }, callback);
            }

            /// Calls `callback` once when the grace period begins, or when the lease is lost
            /// without one. Otherwise it is like [`on_lost`](Self::on_lost).
            pub fn on_stopping(&self, callback: impl FnOnce(Stopping) + Send + 'static) {
                let view = self.as_async().view().clone();
                call_after(async move { view.wait_stopping().await }, callback);
            }

            /// Releases the lease, and waits until the store acknowledges the release or the lease
            /// expires. It does not wait for a store whose failures have already cost the lease.
            #[doc(alias = "unlock")]
            pub fn release(self) -> Released {
                pending::wait(self.into_async().clean_up()).unwrap_or(Released::UNCONFIRMED)
            }

            /// Releases the lease without waiting. The release goes on even if the result is
            /// dropped.
            pub fn begin_release(self) -> Pending<'static, Released> {
                Pending::new(self.into_async().clean_up())
            }
        }
    };
}
pub(super) use guard_methods;

/// Passes the result of `event`, if it has one, to `callback`. The callback is called or dropped on
/// another thread than Tenure's, because either may block.
pub(super) fn call_after<T: Send + 'static>(
    event: impl Future<Output = Option<T>> + Send + 'static,
    callback: impl FnOnce(T) + Send + 'static,
) {
    match thread::runtime() {
        Ok(runtime) => {
            runtime.spawn(async move {
                let event = event.await;
                spawn_blocking(move || event.map(callback));
            });
        }
        // A process that acquired a guard has Tenure's thread, so this must be a forked child. The
        // lease is already lost there, and the wait ends at once.
        Err(_) => {
            if let Ok(Some(event)) = pending::wait(event) {
                callback(event);
            }
        }
    }
}
