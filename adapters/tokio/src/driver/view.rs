//! Queries and waits on a lease, which any thread can make.

use std::{
    future::pending,
    mem,
    sync::Arc,
    time::{Duration, SystemTime},
};

use tenure_core::{Held, Instant, LossReason, Nonce, TimeLimit, Token};
use tenure_support::fenced::CommitCount;
use tokio::{sync::watch, time::sleep};

use super::task::LeaseTask;
use crate::{
    contention::Demand,
    context::LockContext,
    engine::{Engine, Usage},
    error::AcquireError,
    job_run::JobRun,
    request_log::{Ending, RequestLog},
    sleep::capped,
    status::{Status, Stopping, TokenWentBack},
    store_call,
};

/// Read access to a lease. It does not keep the lease from being released.
///
/// In a forked child, the lease of the parent counts as lost, and its state is never touched.
#[derive(Clone)]
pub(crate) struct LeaseView {
    pub(super) task: Arc<LeaseTask>,
    /// The caller's lock. If a local queue acquired the lease, the task may have another lock, with
    /// equal settings.
    pub(super) context: Arc<LockContext>,
}

const FORKED: Status = Status::Lost { reason: LossReason::Forked };
const NO_TIME_LEFT: Stopping = Stopping { remaining: Duration::ZERO };

impl LeaseView {
    pub(crate) const fn context(&self) -> &Arc<LockContext> {
        &self.context
    }

    pub(crate) fn held(&self) -> Option<Held> {
        self.with_engine(|engine| engine.held())?
    }

    pub(crate) fn remaining(&self) -> Option<Duration> {
        self.with_engine(|engine| engine.remaining())?
    }

    pub(crate) fn loss(&self) -> Option<LossReason> {
        self.with_engine(|engine| engine.loss()).unwrap_or(Some(LossReason::Forked))
    }

    /// Returns what the lease's fenced transactions have committed.
    pub(crate) fn commits(&self) -> CommitCount {
        self.task.fenced_queue.get().map(|queue| queue.commits()).unwrap_or_default()
    }

    #[cfg(feature = "postgres")]
    pub(crate) fn fenced_queue(&self) -> tenure_support::fenced::FencedQueue {
        self.task.fenced_queue.get_or_init(Default::default).clone()
    }

    /// Returns when the time limit is reached, if there is one. A loss does not change that.
    #[cfg(feature = "postgres")]
    pub(crate) fn time_limit_end(&self) -> Option<Instant> {
        self.with_engine(Engine::time_limit_end)?
    }

    pub(crate) fn stopping(&self) -> Option<Stopping> {
        self.with_engine(Engine::signal_stop_if_due).unwrap_or(Some(NO_TIME_LEFT))
    }

    pub(crate) fn token_went_back(&self) -> Option<TokenWentBack> {
        self.with_engine(|engine| engine.token_went_back())?
    }

    pub(crate) fn nonce(&self) -> Option<Nonce> {
        self.with_engine(|engine| engine.nonce())?
    }

    /// Returns the grant's nonce, token and start time. The first call sets the start time to `now`.
    pub(crate) fn grant(&self, now: SystemTime) -> Option<(Nonce, Token, SystemTime)> {
        self.with_engine(|engine| engine.grant(now))?
    }

    /// Starts or pauses the time limit, if there is one.
    pub(crate) fn adjust_time_limit(&self, adjust: fn(&mut TimeLimit, Instant)) {
        if self.context().time_limit().is_none() {
            return;
        }

        let was_adjusted = self.with_engine(|engine| engine.adjust_time_limit(adjust)).is_some();
        if was_adjusted {
            // The next step sets the timer for the warning.
            self.task.wake();
        }
    }

    /// Sets what closing the store does to the lease. Every acquire ends by making it `InUse`, and
    /// fails if the store was closed first.
    pub(crate) fn set_usage(&self, usage: Usage) -> Result<(), AcquireError> {
        let was_set = self.with_engine(|engine| engine.set_usage(usage));
        if was_set == Some(false) {
            return Err(AcquireError::Failed(store_call::closed()));
        }
        Ok(())
    }

    /// Keeps `value` until the lease is lost or its release has ended.
    pub(crate) fn keep_until_end(&self, value: Box<dyn Send>) {
        self.with_engine(|engine| engine.publisher().keep_until_end(value));
    }

    /// Tells `request` how the lease ends.
    pub(crate) fn report_to(&self, request: &Arc<RequestLog>) {
        self.with_engine(|engine| engine.publisher().report_to(request));
    }

    /// Makes the lease's request count as failed, although the lease was granted.
    pub(crate) fn fail_request(&self) {
        self.with_engine(|engine| engine.publisher().note_ending(Ending::Failed));
    }

    /// Returns the run of the scheduled job for which the lease is held, if any.
    pub(crate) fn job_run(&self) -> Option<Arc<JobRun>> {
        self.with_engine(|engine| engine.publisher().job_run().cloned())?
    }

    pub(crate) fn demand(&self) -> Demand {
        self.with_engine(|engine| engine.demand).unwrap_or_default()
    }

    pub(crate) fn is_inherited(&self) -> bool {
        self.task.is_inherited()
    }

    pub(crate) fn status(&self) -> Status {
        self.with_engine(|engine| engine.publisher().status()).unwrap_or(FORKED)
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Status> {
        self.with_engine(|engine| engine.publisher().subscribe())
            .unwrap_or_else(|| watch::channel(FORKED).1)
    }

    /// Waits for the loss. Returns `None` if the lease is released first.
    pub(crate) async fn wait_lost(&self) -> Option<LossReason> {
        self.wait_for(Self::loss, Duration::ZERO).await
    }

    /// Waits for the warning or the loss. Returns `None` if the lease is released first.
    pub(crate) async fn wait_stopping(&self) -> Option<Stopping> {
        self.wait_for(Self::stopping, self.context().config.grace()).await
    }

    /// Waits until `check` returns `Some`, or the lease ends. `check` must return `Some` at the
    /// latest `lead` before the deadline.
    async fn wait_for<T>(&self, check: fn(&Self) -> Option<T>, lead: Duration) -> Option<T> {
        let Some(changed) = self.with_engine(|engine| engine.publisher().changed()) else {
            return check(self);
        };
        loop {
            let notified = changed.notified();
            let ended = self.with_engine(|engine| engine.has_ended()).unwrap_or(true);
            let found = check(self);
            if found.is_some() || ended {
                return found;
            }
            tokio::select! {
                biased;
                () = notified => {}
                () = self.own_timer(lead) => {}
            }
        }
    }

    /// Sleeps until it is time to check the lease again, in case the runtime that renews it is
    /// blocked or gone. Tenure's thread is never blocked or gone, and its callers may have no
    /// timers, so for a lease on that thread this never returns.
    async fn own_timer(&self, lead: Duration) {
        if self.context().background {
            return pending().await;
        }
        let remaining = self.remaining();
        let wait = remaining.map_or(Duration::MAX, |remaining| remaining.saturating_sub(lead));
        sleep(capped(wait, remaining)).await;
    }

    /// Calls `access`, unless the lease is inherited.
    pub(super) fn with_engine<T>(&self, access: impl FnOnce(&mut Engine) -> T) -> Option<T> {
        if self.task.is_inherited() {
            return None;
        }
        Some(access(&mut self.task.lock_with_notices().engine))
    }
}

impl Drop for LeaseView {
    fn drop(&mut self) {
        // The task belongs to the parent process, so a forked child must never drop it.
        if self.task.is_inherited() {
            mem::forget(Arc::clone(&self.task));
        }
    }
}
