use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use event_listener::Event;
use tenure_core::{Assurance, Instant, Leader, Nonce, Reply, RequestKind, Token, Waiting};
use tenure_store::{
    Answer, Call, Clock, Executing, Failover, Fairness, Fencing, Guarantees, Inspecting,
    Inspection, Leaders, LockName, Looking, Notices, Proclaiming, Profile, Store, StoreError,
    SystemClock, Tenancy,
};

use crate::{
    fault::Fault,
    gate::Gate,
    kind::Kind,
    state::{Ask, Outcome, Refusal, Rules, State, Steps},
};

/// An in-memory store for tests. Clones share their locks.
#[derive(Clone)]
pub struct MemoryStore {
    shared: Arc<Shared>,
}

impl MemoryStore {
    /// Creates a store whose leases have a TTL on the system clock, and whose waiters poll.
    #[must_use]
    pub fn new() -> Self {
        Self::builder().build()
    }

    /// Returns a builder with the defaults of [`new`](Self::new).
    pub fn builder() -> MemoryStoreBuilder {
        MemoryStoreBuilder {
            rules: Rules { waiting: Waiting::Poll, assurance: Assurance::Term, max_term: None },
            clock: Arc::new(SystemClock::default()),
        }
    }

    /// Injects `fault` into the next request that has none. Faults are used in the order in which
    /// they were added.
    pub fn fail_next(&self, fault: Fault) {
        self.script().faults.push_back((None, fault));
    }

    /// Injects `fault` into the next request of this kind.
    pub fn fail_next_of(&self, kind: Kind, fault: Fault) {
        self.script().faults.push_back((Some(kind), fault));
    }

    /// Injects `fault` into every request that has no fault of its own. `None` turns this off.
    pub fn fail_all(&self, fault: Option<Fault>) {
        self.script().standing = fault;
    }

    /// Returns the number of requests of this kind, including failed ones.
    #[must_use]
    pub fn requests(&self, kind: Kind) -> u64 {
        self.script().counts.get(&kind).copied().unwrap_or_default()
    }

    /// Returns the holder's nonce and token. The token is `None` after [`Fault::StopHalfway`].
    #[must_use]
    pub fn holder(&self, lock: &LockName) -> Option<(Nonce, Option<Token>)> {
        let (mut state, now) = self.shared.state();
        state.holder(now, lock).map(|(nonce, token, _)| (nonce, token))
    }

    /// Returns whether the store has no leases, queue entries or watches. Expired ones do not
    /// count.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        let (mut state, now) = self.shared.state();
        state.is_empty(now)
    }

    /// Removes the lease, as an administrator would, and returns the holder's nonce. The holder is
    /// not notified.
    pub fn break_lease(&self, lock: &LockName) -> Option<Nonce> {
        let broken = self.shared.state().0.break_lease(lock);
        self.shared.changed.notify(usize::MAX);
        broken
    }

    /// Ends the session of `nonce`, which frees its lock and notifies its holder.
    pub fn end_session(&self, nonce: Nonce) {
        let (notices, freed) = self.shared.state().0.end_session(nonce);
        if let Some(notices) = notices {
            notices.session_lost(nonce);
        }
        self.shared.hint(&freed);
    }

    /// Deletes all data, including the token counters, without notifying any client.
    pub fn flush(&self) {
        self.shared.state().0.flush();
        self.shared.changed.notify(usize::MAX);
    }

    fn goes_wrong(&self) -> Result<(), StoreError> {
        match self.script().next(Kind::Other) {
            Some(fault) => Err(StoreError::unknown(format!("told to fail: {fault:?}"))),
            None => Ok(()),
        }
    }

    fn script(&self) -> MutexGuard<'_, Script> {
        self.shared.script.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for MemoryStore {
    fn default() -> Self {
        Self::new()
    }
}

/// Configures a [`MemoryStore`].
#[derive(Clone)]
#[must_use = "does nothing until `build`"]
pub struct MemoryStoreBuilder {
    rules: Rules,
    clock: Arc<dyn Clock>,
}

