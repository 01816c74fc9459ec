use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    hash::{BuildHasher as _, RandomState},
    process,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use event_listener::Event;
use tenure_core::{
    Assurance, Detached, Instant, Leader, Nonce, ReadToken, Reply, RequestKind, SharedFence,
    StaleToken, Token, Waiting,
};
use tenure_store::{
    Admin, AdminFuture, Admitting, Answer, BreakOutcome, Call, Clock, Executing, Failover,
    Fairness, Fences, Fencing, Guarantees, HolderInfo, Inspecting, Inspection, LeaderFuture,
    Leaders, LockName, LockStatus, Notices, Page, Proclaiming, Profile, Sharing, Store, StoreError,
    SystemClock, Tenancy, TicketScope, Tickets, period_fence,
};

use crate::{
    fault::Fault,
    gate::Gate,
    kind::Kind,
    state::{Outcome, OwnedCall, Refusal, Rules, State, Steps},
};

/// An in-memory store for tests. Clones share their locks.
#[derive(Clone)]
pub struct MemoryStore {
    shared: Arc<Shared>,
    /// Whether this is the shared view, whose grants are readers'.
    for_readers: bool,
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
            rules: Rules {
                waiting: Waiting::Poll,
                assurance: Assurance::Term,
                max_ttl: None,
                has_readers: true,
            },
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
        self.script().default_fault = fault;
    }

    /// Returns the number of requests of this kind, including failed ones.
    #[must_use]
    pub fn requests(&self, kind: Kind) -> u64 {
        self.script().counts.get(&kind).copied().unwrap_or_default()
    }

    /// Returns the nonce and token of the holder, or of the first reader. The token is `None` after
    /// [`Fault::StopHalfway`].
    #[must_use]
    pub fn holder(&self, lock: &LockName) -> Option<(Nonce, Option<Token>)> {
        let (mut state, now) = self.shared.state();
        state.holder(now, lock)
    }

    /// Returns whether the store has no leases, queue entries or watches. Expired ones do not
    /// count.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        let (mut state, now) = self.shared.state();
        state.is_empty(now)
    }

    /// Removes the lease, as an administrator would, and returns the holder's nonce. The holder is
    /// not notified. If readers hold the lock, all are removed and the first one's nonce is
    /// returned.
    pub fn break_lease(&self, lock: &LockName) -> Option<Nonce> {
        let broken = self.shared.state().0.break_lease(lock);
        self.shared.changed.notify(usize::MAX);
        broken
    }

    /// Makes every holder of the lock lose its lease at once, and frees the lock. Returns whether
    /// it was held.
    ///
    /// The holders report [`LossReason::SessionLost`](tenure_core::LossReason::SessionLost). To
    /// remove a lease without telling its holder, use [`break_lease`](Self::break_lease).
    pub fn lose(&self, name: impl AsRef<[u8]>) -> bool {
        let Ok(name) = LockName::new(name.as_ref()) else { return false };
        let holders = {
            let (mut state, now) = self.shared.state();
            state.holders(now, &name)
        };

        for nonce in &holders {
            self.end_session(*nonce);
        }
        !holders.is_empty()
    }

    /// Ends the session of `nonce`, which frees its lock and notifies its holder.
    pub fn end_session(&self, nonce: Nonce) {
        let (notices, to_wake) = self.shared.state().0.end_session(nonce);
        if let Some(notices) = notices {
            notices.session_lost(nonce);
        }
        self.shared.hint(&to_wake);
    }

    /// Deletes all data, including token counters and fences, without notifying any client.
    pub fn flush(&self) {
        self.shared.state().0.flush();
        self.shared.changed.notify(usize::MAX);
    }

    /// Fails if a fault is injected into the next request of [`Kind::Other`].
    fn check_fault(&self) -> Result<(), StoreError> {
        match self.script().next(Kind::Other) {
            Some(fault) => Err(StoreError::unknown(format!("injected fault: {fault:?}"))),
            None => Ok(()),
        }
    }

    /// Runs `check` on the fence of `resource`, unless a fault is injected.
    fn with_fence<'a>(
        &'a self,
        resource: &'a [u8],
        check: impl FnOnce(&mut SharedFence) -> Result<(), StaleToken> + Send + 'a,
    ) -> Admitting<'a> {
        Box::pin(async move {
            self.check_fault()?;
            Ok(check(self.shared.state().0.fences.entry(resource.to_vec()).or_default())?)
        })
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
    pub const fn max_ttl(mut self, ttl: Duration) -> Self {
        self.rules.max_ttl = Some(ttl);
        self
    }

    /// Removes the shared mode, as in a store that has only exclusive locks.
    pub const fn exclusive_only(mut self) -> Self {
        self.rules.has_readers = false;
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
        let sharing = match (rules.has_readers, rules.has_queue()) {
            (false, _) => Sharing::None,
            (true, false) => Sharing::Turnstile,
            (true, true) => Sharing::Queued,
        };
        MemoryStore {
            for_readers: false,
            shared: Arc::new(Shared {
                rules,
                clock,
                guarantees: Guarantees::new(
                    Fencing::LostWithData,
                    tenancy,
                    Failover::Impossible,
                    fairness,
                )
                .with_sharing(sharing),
                ticket_scope: TicketScope {
                    kind: "memory",
                    // Each `RandomState` has different keys, so each store gets its own ID.
                    database: format!("{:016x}", RandomState::new().hash_one(process::id())),
                    namespace: String::new(),
                    address: String::new(),
                },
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
        // The quantum is zero, because both the clock and the TTLs are exact to the microsecond.
        Profile::new(self.shared.rules.waiting, Duration::ZERO)
    }

    fn guarantees(&self) -> &Guarantees {
        &self.shared.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some("this MemoryStore and its clones")
    }

    fn instance(&self) -> usize {
        Arc::as_ptr(&self.shared).addr()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        Box::pin(async move {
            let fault = self.script().next(call.request.into());
            let call = OwnedCall {
                lock: call.lock.clone(),
                request: call.request,
                notices: call.notices.clone(),
                shared: self.for_readers,
            };

            let reply = match fault {
                None => self.shared.attempt_or_wait(&call).await?,
                Some(Fault::NotSent) => {
                    return Err(StoreError::not_sent("injected fault: not sent"));
                }
                Some(Fault::Refuse { permanent, retry_after }) => {
                    let refused = tenure_core::Failure::Refused { permanent, retry_after };
                    return Err(StoreError::new(refused, "injected fault: refused"));
                }
                Some(Fault::LoseRequest) => {
                    return Err(StoreError::unknown("injected fault: request lost"));
                }
                Some(Fault::StopHalfway) => {
                    let _ = self.shared.attempt(&call, Steps::First);
                    return Err(StoreError::unknown("injected fault: stopped halfway"));
                }
                Some(Fault::LoseAnswer) => {
                    let _ = self.shared.attempt_or_wait(&call).await;
                    return Err(StoreError::unknown("injected fault: response lost"));
                }
                Some(Fault::HoldRequest(gate)) => self.shared.attempt_later(call, &gate).await?,
                Some(Fault::HoldAnswer(gate)) => {
                    let reply = self.shared.attempt_or_wait(&call).await;
                    // Counts the response as an arrival at the gate.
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
            let LockStatus { shared, mut grants, .. } = state.status(now, lock);
            if shared {
                return Ok(Inspection::Shared { readers: grants });
            }
            Ok(grants.pop().map_or(Inspection::Free, |grant| Inspection::Held {
                token: grant.token,
                remaining: grant.remaining,
                holder: grant.holder,
            }))
        })
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        (!self.for_readers).then_some(self as _)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        let view = Self { for_readers: true, ..self.clone() };
        self.shared.rules.has_readers.then(|| Arc::new(view) as _)
    }

    fn tickets(&self) -> Option<&dyn Tickets> {
        (!self.for_readers && !self.shared.rules.has_sessions()).then_some(self as _)
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(self)
    }
}

/// Faults apply to these requests as [`Kind::Other`]. With any fault, the request is not executed.
impl Fences for MemoryStore {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        self.with_fence(resource, move |fence| fence.install(token))
    }

    fn install_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        self.with_fence(resource, move |fence| fence.install_read(token))
    }

    fn admit_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        self.with_fence(resource, move |fence| fence.admit_read(token))
    }

    fn reset_period<'a>(
        &'a self,
        lock: &'a LockName,
        expected: Token,
        new: Token,
    ) -> AdminFuture<'a, bool> {
        Box::pin(async move {
            self.check_fault()?;
            let (mut state, _) = self.shared.state();
            match state.fences.get_mut(&period_fence(lock)) {
                Some(fence) if fence.highest() == Some(expected) => {
                    *fence = SharedFence::restored(Some(new), None);
                    Ok(true)
                }
                Some(_) | None => Ok(false),
            }
        })
    }
}

