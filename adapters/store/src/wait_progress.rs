//! Lets a store whose acquire blocks tell its driver how the wait is going, before it replies.

use std::{
    mem,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tenure_core::Token;

/// What the caller of a blocking acquire must be able to learn about the lock's holder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "drivers build it")]
pub struct WaitNeeds {
    /// How soon the caller may give up, and must then know whether the lock was held (L16). It is
    /// `None` if the caller never does, or already knows.
    pub proof_within: Option<Duration>,
    /// The caller's timeout, at which its error names the holder.
    pub timeout: Option<Duration>,
    /// When the caller uses the holder's token.
    pub holder: HolderUse,
}

/// When the caller of a blocking acquire uses the holder's token.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a store must serve every use")]
pub enum HolderUse {
    /// Only in the error of a wait that times out.
    #[default]
    AtTimeout,
    /// To explain a cancellation, which may come at any time.
    AtCancellation,
    /// In a callback, as soon as it hears of a holder.
    AtRefusal,
}

/// The progress of one wait, over all of its blocking requests.
///
/// The store writes it while the request's future is polled, and the driver reads it afterwards, so
/// nobody needs to be woken.
#[derive(Debug, Default)]
pub struct WaitProgress {
    needs: WaitNeeds,
    state: Mutex<State>,
}

/// What a store has found out since the driver last asked.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_enums, reason = "a driver must handle every event")]
pub enum WaitEvent {
    /// The request has had no reply for so long that it probably waits. This proves nothing.
    Stalled,
    /// The lock was held at some time after the request began. The token is the one read last.
    Held(Option<Token>),
}

#[derive(Debug, Default)]
struct State {
    event: Option<WaitEvent>,
    /// Whether the current request has met a holder.
    has_met_holder: bool,
    /// Whether an earlier request has.
    had_met_holder: bool,
    has_read_holder: bool,
    holder: Option<Token>,
}

impl WaitProgress {
    /// Begins a wait.
    #[must_use]
    pub fn new(needs: WaitNeeds) -> Self {
        Self { needs, state: Mutex::default() }
    }

    /// Returns what the caller needs.
    #[must_use]
    pub const fn needs(&self) -> WaitNeeds {
        self.needs
    }

    /// Begins a request, for which earlier refusals prove nothing.
    pub fn begin_request(&self) {
        let state = &mut *self.state();
        state.had_met_holder |= mem::take(&mut state.has_met_holder);
    }

    /// Records that the request probably waits.
    pub fn stalled(&self) {
        self.state().event.get_or_insert(WaitEvent::Stalled);
    }

    /// Records a refusal that names no holder. Only a request's first one is news.
    pub fn refused(&self) {
        let state = &mut *self.state();
        if !state.has_met_holder {
            state.has_met_holder = true;
            state.event = Some(WaitEvent::Held(state.holder));
        }
    }

    /// Records that the lock is held, with the holder's token if it has one.
    pub fn held_by(&self, holder: Option<Token>) {
        let state = &mut *self.state();
        state.has_met_holder = true;
        state.has_read_holder = true;
        state.holder = holder;
        state.event = Some(WaitEvent::Held(holder));
    }

    /// Returns whether the current request has met a holder.
    #[must_use]
    pub fn has_met_holder(&self) -> bool {
        self.state().has_met_holder
    }

    /// Returns whether an earlier request of the wait has met a holder.
    #[must_use]
    pub fn had_met_holder(&self) -> bool {
        self.state().had_met_holder
    }

    /// Returns whether [`held_by`](Self::held_by) was called.
    #[must_use]
    pub fn has_read_holder(&self) -> bool {
        self.state().has_read_holder
    }

    /// Returns the token of the holder that was read last.
    #[must_use]
    pub fn holder(&self) -> Option<Token> {
        self.state().holder
    }

    /// Returns the event since the last call. Meeting a holder replaces a stall, which it explains.
    pub fn take_event(&self) -> Option<WaitEvent> {
        self.state().event.take()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
