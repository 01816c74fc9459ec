//! The handle through which a caller starts, awaits and ends a lease.

use std::{
    future::poll_fn,
    sync::Arc,
    task::{Context, Poll, ready},
};

use tenure_core::{Token, Wait};
use tenure_store::WaitNeeds;
use tokio::runtime::Handle;

use super::{schedulers, task::LeaseTask, view::LeaseView};
use crate::{
    contention::{Demand, Mode, Outcomes, reports_progress, wait_needs},
    context::LockContext,
    engine::{Engine, Milestone, Report},
    error::AcquireError,
    process::thread,
    status::Released,
};

/// The owner of one lease. Dropping it at any time releases whatever it has, in the background.
///
/// A *step* lets the lease's engine handle replies and send requests. A lease on Tenure's thread is
/// always stepped there, so no request depends on its caller being polled.
///
/// Any other lease is stepped in the caller's task while the caller awaits it, which saves a task
/// switch for each reply. At all other times, its runtime's scheduler steps it.
pub(crate) struct Driver {
    view: LeaseView,
}

/// What a lease is acquired for.
pub(crate) enum Purpose {
    /// A caller's lock. In a store's queue, it is coordinated with the process's other waiters.
    Lock(Mode),
    /// The single try with which a wait for a caller's lock ends (L23).
    LastTry(Mode),
    /// The attempt of a local queue, which has no caller yet. It has its first waiter's needs, if
    /// the store reports the progress of a wait.
    Attempt(Option<Outcomes>, Option<WaitNeeds>),
    /// A part of a composed lock, whose caller has already passed the local queue.
    Part,
    /// A campaign, with the value to publish.
    Campaign(Arc<[u8]>),
}

impl Purpose {
    /// Returns what the store must find out while a request blocks, if it can.
    fn needs(&self, lock: &LockContext, wait: Wait) -> Option<WaitNeeds> {
        if let Self::Attempt(_, needs) = self {
            return *needs;
        }
        if !reports_progress(lock) || !lock.can_wait(wait) {
            return None;
        }

        let end = if let Wait::Until(end) = wait { Some(end) } else { None };
        Some(wait_needs(lock, &Outcomes::of(lock), end))
    }
}

impl Driver {
    /// Acquires a lease. This method is cancel-safe.
    pub(crate) async fn acquire(
        context: &Arc<LockContext>,
        wait: Wait,
        purpose: Purpose,
    ) -> Result<(Self, Token), AcquireError> {
        let driver = Self::start(context, wait, purpose)?;
        let token = driver.granted().await?;
        Ok((driver, token))
    }

    /// Begins an acquire, which [`granted`](Self::granted) completes.
    pub(crate) fn start(
        context: &Arc<LockContext>,
        wait: Wait,
        purpose: Purpose,
    ) -> Result<Self, AcquireError> {
        let entropy = context.entropy().map_err(AcquireError::Entropy)?;
        let scheduler = if context.background {
            schedulers::background().map_err(AcquireError::Failed)?
        } else {
            schedulers::of(&Handle::current())
        };

        let value =
            if let Purpose::Campaign(value) = &purpose { Some(Arc::clone(value)) } else { None };
        let mut engine = Engine::new(Arc::clone(context), entropy, wait, value);
        if let Some(needs) = purpose.needs(context, wait) {
            engine.follow_progress(needs);
        }
        match purpose {
            Purpose::Lock(mode) => engine.queue_locally(mode, wait),
            Purpose::LastTry(mode) => {
                engine.queue_locally(mode, wait);
                engine.make_last_try();
            }
            Purpose::Attempt(outcomes, _) => engine.serve_queue(outcomes),
            Purpose::Part | Purpose::Campaign(_) => {}
        }

        let task = LeaseTask::new(Arc::clone(context), engine, scheduler);
        let driver = Self { view: LeaseView { task, context: Arc::clone(context) } };
        if context.background {
            driver.task().wake();
        }
        Ok(driver)
    }

    /// Returns the new reports of a local queue's attempt, and its outcome if it is decided. Until
    /// then, `cx` is woken at the next report.
    pub(crate) fn poll_attempt(
        &self,
        cx: &Context<'_>,
    ) -> (Vec<Report>, Option<Result<Token, AcquireError>>) {
        let news = self.view.with_engine(|engine| (engine.take_reports(), engine.take_outcome()));
        // The engine is stepped on this thread, so nothing has happened in between.
        let _ = self.poll(cx, Milestone::Reported);
        news.unwrap_or_default()
    }

