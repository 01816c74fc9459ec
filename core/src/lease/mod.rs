//! The state machine of one lease.
//!
//! # States
//!
//! | [`Phase`] | Meaning | Next | Code |
//! |---|---|---|---|
//! | `Closed` | Not in use | `Acquiring`, on `Acquire` | here |
//! | `Acquiring` | Asks the store for the lock | `Held` on a usable grant, or `Ending` with `Denied` | `acquiring.rs`, `queue.rs` |
//! | `Held` | Renews the lease | `Ending`, on a release, a loss or a detach | `holding.rs`, `detach.rs` |
//! | `Ending` | Removes what is left in the store | `Closed`, when nothing is left | `cleanup.rs` |
//!
//! Cleanups also run in the other phases, for the nonces of earlier attempts.
//!
//! # Timers
//!
//! [`Lease::advance`] fires the timers before and after each input. `poll` returns the earliest one
//! in `Wait`.
//!
//! | Timer | Phase | Stored in | When it fires |
//! |---|---|---|---|
//! | Wait deadline | `Acquiring` | `Acquiring::until` | Reports `Denied` |
//! | Poll or retry | `Acquiring` | `ttl_request`, `claim` | Sends `Acquire`, `Enqueue` or `Claim` |
//! | Queue entry's deadline | `Acquiring` | `Acquiring::entry` | Releases the entry, and queues again |
//! | Renewal or its retry | `Acquiring`, `Held` | `ttl_request` | Sends `Renew` for the entry or the lease |
//! | Grace period | `Held` | `Holding::grace_start` | Reports `Stopping`, and stops renewing |
//! | Lease deadline | `Held` | `Holding::deadline` | Reports `Lost`, and releases |
//! | Request timeout | Any | Each [`RequestState`] | Fails the request as `Unknown` |
//! | Cleanup retry | Any | `Cleanup::retry_at` | Sends `Release` or `Disconnect` |
//! | Cleanup expiry | Any | `Cleanup::expires_at` | Stops trying to release, or closes the session |
//!
//! A method for one phase starts with `let Phase::… else { return }`, and does nothing in the other
//! phases. It returns instead of asserting, because the core must not panic.

mod acquiring;
mod canonical;
pub(crate) mod cleanup;
mod detach;
mod events;
mod holding;
mod jitter;
mod queue;
pub(crate) mod request;

pub(crate) use self::canonical::relative;
pub use self::detach::{DetachError, Detached};
use self::{
    acquiring::Acquiring,
    cleanup::{Action, Cleanups, Dropped},
    events::Events,
    holding::Holding,
    jitter::Jitter,
    request::{RequestState, SentRequest},
};
use crate::{
    Assurance, Basis, DenyReason, Failure, Input, Instant, LeaseConfig, LossReason, Nonce, OpId,
    Output, Reply, RequestKind, Token, Wait, micros::Micros,
};

/// The shortest pause between two polls, whatever the store reports.
const MIN_POLL_PAUSE: Micros = Micros(1_000);