/// Faults apply to these requests as [`Kind::Other`]. With any fault, the request is not executed.
impl Admin for MemoryStore {
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        nonce: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        Box::pin(async move {
            self.check_fault()?;
            let (mut state, now) = self.shared.state();
            state.record(now, lock, (nonce, token), info);
            Ok(())
        })
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        Box::pin(async move {
            self.check_fault()?;
            let (mut state, now) = self.shared.state();
            Ok(state.status(now, lock))
        })
    }

    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        const PAGE: usize = 500;
        Box::pin(async move {
            self.check_fault()?;
            let (mut state, now) = self.shared.state();
            let names = state.names_from(cursor.unwrap_or(prefix));
            let matching = names.take_while(|name| name.as_bytes().starts_with(prefix));
            let names: Vec<_> = matching.take(PAGE + 1).cloned().collect();
            let locks = names.iter().take(PAGE).map(|name| state.status(now, name));
            let next = names.get(PAGE).map(|name| name.as_bytes().to_vec());
            Ok(Page::new(locks.filter(LockStatus::is_held).collect(), next))
        })
    }

    fn break_lock<'a>(&'a self, lock: &'a LockName, token: Token) -> AdminFuture<'a, BreakOutcome> {
        Box::pin(async move {
            self.check_fault()?;
            let broken = {
                let (mut state, now) = self.shared.state();
                state.break_grant(now, lock, token)
            };
            let Some((remaining, to_wake)) = broken else { return Ok(BreakOutcome::NotHeld) };
            self.shared.hint(&to_wake);
            Ok(BreakOutcome::Freed { remaining })
        })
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
            self.check_fault()?;
            let (mut state, now) = self.shared.state();
            let accepted = state.publish(now, lock, leader, value);
            if accepted { Ok(()) } else { Err(StoreError::deposed()) }
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        Box::pin(async move {
            self.check_fault()?;
            let (mut state, now) = self.shared.state();
            Ok(state.leader(now, lock))
        })
    }
}

