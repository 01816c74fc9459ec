//! Routes a lease's wake-ups to the task that currently steps it.

use std::{
    mem,
    sync::{Arc, Mutex, Weak},
    task::{Wake, Waker},
};

use tenure_core::{Input, Nonce};
use tenure_store::Notices;
use tenure_support::locked;

use super::scheduler::{Job, Scheduler};
use crate::engine::Inbox;

/// The waker that a store sees for one lease, and the inbox for its notices.
///
/// It passes a wake-up to whichever task steps the lease at that time, so the lease can move
/// between the caller and a scheduler while requests are in flight. A store may keep it for any
/// time, so it does not keep the lease alive. It may be called during a step.
pub(super) struct LeaseWaker<J> {
    job: Weak<J>,
    state: Mutex<State<J>>,
}

struct State<J> {
    scheduler: Arc<Scheduler<J>>,
    /// The task that steps the lease in place of the scheduler.
    caller: Option<Waker>,
    /// Whether there was a wake-up since the last step began.
    woken: bool,
    /// Whether the store has reported that the lock may be free.
    hint: bool,
    /// The nonces whose sessions the store has reported as ended.
    #[expect(clippy::box_collection, reason = "rarely used, and every lease has the field")]
    ended_sessions: Option<Box<Vec<Nonce>>>,
}

impl<J: Job> LeaseWaker<J> {
    pub(super) fn new(job: Weak<J>, scheduler: Arc<Scheduler<J>>) -> Arc<Self> {
        let state =
            State { scheduler, caller: None, woken: false, hint: false, ended_sessions: None };
        Arc::new(Self { job, state: Mutex::new(state) })
    }

    pub(super) fn scheduler(&self) -> Arc<Scheduler<J>> {
        Arc::clone(&locked(&self.state).scheduler)
    }

    pub(super) fn set_scheduler(&self, scheduler: Arc<Scheduler<J>>) {
        let mut state = locked(&self.state);
        state.scheduler = scheduler;
        // A wake-up that is queued at the old scheduler must not suppress one at the new.
        state.woken = false;
    }

    /// Begins a step by `caller`, which gets the wake-ups from now on.
    pub(super) fn begin_inline_step(&self, caller: &Waker) {
        let mut state = locked(&self.state);
        state.woken = false;
        match &mut state.caller {
            Some(known) => known.clone_from(caller),
            none => *none = Some(caller.clone()),
        }
    }

    /// Begins a step by the scheduler. If a caller steps the lease, this wakes it and returns
    /// `false`.
    pub(super) fn begin_scheduled_step(&self) -> bool {
        let mut state = locked(&self.state);
        state.woken = state.caller.is_some();
        let Some(caller) = state.caller.clone() else { return true };
        drop(state);
        caller.wake();
        false
    }

    /// Sends wake-ups to the scheduler from now on, including one that the caller did not act on.
    pub(super) fn hand_to_scheduler(self: &Arc<Self>) {
        let mut state = locked(&self.state);
        let had_caller = state.caller.take().is_some();
        let missed = had_caller && state.woken;
        if missed {
            state.woken = false;
        }
        drop(state);

        if missed {
            self.wake_by_ref();
        }
    }

    /// Puts a store's notice into the inbox, and wakes the lease.
    pub(super) fn deliver(self: &Arc<Self>, notice: Input) {
        let mut state = locked(&self.state);
        if let Input::SessionLost { nonce } = notice {
            let ended = state.ended_sessions.get_or_insert_default();
            if !ended.contains(&nonce) {
                ended.push(nonce);
            }
        } else {
            state.hint = true;
        }
        drop(state);
        self.wake_by_ref();
    }
}

impl<J: Job> Wake for LeaseWaker<J> {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let mut state = locked(&self.state);
        let queued = mem::replace(&mut state.woken, true);
        if let Some(caller) = state.caller.clone() {
            drop(state);
            caller.wake();
        } else if !queued && let Some(job) = self.job.upgrade() {
            let scheduler = Arc::clone(&state.scheduler);
            drop(state);
            scheduler.push(job);
        }
    }
}

impl<J: Job> Inbox for Arc<LeaseWaker<J>> {
    fn notices(&self) -> Notices {
        let waker = Self::clone(self);
        Notices::new(move |notice| waker.deliver(notice))
    }

    fn take_notices(&self) -> impl Iterator<Item = Input> {
        let mut state = locked(&self.state);
        let ended = state.ended_sessions.take().into_iter().flat_map(|ended| *ended);
        let hint = mem::take(&mut state.hint).then_some(Input::Hint);
        ended.map(|nonce| Input::SessionLost { nonce }).chain(hint)
    }
}