/// The client-side state machine for one lock. It acquires, renews and releases a lease, and can be
/// reused any number of times.
///
/// The host calls [`handle`](Self::handle) whenever something happens, then calls
/// [`poll`](Self::poll) until it returns [`Output::Wait`]. Before each protected step, it checks
/// [`held`](Self::held). The [crate documentation](crate) describes the full loop.
///
/// Each use is a *generation*, which starts with `Acquire` and ends with
/// [`Event::Closed`](crate::Event::Closed). Within a generation, the application receives either
/// `Denied`, or `Acquired` followed by exactly one of `Lost` and `Released`. If the lease ends
/// before `Acquired` is polled, the application receives `Lost` or `Released` without it. A lease
/// that is [detached](Self::detach) ends with neither.
///
/// An `Acquire` during a generation is rejected with [`DenyReason::InUse`]. That event does not end
/// the generation.
///
/// A waiting `Lease` does not keep new readers out, so they can starve it;
/// [`Access`](crate::Access) describes how to prevent that. It joins the store's queue only with
/// `Waiting::Queue`, and the driver must then support `Enqueue` and `Claim`.
///
/// # Faults
///
/// A deadline counts from before the request was sent, and uses the TTL that the store granted,
/// minus drift, clock resolution and a margin.
///
/// - **The reply to an acquire is lost.** The machine repeats the request with the same nonce, and
///   counts a grant's deadline from the *first* send. If retries fail for about half of the TTL, or
///   the wait ends, it releases that nonce.
/// - **A grant arrives after its request timed out.** It never uses that reply. It releases the
///   grant, unless it is still trying or holding that nonce, or has ever detached a lease.
/// - **A grant has no time left before its grace period.** It never uses the grant, and normally
///   releases it. A waiter then tries again, unless the TTL is too short for any grant to be
///   usable. In a queue, it may keep the grant and ask for it again to get the full TTL; see
///   [`Promise::Term`](crate::Promise::Term).
/// - **A renewal fails.** It keeps the old deadline, and retries until the grace period (after a
///   permanent refusal, only with `retry_refusals`). After `Stopping`, nothing saves the lease.
///
/// A session lock has no TTL to rely on, so a lost reply to an acquire, a renewal or a release
/// closes its session.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[doc(alias("lock", "mutex"))]
pub struct Lease {
    config: LeaseConfig,
    instance: u32,
    generation: u32,
    /// The number of the last request.
    sequence: u32,
    /// The time of the last `handle`.
    now: Instant,
    /// The highest token seen for this lock.
    highest: Option<Token>,
    jitter: Jitter,
    phase: Phase,
    events: Events,
    cleanups: Cleanups,
    /// The request that sets a TTL in the store: `Acquire`, `Enqueue` or `Renew`.
    ttl_request: RequestState,
    claim: RequestState,
    watch: RequestState,
    /// The `Release` or `Disconnect` of the first entry in `cleanups`.
    release: RequestState,
    /// The nonce of the last `Watch`, until its `Unwatch` is sent.
    watched: Option<Nonce>,
    release_found_gone: bool,
    /// Whether any generation has ended with [`detach`](Self::detach).
    has_detached: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    /// Before the first generation, or after a generation's `Closed`.
    Closed,
    Acquiring(Acquiring),
    Held(Holding),
    /// The wait or the lease is over. Cleanups or an `Unwatch` may remain.
    Ending {
        /// The lease's deadline if the application released it, and otherwise `ZERO`. Only
        /// [`Lease::release_found_gone`] depends on it.
        deadline: Instant,
    },
}

/// A currently held lease, as returned by [`Lease::held`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Held {
    /// The fencing token to pass to every resource.
    pub token: Token,
    /// The current validity of the lease.
    pub basis: Basis,
}

impl Lease {
    /// Creates a machine in the closed state. `instance` distinguishes this machine's requests from
    /// those of the host's other machines, so give each machine a different number.
    #[must_use]
    pub const fn new(config: LeaseConfig, instance: u32) -> Self {
        Self {
            config,
            instance,
            generation: 0,
            sequence: 0,
            now: Instant::ZERO,
            highest: None,
            jitter: Jitter::new([0; 16]),
            phase: Phase::Closed,
            events: Events::NONE,
            cleanups: Cleanups::NONE,
            ttl_request: RequestState::Idle,
            claim: RequestState::Idle,
            watch: RequestState::Idle,
            release: RequestState::Idle,
            watched: None,
            release_found_gone: false,
            has_detached: false,
        }
    }

    /// Records a token that was seen for this lock elsewhere (by another machine on the host, or in
    /// an earlier run), so that the machine can detect a store that lost its data.
    pub fn remember(&mut self, token: Token) {
        self.highest = self.highest.max(Some(token));
    }

    /// Returns the highest token seen for this lock.
    #[must_use]
    pub const fn highest_token(&self) -> Option<Token> {
        self.highest
    }

    /// Returns the configuration.
    #[must_use]
    pub const fn config(&self) -> &LeaseConfig {
        &self.config
    }

    pub(crate) const fn instance(&self) -> u32 {
        self.instance
    }

    pub(crate) const fn generation(&self) -> u32 {
        self.generation
    }

    pub(crate) const fn sequence(&self) -> u32 {
        self.sequence
    }

