//! Routes a lease's wake-ups to the task that currently steps it.

use std::{
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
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
    /// Whether there was a wake-up since the last step began. It changes only under the mutex, and
    /// is outside it to save eight bytes for each lease.
    woken: AtomicBool,
    /// Whether the store has reported that the lock may be free.
    hint: AtomicBool,
    /// Whether `ended_sessions` has any, so that each look at the lease need not lock the mutex.
    has_ended_sessions: AtomicBool,
}

struct State<J> {
    scheduler: Arc<Scheduler<J>>,
    /// The task that steps the lease in place of the scheduler.
    caller: Option<Waker>,
    /// The nonces whose sessions the store has reported as ended.
    #[expect(clippy::box_collection, reason = "rarely used, and every lease has the field")]
    ended_sessions: Option<Box<Vec<Nonce>>>,
}

impl<J: Job> LeaseWaker<J> {
    pub(super) fn new(job: Weak<J>, scheduler: Arc<Scheduler<J>>) -> Arc<Self> {
        Arc::new(Self {
            job,
            state: Mutex::new(State { scheduler, caller: None, ended_sessions: None }),
            woken: AtomicBool::new(false),
            hint: AtomicBool::new(false),
            has_ended_sessions: AtomicBool::new(false),
        })
    }

    pub(super) fn scheduler(&self) -> Arc<Scheduler<J>> {
        Arc::clone(&locked(&self.state).scheduler)
    }

    pub(super) fn set_scheduler(&self, scheduler: Arc<Scheduler<J>>) {
        let mut state = locked(&self.state);
        state.scheduler = scheduler;
        // A wake-up that is queued at the old scheduler must not suppress one at the new.
        self.woken.store(false, Ordering::Relaxed);
    }

    /// Begins a step by `caller`, which gets the wake-ups from now on.
    pub(super) fn begin_inline_step(&self, caller: &Waker) {
        let mut state = locked(&self.state);
        self.woken.store(false, Ordering::Relaxed);
        match &mut state.caller {
            Some(known) => known.clone_from(caller),
            none => *none = Some(caller.clone()),
        }
    }

    /// Begins a step by the scheduler. If a caller steps the lease, this wakes it and returns
    /// `false`.
    pub(super) fn begin_scheduled_step(&self) -> bool {
        let state = locked(&self.state);
        self.woken.store(state.caller.is_some(), Ordering::Relaxed);
        let Some(caller) = state.caller.clone() else { return true };
        drop(state);
        caller.wake();
        false
    }

    /// Sends wake-ups to the scheduler from now on, including one that the caller did not act on.
    pub(super) fn hand_to_scheduler(self: &Arc<Self>) {
        let mut state = locked(&self.state);
        let had_caller = state.caller.take().is_some();
        let missed = had_caller && self.woken.load(Ordering::Relaxed);
        if missed {
            self.woken.store(false, Ordering::Relaxed);
        }
        drop(state);

        if missed {
            self.wake_by_ref();
        }
    }

    /// Puts a store's notice into the inbox, and wakes the lease.
    pub(super) fn deliver(self: &Arc<Self>, notice: Input) {
        if let Input::SessionLost { nonce } = notice {
            let mut state = locked(&self.state);
            let ended = state.ended_sessions.get_or_insert_default();
            if !ended.contains(&nonce) {
                ended.push(nonce);
            }
            self.has_ended_sessions.store(true, Ordering::SeqCst);
        } else {
            self.hint.store(true, Ordering::SeqCst);
        }
        self.wake_by_ref();
    }
}

impl<J: Job> Wake for LeaseWaker<J> {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let state = locked(&self.state);
        let queued = self.woken.swap(true, Ordering::Relaxed);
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

    fn take_notice(&self) -> Option<Input> {
        if self.has_ended_sessions.load(Ordering::SeqCst) {
            let mut state = locked(&self.state);
            if let Some(nonce) = state.ended_sessions.as_mut().and_then(|ended| ended.pop()) {
                return Some(Input::SessionLost { nonce });
            }
            state.ended_sessions = None;
            self.has_ended_sessions.store(false, Ordering::SeqCst);
        }

        // Reading is much cheaper than swapping, and there is rarely a hint.
        let has_hint = self.hint.load(Ordering::SeqCst) && self.hint.swap(false, Ordering::SeqCst);
        has_hint.then_some(Input::Hint)
    }
}
