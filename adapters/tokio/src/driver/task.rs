//! A lease as a job of the scheduler.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Mutex, MutexGuard, OnceLock},
    task::{Context, Poll, Wake as _, Waker},
    time::Duration,
};

use tenure_core::{Input, OpId, Reply};
use tenure_store::StoreError;
use tenure_support::{fenced::FencedQueue, locked};

use super::{
    batch::{Batches, Renewable},
    scheduler::{Job, Scheduler},
    timers::Tick,
    waker::LeaseWaker,
};
use crate::{
    context::LockContext,
    engine::{Engine, Milestone, Step},
    process::{exit::PendingRelease, fork::Generation},
    wakes::Wakes,
};

/// One lease as a scheduler sees it: an engine behind a mutex, with its waker and its timer.
pub(super) struct LeaseTask {
    pub(super) context: Arc<LockContext>,
    /// The process that owns the lease, if it is driven on Tenure's thread.
    generation: Option<Generation>,
    waker: Arc<LeaseWaker<Self>>,
    state: Mutex<State>,
    /// The queue of the lease's fenced transactions, once there has been one.
    pub(super) fenced_queue: OnceLock<FencedQueue>,
}

pub(super) struct State {
    pub(super) engine: Engine,
    timer: Option<Tick>,
    /// The caller that waits while the scheduler steps the engine.
    waiter: Option<Box<Waiter>>,
    pending_release: Option<PendingRelease>,
}

struct Waiter {
    goal: Milestone,
    waker: Waker,
}

impl LeaseTask {
    pub(super) fn new(
        context: Arc<LockContext>,
        engine: Engine,
        scheduler: Arc<Scheduler<Self>>,
    ) -> Arc<Self> {
        Arc::new_cyclic(|task| Self {
            generation: context.background.then(Generation::current),
            context,
            waker: LeaseWaker::new(task.clone(), scheduler),
            state: Mutex::new(State { engine, timer: None, waiter: None, pending_release: None }),
            fenced_queue: OnceLock::new(),
        })
    }

    /// Returns whether the lease belongs to the process that this one was forked from.
    pub(super) fn is_inherited(&self) -> bool {
        self.generation.is_some_and(Generation::is_inherited)
    }

    /// Locks the state. A panic of the store, the clock or a callback poisons the mutex, but it
    /// never interrupts the machine, which must go on to end the lease in time.
    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }

    /// Locks the state, and applies the notices that the next step would. A store reports that a
    /// session has ended just before it frees the session's locks, and does not wait for that step.
    pub(super) fn lock_with_notices(&self) -> MutexGuard<'_, State> {
        let mut state = self.lock();
        state.engine.receive_notices(&self.waker);
        state
    }

    pub(super) fn scheduler(&self) -> Arc<Scheduler<Self>> {
        self.waker.scheduler()
    }

    /// Makes `new` the lease's scheduler. The lease must be stepped afterwards, to set its timer.
    pub(super) fn move_to(self: &Arc<Self>, new: Arc<Scheduler<Self>>) {
        let mut state = self.lock();
        self.scheduler().set_timer(self, &mut state.timer, None);
        self.waker.set_scheduler(new);
    }

    /// Schedules a step of the engine.
    pub(super) fn wake(&self) {
        self.waker.wake_by_ref();
    }

    pub(super) fn hint(&self) {
        self.waker.deliver(Input::Hint);
    }

    pub(super) fn hand_to_scheduler(&self) {
        self.waker.hand_to_scheduler();
    }

    /// Stops holding or waiting, and returns whether the engine needs more steps.
    pub(super) fn give_up(&self) -> bool {
        let mut state = self.lock();
        if let Some(run) = state.engine.publisher().job_run() {
            run.end();
        }
        if state.engine.is_finished() {
            return false;
        }
        state.engine.give_up();
        if self.context.background && !state.engine.has_reached(Milestone::CleanedUp) {
            state.pending_release.get_or_insert_with(PendingRelease::begin);
        }
        true
    }

    /// Steps the engine in the caller's task, which gets the lease's wake-ups from now on.
    pub(super) fn poll_inline(self: &Arc<Self>, cx: &Context<'_>, goal: Milestone) -> Poll<()> {
        let mut state = self.lock();
        self.waker.begin_inline_step(cx.waker());
        let step = self.step(&mut state, false);
        self.scheduler().set_timer(self, &mut state.timer, step.sleep);
        if state.engine.has_reached(goal) { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Waits for the scheduler to step the engine as far as `goal`.
    pub(super) fn poll_scheduled(&self, cx: &Context<'_>, goal: Milestone) -> Poll<()> {
        let mut state = self.lock();
        if state.engine.has_reached(goal) {
            return Poll::Ready(());
        }
        state.waiter = Some(Box::new(Waiter { goal, waker: cx.waker().clone() }));
        Poll::Pending
    }

    fn step(&self, state: &mut State, batch: bool) -> Step {
        let waker = Waker::from(Arc::clone(&self.waker));
        state.engine.step(&mut Context::from_waker(&waker), &self.waker, batch)
    }
}

impl Job for LeaseTask {
    fn run(self: Arc<Self>, fired: Option<Tick>, batches: &mut Batches<Self>, wakes: &mut Wakes) {
        /// The pause before the next step after a panic.
        const RETRY: Duration = Duration::from_millis(1);
        /// The timer of a background lease that needs none. Closing a store finds its leases by
        /// their timers, including those that block in the store.
        const IDLE: Duration = Duration::from_secs(3_600);

        let mut guard = self.lock();
        let state = &mut *guard;
        let has_fired = fired.is_some() && state.timer == fired;
        if has_fired {
            state.timer = None;
        }
        if !self.waker.begin_scheduled_step() {
            return;
        }

        let step = catch_unwind(AssertUnwindSafe(|| self.step(state, true)));
        let step = step.unwrap_or(Step { sleep: Some(RETRY), renewal: None });

        let needs_timer = self.context.background && !state.engine.has_ended();
        let sleep = if needs_timer { step.sleep.or(Some(IDLE)) } else { step.sleep };
        self.scheduler().set_timer(&self, &mut state.timer, sleep);

        if state.pending_release.is_some() && state.engine.has_reached(Milestone::CleanedUp) {
            state.pending_release = None;
        }
        let satisfied = state.waiter.take_if(|waiter| state.engine.has_reached(waiter.goal));
        drop(guard);

        if let Some(waiter) = satisfied {
            wakes.add(waiter.waker);
        }
        if let Some(renewal) = step.renewal {
            batches.add(self, renewal);
        }
    }
}

impl Renewable for LeaseTask {
    fn context(&self) -> &LockContext {
        &self.context
    }

    fn renewed(&self, op: OpId, result: Result<Reply, StoreError>) {
        // A panic of this lock's clock or callback must not cost the rest of the batch its results.
        drop(catch_unwind(AssertUnwindSafe(|| self.lock().engine.renewed(op, result))));
        self.wake();
    }
}