    /// Returns the nonce and token of the lease, if it was held at the last `handle`.
    pub(crate) const fn grant(&self) -> Option<(Nonce, Token)> {
        match &self.phase {
            Phase::Held(holding) => Some((holding.nonce, holding.token)),
            Phase::Acquiring(_) | Phase::Closed | Phase::Ending { .. } => None,
        }
    }

    /// Returns whether `op` is the TTL request in flight.
    pub(crate) const fn awaits(&self, op: OpId) -> bool {
        self.ttl_request.is_sent_as(op)
    }

    /// Returns whether the application has released `nonce`, and awaits the result.
    pub(crate) fn is_releasing(&self, nonce: Nonce) -> bool {
        self.cleanups.is_requested(nonce)
    }

    /// Processes one input at the host's time `now`. This never fails or rejects an input.
    ///
    /// Time advances before the input is applied, so a reply that arrives at the deadline is too
    /// late to save the lease. A `now` that is earlier than a previous one ends the lease, or the
    /// wait for it (S23).
    pub fn handle(&mut self, now: Instant, input: Input) {
        if now < self.now {
            self.clock_went_back(now);
        }
        self.now = now;
        self.advance();

        match input {
            Input::Acquire { entropy, wait } => self.acquire(entropy, wait),
            Input::Release | Input::Cancel => self.release_or_cancel(),
            Input::Reply { op, reply, as_of } => self.reply(op, reply, as_of),
            Input::Failed { op, failure } => self.failed(op, failure),
            Input::Hint => self.hint(),
            Input::SessionLost { nonce } => self.session_lost(nonce),
            Input::Tick => {}
        }

        self.advance();
    }

    /// Like [`handle`](Self::handle), but a reply to the renewal in flight counts after its
    /// timeout, until the grace period begins (L21). This is for a host that shares its thread with
    /// the work, and so can read a timely reply late. For Tenure's own drivers; not a stable API.
    #[doc(hidden)]
    pub fn handle_reply_first(&mut self, now: Instant, input: Input) {
        if let Input::Reply { op, .. } = input {
            self.extend_renewal_timeout(op, Instant::NEVER);
        }
        self.handle(now, input);
    }

    /// Returns the next output. Call this until it returns [`Output::Wait`]. See the
    /// [legal orders of calls](crate#legal-orders-of-calls).
    pub fn poll(&mut self) -> Output {
        self.close_if_clean();
        if self.events.any()
            && let Some(event) = self.events.next(self.current_validity())
        {
            return Output::Event { generation: self.generation, event };
        }
        self.next_request().unwrap_or_else(|| Output::Wait(self.next_timer()))
    }

    /// Returns the token and validity if the lease is held at the host's time `now`.
    ///
    /// The result is computed from `now` and does not depend on a timer firing (S21). It is `None`
    /// if `now` is earlier than the last `handle`.
    #[must_use]
    pub fn held(&self, now: Instant) -> Option<Held> {
        let Phase::Held(holding) = &self.phase else { return None };
        let session_timed_out = holding.is_session() && self.ttl_request.timed_out(now);
        if now < self.now || holding.expired(now) || session_timed_out {
            return None;
        }
        Some(Held { token: holding.token, basis: holding.basis() })
    }

    /// Returns whether the application's release showed that the lease had already been lost, so
    /// that another client may have held the lock during the protected work (S9).
    ///
    /// This is the case if the store answers [`Reply::Gone`] before the lease's deadline, and no
    /// earlier copy of the release can have reached it. A driver whose client may have repeated the
    /// request by itself must therefore report `Released` or a failure instead of `Gone`.
    ///
    /// Call this at [`Event::Released`](crate::Event::Released), which reports such a release as
    /// confirmed. The result stays the same until the next generation starts.
    #[must_use]
    pub const fn release_found_gone(&self) -> bool {
        self.release_found_gone
    }

    /// Returns the validity and the deadline, if the lease is held.
    fn current_validity(&self) -> Option<(Basis, Instant)> {
        match &self.phase {
            Phase::Held(holding) => Some((holding.basis(), holding.deadline())),
            Phase::Acquiring(_) | Phase::Closed | Phase::Ending { .. } => None,
        }
    }

