//! Tracks the leases of one *side* of an exploration, and reports its events. A side is the
//! function that is paused, or its rival. Each *run* of a schedule has two new participants.

use std::{
    fmt, mem,
    sync::{Arc, Mutex},
};

use tenure_core::{Nonce, Token};
use tenure_memory::MemoryStore;
use tenure_pauses::{Ending, Event, Exploration, Grant, Point, Side};
use tenure_store::{LockName, Notices};
use tenure_support::locked;
use tokio::sync::Notify;

/// What the two sides share with the task or thread that directs them.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) exploration: Mutex<Exploration>,
    pub(super) reported: Notify,
}

/// One side in one run.
pub struct Participant {
    side: Side,
    shared: Arc<Shared>,
    pub(super) memory: MemoryStore,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    leases: Vec<Lease>,
    /// Whether the side's function has returned. Later reports are dropped, so that a thread or
    /// task that outlives its side does not disturb a later run.
    has_ended: bool,
}

#[derive(Clone)]
struct Lease {
    name: LockName,
    nonce: Nonce,
    token: Token,
    notices: Notices,
    has_expired: bool,
}

impl Participant {
    pub(super) fn new(side: Side, shared: Arc<Shared>, memory: MemoryStore) -> Self {
        Self { side, shared, memory, state: Mutex::default() }
    }

    /// Reports a point, and returns whether the side may go on at once.
    #[must_use]
    pub fn reach(&self, point: Point<'_>) -> bool {
        let state = locked(&self.state);
        if state.has_ended {
            return true;
        }

        let may_pass = locked(&self.shared.exploration).reach(self.side, point);
        if !may_pass {
            self.shared.reported.notify_one();
        }
        may_pass
    }

    /// Adds a step to the timeline. See [`Event::Step`].
    pub fn report_step(&self, text: String) {
        self.report(&locked(&self.state), Event::Step(text));
    }

    /// Returns the names that the side has been granted, and has not released.
    #[must_use]
    pub fn held_names(&self) -> Vec<LockName> {
        locked(&self.state).leases.iter().map(|lease| lease.name.clone()).collect()
    }

    /// Frees the side's locks without telling it.
    pub fn expire(&self) {
        for lease in &mut locked(&self.state).leases {
            lease.has_expired = true;
            self.memory.break_lease(&lease.name);
        }
    }

    /// Tells the leases that have expired of their loss.
    pub fn reveal_loss(&self) {
        let leases = locked(&self.state).leases.clone();
        for lease in leases.iter().filter(|lease| lease.has_expired) {
            lease.notices.session_lost(lease.nonce);
        }
    }

    /// Reports the end of the side's function, and frees what it has not released.
    pub fn end(&self, ending: Ending, text: String) {
        let leases = {
            let mut state = locked(&self.state);
            self.report(&state, Event::Ended(ending, text));
            state.has_ended = true;
            mem::take(&mut state.leases)
        };

        for lease in leases {
            self.memory.end_session(lease.nonce);
        }
    }

    pub(super) fn has_expired(&self, nonce: Nonce) -> bool {
        locked(&self.state).leases.iter().any(|lease| lease.nonce == nonce && lease.has_expired)
    }

    pub(super) fn granted(&self, name: &LockName, nonce: Nonce, token: Token, notices: &Notices) {
        let mut state = locked(&self.state);
        if state.leases.iter().any(|lease| lease.nonce == nonce) {
            return;
        }

        let lease = Lease {
            name: name.clone(),
            nonce,
            token,
            notices: notices.clone(),
            has_expired: false,
        };
        self.report(&state, Event::Granted(lease.to_grant()));
        state.leases.push(lease);
    }

    pub(super) fn released(&self, nonce: Nonce) {
        let mut state = locked(&self.state);
        if let Some(index) = state.leases.iter().position(|lease| lease.nonce == nonce) {
            let lease = state.leases.remove(index);
            self.report(&state, Event::Released(lease.to_grant()));
        }
    }

    pub(super) fn found_busy(&self) {
        self.report(&locked(&self.state), Event::Busy);
    }

    fn report(&self, state: &State, event: Event) {
        if !state.has_ended {
            locked(&self.shared.exploration).handle(self.side, event);
            self.shared.reported.notify_one();
        }
    }
}

impl Lease {
    fn to_grant(&self) -> Grant {
        Grant { name: self.name.as_bytes().to_vec(), token: self.token }
    }
}

impl fmt::Debug for Participant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Participant").field("side", &self.side).finish_non_exhaustive()
    }
}