    /// Waits for the first news of a local queue's attempt, and returns the token if that news is
    /// a plain grant. Anything else is left for [`poll_attempt`](Self::poll_attempt).
    pub(crate) fn poll_plain_grant(&self, cx: &Context<'_>) -> Poll<Option<Token>> {
        ready!(self.poll(cx, Milestone::Reported));
        Poll::Ready(self.view.with_engine(|engine| engine.plain_grant()).flatten())
    }

    /// Gives `outcomes` to a local queue's attempt that was started without them.
    pub(crate) fn report_to(&self, outcomes: Outcomes) {
        self.view.with_engine(|engine| engine.share_outcomes(outcomes));
    }

    /// Asks the store without waiting for the next poll.
    pub(crate) fn hint(&self) {
        self.task().hint();
    }

    /// Makes the lease of a local queue's attempt that of `lock`. See [`Engine::assign_to`].
    pub(crate) fn assign_to(
        &mut self,
        lock: &Arc<LockContext>,
        seen: Option<Token>,
        demand: Demand,
    ) {
        self.view.context = Arc::clone(lock);
        self.view.with_engine(|engine| {
            engine.demand = demand;
            engine.assign_to(lock, seen);
        });
    }

    /// Waits until the acquire is decided, or has found another holder.
    pub(crate) async fn answered(&self) {
        poll_fn(|cx| self.poll(cx, Milestone::Answered)).await;
    }

    /// Waits until the acquire is decided.
    pub(crate) async fn granted(&self) -> Result<Token, AcquireError> {
        poll_fn(|cx| self.poll(cx, Milestone::Decided)).await;
        let outcome = self.view.with_engine(Engine::take_outcome).flatten();
        let token = outcome.unwrap_or_else(|| Err(AcquireError::Failed(thread::forked())))?;
        self.task().hand_to_scheduler();
        Ok(token)
    }

    /// Returns whether the wait, which has ended as busy, is followed by a last try.
    pub(crate) fn needs_last_try(&self) -> bool {
        self.view.with_engine(|engine| engine.needs_last_try()).unwrap_or(false)
    }

    pub(crate) const fn view(&self) -> &LeaseView {
        &self.view
    }

    /// Ends the lease at once, and returns a future that waits for `goal`.
    pub(crate) fn release(self, goal: Milestone) -> impl Future<Output = Released> + Send {
        let task = self.task();
        if !task.is_inherited() {
            let needs_steps = task.give_up();
            if needs_steps && task.context.background {
                task.wake();
            }
        }

        async move {
            poll_fn(|cx| self.poll(cx, goal)).await;
            let (released, job_run) = self
                .view
                .with_engine(|it| (it.release_outcome(), it.publisher().job_run().cloned()))
                .unwrap_or((Released::UNCONFIRMED, None));
            if let Some(run) = job_run {
                // Boxed, or every release's future would have its size.
                Box::pin(run.written()).await;
            }
            released
        }
    }

    pub(crate) fn proclaim(&self, value: Arc<[u8]>) {
        let was_set = self.view.with_engine(|engine| engine.proclaim(value)).is_some();
        if was_set {
            self.task().wake();
        }
    }

    const fn task(&self) -> &Arc<LeaseTask> {
        &self.view.task
    }

    /// Returns `Ready` once the engine has reached `goal`.
    fn poll(&self, cx: &Context<'_>, goal: Milestone) -> Poll<()> {
        let task = self.task();
        if task.is_inherited() {
            return Poll::Ready(());
        }
        if task.context.background {
            return task.poll_scheduled(cx, goal);
        }

        let in_runtime = self.move_to_current_runtime();
        let polled = task.poll_inline(cx, goal);
        assert!(
            polled.is_ready() || in_runtime || !task.scheduler().is_stopped(),
            "this lock needs a tokio runtime; a store from `tenure::connect` works without one"
        );
        polled
    }

    /// Makes the caller's runtime the lease's, and returns whether the caller has one.
    fn move_to_current_runtime(&self) -> bool {
        let Ok(runtime) = Handle::try_current() else { return false };
        if self.task().scheduler().runtime_id() != runtime.id() {
            self.task().move_to(schedulers::of(&runtime));
        }
        true
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        let task = self.task();
        if task.is_inherited() {
            return;
        }
        let needs_steps = task.give_up();
        if !needs_steps {
            return;
        }

        task.hand_to_scheduler();
        task.wake();

        // If the lease's runtime has shut down, the caller's runtime can still release it.
        if task.scheduler().is_stopped() {
            let has_runtime = self.move_to_current_runtime();
            if has_runtime {
                task.wake();
            }
        }
    }
}