    /// Starts a new generation, unless the previous one is still open.
    fn acquire(&mut self, entropy: [u8; 16], wait: Wait) {
        if !matches!(self.phase, Phase::Closed) || self.events.closing() {
            self.events.in_use();
            return;
        }

        self.generation = self.generation.wrapping_add(1);
        self.release_found_gone = false;
        self.jitter = Jitter::new(entropy);

        let (once, limit) = match wait {
            Wait::Once => (true, Instant::NEVER),
            Wait::Until(limit) if limit <= self.now => (true, Instant::NEVER),
            Wait::Until(limit) => (false, limit),
            Wait::Forever => (false, Instant::NEVER),
        };
        self.phase = Phase::Acquiring(Acquiring::new(Nonce::from_bytes(entropy), once, limit));
        self.ttl_request = RequestState::Due;
    }

    fn release_or_cancel(&mut self) {
        match &self.phase {
            Phase::Acquiring(_) => self.deny(DenyReason::Cancelled),
            Phase::Held(holding) => {
                let nonce = holding.nonce;
                let deadline = holding.valid_until();
                self.events.discard_holding_events();
                self.end();
                self.phase = Phase::Ending { deadline };
                self.cleanups.add_requested(nonce, &mut self.release);
            }
            Phase::Closed | Phase::Ending { .. } => {}
        }
    }

    /// Passes a reply to the handler of the request that it answers.
    fn reply(&mut self, op: OpId, reply: Reply, as_of: Option<Instant>) {
        if op.instance != self.instance {
            return;
        }

        // `as_of` can only move the start of a TTL earlier.
        let since =
            |pending: SentRequest| as_of.map_or(pending.sent, |as_of| as_of.min(pending.sent));
        if let Some(pending) = self.ttl_request.complete(op) {
            self.ttl_request_answered(reply, since(pending));
        } else if let Some(pending) = self.claim.complete(op) {
            self.claim_answered(reply, since(pending));
        } else if self.watch.complete(op).is_some() {
            self.watch_answered(reply);
        } else if self.release.complete(op).is_some() {
            self.release_answered(reply);
        } else if let Reply::Granted { nonce, .. } | Reply::Enqueued { nonce, .. } = reply {
            self.unexpected_grant(nonce);
        }
    }

    /// Passes a failure to the handler of the request that it belongs to.
    fn failed(&mut self, op: OpId, failure: Failure) {
        if op.instance != self.instance {
            return;
        }

        if let Some(pending) = self.ttl_request.complete(op) {
            self.request_failed(pending, failure, Self::ttl_request_failed);
        } else if let Some(pending) = self.claim.complete(op) {
            self.request_failed(pending, failure, Self::claim_failed);
        } else if self.release.complete(op).is_some() {
            self.release_failed(failure);
        } else if self.watch.complete(op).is_some() {
            self.watch_failed();
        }
    }

    fn session_lost(&mut self, nonce: Nonce) {
        let dropped = self.cleanups.drop_nonce(nonce);
        self.cleanups_dropped(dropped);

        match &self.phase {
            Phase::Held(holding) if holding.nonce == nonce => self.lose(LossReason::SessionLost),
            Phase::Acquiring(acquiring) if acquiring.has_sent(nonce) => self.attempt_session_lost(),
            Phase::Held(_) | Phase::Acquiring(_) | Phase::Closed | Phase::Ending { .. } => {}
        }
    }

    /// Handles a grant or queue entry that is not the expected reply to a request in flight. It is
    /// never used, and is normally released (S7).
    ///
    /// The current attempt's nonce is not released, because that could free a lease that is held or
    /// is about to be. The attempt's next reply or its own cleanup deals with the grant.
    fn unexpected_grant(&mut self, nonce: Nonce) {
        let is_current = match &self.phase {
            // The store reports a nonce that was never sent. Release it, and use the next one
            // (S12).
            Phase::Acquiring(acquiring)
                if acquiring.nonce == nonce && !acquiring.has_sent(nonce) =>
            {
                return self.next_attempt(Some(Action::Release));
            }
            Phase::Acquiring(acquiring) => acquiring.has_sent(nonce),
            Phase::Held(holding) => holding.nonce == nonce,
            Phase::Closed | Phase::Ending { .. } => false,
        };

        // The grant may be the detached one, which must stay in the store (S45).
        if self.has_detached {
            return;
        }
        if !is_current {
            self.schedule_cleanup(nonce, Action::Release);
        }
    }