impl MemoryStoreBuilder {
    /// Sets how waiters wait. [`Waiting::Block`] needs [`Assurance::Session`]. The default is
    /// [`Waiting::Poll`].
    pub const fn waiting(mut self, waiting: Waiting) -> Self {
        self.rules.waiting = waiting;
        self
    }

    /// Sets whether leases have a TTL or last for a session. The default is [`Assurance::Term`].
    pub const fn assurance(mut self, assurance: Assurance) -> Self {
        self.rules.assurance = assurance;
        self
    }

    /// Limits the TTL that the store grants, whatever a client requests.
    pub const fn max_term(mut self, term: Duration) -> Self {
        self.rules.max_term = Some(term);
        self
    }

    /// Sets the clock by which leases expire. The default is the system clock.
    pub fn clock(mut self, clock: impl Clock) -> Self {
        self.clock = Arc::new(clock);
        self
    }

    /// Creates the store.
    #[must_use]
    pub fn build(self) -> MemoryStore {
        let Self { rules, clock } = self;
        let tenancy = if rules.has_sessions() { Tenancy::Session } else { Tenancy::Term };
        let fairness = if rules.has_queue() { Fairness::Fifo } else { Fairness::None };
        MemoryStore {
            shared: Arc::new(Shared {
                rules,
                clock,
                guarantees: Guarantees::new(
                    Fencing::LostWithData,
                    tenancy,
                    Failover::Impossible,
                    fairness,
                ),
                state: Mutex::default(),
                script: Mutex::default(),
                changed: Event::new(),
            }),
        }
    }
}

impl fmt::Debug for MemoryStoreBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemoryStoreBuilder").field("rules", &self.rules).finish_non_exhaustive()
    }
}

impl fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemoryStore")
            .field("rules", &self.shared.rules)
            .field("state", &self.shared.state().0)
            .finish_non_exhaustive()
    }
}

impl Store for MemoryStore {
    fn profile(&self) -> Profile {
        // The clock is read to the microsecond, and terms are kept to it.
        Profile::new(self.shared.rules.waiting, Duration::ZERO)
    }

    fn guarantees(&self) -> &Guarantees {
        &self.shared.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some("this MemoryStore and its clones")
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move {
            let fault = self.script().next(call.request.into());
            let ask = Ask {
                lock: call.lock.clone(),
                request: call.request,
                notices: call.notices.clone(),
            };
            let reply = match fault {
                None => self.shared.attempt_to_the_end(&ask).await?,
                Some(Fault::NotSent) => return Err(StoreError::not_sent("told to send nothing")),
                Some(Fault::Refuse { permanent, retry_after }) => {
                    let refused = tenure_core::Failure::Refused { permanent, retry_after };
                    return Err(StoreError::new(refused, "told to refuse"));
                }
                Some(Fault::LoseRequest) => return Err(StoreError::unknown("told to lose it")),
                Some(Fault::StopHalfway) => {
                    let _ = self.shared.attempt(&ask, Steps::First);
                    return Err(StoreError::unknown("told to stop half way"));
                }
                Some(Fault::LoseAnswer) => {
                    let _ = self.shared.attempt_to_the_end(&ask).await;
                    return Err(StoreError::unknown("told to lose the answer"));
                }
                Some(Fault::HoldRequest(gate)) => self.shared.attempt_later(ask, &gate).await?,
                Some(Fault::HoldAnswer(gate)) => {
                    let reply = self.shared.attempt_to_the_end(&ask).await;
                    gate.defer(|| {});
                    gate.pass().await;
                    reply?
                }
            };
            Ok(Answer::from(reply))
        })
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        Box::pin(async move {
            let (mut state, now) = self.shared.state();
            Ok(match state.holder(now, lock) {
                None => Inspection::Free,
                Some((nonce, token, until)) => Inspection::Held {
                    token,
                    remaining: (until != Instant::NEVER).then(|| until.saturating_since(now)),
                    holder: Some(nonce.to_string()),
                },
            })
        })
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self)
    }
}