/// Faults apply to these requests as [`Kind::Other`]. With any fault, the request is not executed.
impl Tickets for MemoryStore {
    fn ticket_scope(&self) -> &TicketScope {
        &self.shared.ticket_scope
    }

    fn extend_grant<'a>(
        &'a self,
        lock: &'a LockName,
        grant: Detached,
        ttl: Duration,
    ) -> AdminFuture<'a, Option<Duration>> {
        Box::pin(async move {
            self.check_fault()?;
            let (mut state, now) = self.shared.state();
            Ok(state.extend(now, lock, grant, self.shared.rules.granted(ttl)))
        })
    }
}

struct Shared {
    rules: Rules,
    clock: Arc<dyn Clock>,
    guarantees: Guarantees,
    ticket_scope: TicketScope,
    state: Mutex<State>,
    script: Mutex<Script>,
    /// Wakes blocked requests when a lock may have become free.
    changed: Event,
}

impl Shared {
    fn attempt(&self, call: &OwnedCall, steps: Steps) -> Result<Reply, StoreError> {
        let Outcome { reply, to_wake } = {
            let (mut state, now) = self.state();
            state.execute(self.rules, now, call, steps)
        };
        if let Some(watchers) = to_wake {
            self.hint(&watchers);
        }
        reply.map_err(|refusal| match refusal {
            Refusal::Unsupported => StoreError::refused(format!(
                "a store with {:?} does not support {:?}; configure the machine from the store's profile",
                self.rules.waiting, call.request
            )),
            Refusal::SessionEnded => StoreError::unknown("the session has ended"),
            Refusal::StoppedHalfway => StoreError::unknown("injected fault: stopped halfway"),
        })
    }

    /// Executes the request. In a blocking store, a blocking acquire waits until the lock is free.
    async fn attempt_or_wait(&self, call: &OwnedCall) -> Result<Reply, StoreError> {
        loop {
            let changed = self.changed.listen();
            match self.attempt(call, Steps::All) {
                Ok(Reply::Busy { .. }) if self.blocks(call) => changed.await,
                reply => return reply,
            }
        }
    }

    /// Executes the request when the gate opens, even if this future has been dropped by then.
    async fn attempt_later(
        self: &Arc<Self>,
        call: OwnedCall,
        gate: &Gate,
    ) -> Result<Reply, StoreError> {
        let reply = Arc::new(Mutex::new(None));
        gate.defer({
            let shared = Arc::clone(self);
            let call = call.clone();
            let reply = Arc::clone(&reply);
            move || {
                let outcome = shared.attempt(&call, Steps::All);
                *reply.lock().unwrap_or_else(PoisonError::into_inner) = Some(outcome);
            }
        });
        gate.pass().await;
        let reply = reply.lock().unwrap_or_else(PoisonError::into_inner).take();
        match reply {
            Some(Ok(Reply::Busy { .. })) if self.blocks(&call) => self.attempt_or_wait(&call).await,
            Some(reply) => reply,
            None => Err(StoreError::unknown("the gate was opened by another request")),
        }
    }

    fn blocks(&self, call: &OwnedCall) -> bool {
        self.rules.waiting == Waiting::Block
            && matches!(call.request, RequestKind::Acquire { block: true, .. })
    }

    fn hint(&self, watchers: &[Notices]) {
        watchers.iter().for_each(Notices::hint);
        self.changed.notify(usize::MAX);
    }

    /// Locks the state and then reads the clock, so that a later operation never has an earlier
    /// time.
    fn state(&self) -> (MutexGuard<'_, State>, Instant) {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        (state, self.clock.now())
    }
}

/// The faults that a test has injected, and the request counts that it can query.
#[derive(Debug, Default)]
struct Script {
    faults: VecDeque<(Option<Kind>, Fault)>,
    /// The fault for every request that has none of its own.
    default_fault: Option<Fault>,
    counts: BTreeMap<Kind, u64>,
}

impl Script {
    /// Counts a request of this kind, and returns the fault to inject into it.
    fn next(&mut self, kind: Kind) -> Option<Fault> {
        *self.counts.entry(kind).or_default() += 1;
        let fits = |(wanted, _): &(Option<Kind>, Fault)| wanted.is_none_or(|wanted| wanted == kind);
        match self.faults.iter().position(fits) {
            Some(position) => self.faults.remove(position).map(|(_, fault)| fault),
            None => self.default_fault.clone(),
        }
    }
}