    fn schedule_cleanup(&mut self, nonce: Nonce, action: Action) {
        self.cleanups.add(nonce, action, self.release.is_in_flight());
    }

    /// Returns how to clean up after a request whose outcome is unknown. A session may still be
    /// executing the request, so only closing it is reliable.
    fn action_for_unknown(&self) -> Action {
        if self.is_session_store() { Action::Disconnect } else { Action::Release }
    }

    fn is_session_store(&self) -> bool {
        self.config.assurance() == Assurance::Session
    }

    fn release_answered(&mut self, reply: Reply) {
        if !matches!(reply, Reply::Released | Reply::Gone) {
            return self.release_failed(Failure::Unknown);
        }

        if matches!(reply, Reply::Gone)
            && let Phase::Ending { deadline } = self.phase
            && self.now < deadline
            && self.cleanups.sent_once().is_some_and(|cleanup| cleanup.requested)
        {
            self.release_found_gone = true;
        }

        if let Some(cleanup) = self.cleanups.acknowledged()
            && cleanup.requested
        {
            self.events.released(cleanup.action == Action::Release);
        }
    }

    /// Ends the cleanup of `nonce`, which a quorum's nodes have acknowledged, even if its request
    /// has timed out.
    pub(crate) fn release_confirmed(&mut self, nonce: Nonce) {
        let dropped = self.cleanups.drop_nonce(nonce);
        self.cleanups_dropped(dropped);
        if dropped.requested {
            self.events.released(true);
        }
    }

    fn release_failed(&mut self, failure: Failure) {
        let session = self.is_session_store();
        let config = &self.config;
        // Ignore `retry_refusals` for a session. A permanent refusal then closes the session, which
        // frees the lock sooner than a retry would.
        let failure = if session { failure } else { config.effective_failure(failure) };
        self.cleanups.failed(failure, session, self.now, |failures| {
            retry_pause(config, &mut self.jitter, failures)
        });
    }

    /// Abandons the request of a dropped cleanup, and reports a dropped release as unconfirmed.
    fn cleanups_dropped(&mut self, dropped: Dropped) {
        if dropped.first && self.release.is_in_flight() {
            self.release = RequestState::Idle;
        }
        if dropped.requested {
            self.events.released(false);
        }
    }

    /// Ends the wait or the lease, because its timers cannot be trusted any more (S23).
    fn clock_went_back(&mut self, now: Instant) {
        self.now = now;
        if self.release.is_in_flight() {
            self.release = RequestState::Idle;
        }
        self.cleanups.restart(now, self.config.max_lifetime());

        match &self.phase {
            Phase::Held(_) => self.lose(LossReason::ClockWentBack),
            Phase::Acquiring(_) => self.deny(DenyReason::ClockWentBack),
            Phase::Ending { .. } => self.phase = Phase::Ending { deadline: Instant::ZERO },
            Phase::Closed => {}
        }
    }

    /// Fires every timer that is due.
    fn advance(&mut self) {
        let now = self.now;
        self.advance_wait();
        if self.ttl_request.timed_out(now) {
            self.ttl_request = RequestState::Idle;
            self.ttl_request_failed(Failure::Unknown);
        }
        self.advance_holding();

        if self.claim.timed_out(now) {
            self.claim = RequestState::Idle;
            self.claim_failed(Failure::Unknown);
        }
        if self.watch.timed_out(now) {
            self.watch = RequestState::Idle;
            self.watch_failed();
        }
        if self.release.timed_out(now) {
            self.release = RequestState::Idle;
            self.release_failed(Failure::Unknown);
        }
        self.advance_entry();

        let dropped = self.cleanups.expire(now, self.is_session_store());
        self.cleanups_dropped(dropped);

        self.ttl_request.mark_due(now);
        self.claim.mark_due(now);
    }