/// Faults apply to these requests as [`Kind::Other`]. With any fault, the request is not executed.
impl Leaders for MemoryStore {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            self.goes_wrong()?;
            let (mut state, now) = self.shared.state();
            let shown = state.show(now, lock, leader, value);
            shown.then_some(()).ok_or_else(StoreError::deposed)
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> Looking<'a> {
        Box::pin(async move {
            self.goes_wrong()?;
            let (mut state, now) = self.shared.state();
            Ok(state.shown(now, lock))
        })
    }
}

struct Shared {
    rules: Rules,
    clock: Arc<dyn Clock>,
    guarantees: Guarantees,
    state: Mutex<State>,
    script: Mutex<Script>,
    /// A lease may have become free, for those who block.
    changed: Event,
}

impl Shared {
    fn attempt(&self, ask: &Ask, steps: Steps) -> Result<Reply, StoreError> {
        let Outcome { reply, freed } = {
            let (mut state, now) = self.state();
            state.execute(self.rules, now, ask, steps)
        };
        if let Some(freed) = freed {
            self.hint(&freed);
        }
        reply.map_err(|refusal| match refusal {
            Refusal::NotOfferedHere => StoreError::refused(format!(
                "a store with {:?} does not know {:?}; set the machine up by the store's profile",
                self.rules.waiting, ask.request
            )),
            Refusal::SessionEnded => StoreError::unknown("the session has ended"),
            Refusal::StoppedHalfway => StoreError::unknown("told to stop half way"),
        })
    }

    /// The same, and waits where the store blocks.
    async fn attempt_to_the_end(&self, ask: &Ask) -> Result<Reply, StoreError> {
        loop {
            let changed = self.changed.listen();
            match self.attempt(ask, Steps::All) {
                Ok(Reply::Busy { .. }) if self.blocks(ask) => changed.await,
                reply => return reply,
            }
        }
    }

    /// The request arrives when the gate opens, even if this future is dropped until then.
    async fn attempt_later(self: &Arc<Self>, ask: Ask, gate: &Gate) -> Result<Reply, StoreError> {
        let reply = Arc::new(Mutex::new(None));
        gate.defer({
            let (shared, ask, reply) = (Arc::clone(self), ask.clone(), Arc::clone(&reply));
            move || {
                let outcome = shared.attempt(&ask, Steps::All);
                *reply.lock().unwrap_or_else(PoisonError::into_inner) = Some(outcome);
            }
        });
        gate.pass().await;
        let reply = reply.lock().unwrap_or_else(PoisonError::into_inner).take();
        match reply {
            Some(Ok(Reply::Busy { .. })) if self.blocks(&ask) => {
                self.attempt_to_the_end(&ask).await
            }
            Some(reply) => reply,
            None => Err(StoreError::unknown("the gate was opened by another request")),
        }
    }

    fn blocks(&self, ask: &Ask) -> bool {
        self.rules.waiting == Waiting::Block
            && matches!(ask.request, RequestKind::Acquire { block: true, .. })
    }

    fn hint(&self, freed: &[Notices]) {
        freed.iter().for_each(Notices::hint);
        self.changed.notify(usize::MAX);
    }

    /// The clock is read under the lock: what happens later in the state happens later in time.
    fn state(&self) -> (MutexGuard<'_, State>, Instant) {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        (state, self.clock.now())
    }
}

/// What a test has ordered, and what it can ask about.
#[derive(Debug, Default)]
struct Script {
    faults: VecDeque<(Option<Kind>, Fault)>,
    standing: Option<Fault>,
    counts: BTreeMap<Kind, u64>,
}

impl Script {
    fn next(&mut self, kind: Kind) -> Option<Fault> {
        *self.counts.entry(kind).or_default() += 1;
        let fits = |(wanted, _): &(Option<Kind>, Fault)| wanted.is_none_or(|wanted| wanted == kind);
        match self.faults.iter().position(fits) {
            Some(position) => self.faults.remove(position).map(|(_, fault)| fault),
            None => self.standing.clone(),
        }
    }
}
