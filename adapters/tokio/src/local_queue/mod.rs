//! The local queue, in which the exclusive waiters of one process line up for a lock. It is used
//! with stores that run on Tenure's thread and have no queue of their own.
//!
//! Each name that has waiters has a queue on Tenure's thread. It runs one attempt at a time, which
//! belongs to no caller, and hands the running lease to the first waiter with equal settings (S46).
//! A lone waiter's attempt starts before the queue exists, and most are granted without one.

mod attempt;
mod caller;
mod last_tries;
mod lone_waiter;
mod pause;
mod probe;
mod queue;
mod task;
mod waiters;

use std::sync::Arc;

use tenure_core::{Token, Wait};

use self::caller::Call;
pub(crate) use self::task::wake_all;
use crate::{
    contention::Mode,
    context::LockContext,
    driver::{Driver, Purpose},
    error::AcquireError,
};

/// A caller's acquire of one lock. It is cancel-safe.
pub(crate) struct Acquire {
    lock: Arc<LockContext>,
    mode: Mode,
    route: Route,
}

enum Route {
    Queued(Call),
    /// It has an attempt of its own.
    Direct(Driver),
}

impl Acquire {
    /// Joins the queue, if the lock has one. A caller that cannot wait always asks the store.
    /// `needs_more` is true if the caller is a multi-lock that must acquire further locks after
    /// this one.
    pub(crate) fn start(
        lock: &Arc<LockContext>,
        mode: Mode,
        wait: Wait,
        needs_more: bool,
    ) -> Result<Self, AcquireError> {
        let route = if mode.uses_local_queue(lock) && lock.can_wait(wait) {
            let mailbox = task::mailbox().map_err(AcquireError::Failed)?;
            Route::Queued(Call::join(mailbox, lock, mode, wait, needs_more))
        } else {
            Route::Direct(Driver::start(lock, wait, Purpose::Lock(mode))?)
        };
        Ok(Self { lock: Arc::clone(lock), mode, route })
    }

    /// Waits until the acquire is decided, or until a writer should take the turnstile so that
    /// readers cannot starve it (L10).
    pub(crate) async fn answered(&self) {
        match &self.route {
            Route::Queued(call) => call.answered().await,
            Route::Direct(driver) => driver.answered().await,
        }
    }

    /// Waits until the acquire is decided. If only a reservation has kept it from the lock, it ends
    /// with a last try (L23).
    pub(crate) async fn granted(self) -> Result<(Driver, Token), AcquireError> {
        match self.route {
            Route::Queued(call) => match call.granted().await {
                Err(AcquireError::Busy(_)) if call.needs_last_try() => {}
                decision => return decision,
            },
            Route::Direct(driver) => match driver.granted().await {
                Err(AcquireError::Busy(_)) if driver.needs_last_try() => {}
                decision => return decision.map(|token| (driver, token)),
            },
        }

        Driver::acquire(&self.lock, Wait::Once, Purpose::LastTry(self.mode)).await
    }
}