    /// Enters `Ending`, and abandons every request except a cleanup's.
    fn end(&mut self) {
        self.phase = Phase::Ending { deadline: Instant::ZERO };
        self.ttl_request = RequestState::Idle;
        self.claim = RequestState::Idle;
        self.watch = RequestState::Idle;
    }

    /// Ends the generation once no cleanup and no `Unwatch` remains.
    fn close_if_clean(&mut self) {
        if matches!(self.phase, Phase::Ending { .. })
            && self.cleanups.is_empty()
            && self.watched.is_none()
        {
            self.phase = Phase::Closed;
            self.events.closed();
        }
    }

    /// Returns the next request that is due. Cleanups go first, because they may free the lock.
    fn next_request(&mut self) -> Option<Output> {
        if !self.release.is_in_flight()
            && let Some(cleanup) = self.cleanups.start_next(self.now, || self.config.max_lifetime())
        {
            let kind = match cleanup.action {
                Action::Release => RequestKind::Release { nonce: cleanup.nonce },
                Action::Disconnect => RequestKind::Disconnect { nonce: cleanup.nonce },
            };
            let (output, pending) = self.send(kind);
            self.release = pending.into();
            return Some(output);
        }

        if !self.wants_watch()
            && let Some(nonce) = self.watched.take()
        {
            return Some(self.send(RequestKind::Unwatch { nonce }).0);
        }

        if self.ttl_request == RequestState::Due && !self.waits_for_cleanups() {
            return self.send_ttl_request();
        }
        if self.claim == RequestState::Due {
            return self.send_claim();
        }
        if self.watch == RequestState::Due {
            return self.send_watch();
        }
        None
    }

    /// Returns whether a new attempt must wait, because its cleanup would replace another. A
    /// session lock has no TTL, so it would stay for as long as its connection (L8).
    fn waits_for_cleanups(&self) -> bool {
        self.is_session_store()
            && self.cleanups.is_full()
            && matches!(&self.phase, Phase::Acquiring(acquiring)
                if !acquiring.once && !acquiring.has_sent(acquiring.nonce))
    }

    fn send(&mut self, kind: RequestKind) -> (Output, SentRequest) {
        self.send_by(kind, self.request_deadline())
    }

    /// Returns when a request that is sent now times out.
    fn request_deadline(&self) -> Instant {
        self.now.timer_after(self.config.timing().attempt_timeout).min(self.phase_timer())
    }

    fn send_by(&mut self, kind: RequestKind, respond_by: Instant) -> (Output, SentRequest) {
        let (op, pending) = self.allocate_op(respond_by);
        (Output::Request { op, kind, respond_by }, pending)
    }

    /// Allocates the ID of a request that is sent now.
    pub(crate) const fn allocate_op(&mut self, respond_by: Instant) -> (OpId, SentRequest) {
        self.sequence = self.sequence.wrapping_add(1);
        let op =
            OpId { instance: self.instance, generation: self.generation, sequence: self.sequence };
        (op, SentRequest { sequence: op.sequence, sent: self.now, respond_by })
    }

    /// Returns the phase's next timer, which also caps the timeout of each new request.
    fn phase_timer(&self) -> Instant {
        match &self.phase {
            Phase::Acquiring(acquiring) => acquiring.phase_timer(&self.config),
            Phase::Held(holding) => holding.phase_timer(),
            Phase::Closed | Phase::Ending { .. } => Instant::NEVER,
        }
    }

    fn next_timer(&self) -> Option<Instant> {
        let timer = self
            .phase_timer()
            .min(self.ttl_request.next_timer())
            .min(self.claim.next_timer())
            .min(self.watch.next_timer())
            .min(self.release.next_timer())
            .min(self.cleanups.next_timer(self.now));
        debug_assert!(timer > self.now || self.now == Instant::NEVER, "Wait must be later");
        (timer != Instant::NEVER).then_some(timer)
    }
}

/// Returns a random pause before a retry, between half of the backoff and all of it.
fn retry_pause(config: &LeaseConfig, jitter: &mut Jitter, failures: u32) -> Micros {
    let longest = config.retry_pause(failures);
    jitter.between(longest.divided_by(2), longest)
}
