//! The election: a lease with a voice.

mod canonical;
mod vocabulary;

pub use vocabulary::{ElectionInput, ElectionOutput, Leader};

use core::time::Duration;

use crate::{
    Event, Failure, Held, Input, Instant, Lease, LeaseConfig, OpId, Output, Token, config::Spans,
    lease::slot::Slot, micros::Micros,
};

/// The client-side state machine for leader election. A host can be a candidate, the leader, an
/// observer, or several of these at once.
///
/// The holder of the lease is the leader. Its fencing token identifies its period of leadership, so
/// there is at most one leader per token (S28). Drive the machine like a [`Lease`].
///
/// The leader also has a value, such as an address or a version, which the store publishes for as
/// long as the leader holds the lease. The host keeps the value. The machine only says when to
/// publish it and when to read the current leader.
///
/// An observer's view can always be out of date by the time it acts, because the leader may have
/// resigned. Send the leader's token with every request, and have the leader compare it with its
/// own.
///
/// # Examples
///
/// ```
/// use tenure_core::{
///     Election, ElectionInput, ElectionOutput, Event, Input, Instant, LeaseConfig, Output, Promise,
///     Reply, RequestKind, Token, Wait,
/// };
///
/// let (config, now) = (LeaseConfig::default(), Instant::from_micros(1));
///
/// // The candidate requests the lease like any other lock, and the store grants it.
/// let mut candidate = Election::new(config, 1);
/// candidate.handle(now, Input::Acquire { entropy: [7; 16], wait: Wait::Forever }.into());
/// let ElectionOutput::Lease(Output::Request { op, kind, .. }) = candidate.poll() else { panic!() };
/// let RequestKind::Acquire { nonce, term, .. } = kind else { panic!() };
/// let reply = Reply::Granted { nonce, token: Token::MIN, promise: Promise::Term(term) };
/// candidate.handle(now, Input::Reply { op, reply, as_of: None }.into());
///
/// // It is elected and publishes its value.
/// let ElectionOutput::Lease(Output::Event { event, .. }) = candidate.poll() else { panic!() };
/// assert!(matches!(event, Event::Acquired { token: Token::MIN, .. }));
/// let ElectionOutput::Proclaim { op, leader, .. } = candidate.poll() else { panic!() };
/// candidate.handle(now, ElectionInput::Proclaimed { op });
///
/// // An observer reads the current leader from the store.
/// let mut observer = Election::new(config, 2);
/// observer.handle(now, ElectionInput::Observe);
/// let ElectionOutput::Look { op, .. } = observer.poll() else { panic!() };
/// observer.handle(now, ElectionInput::Seen { op, leader: Some(leader), remaining: Some(term) });
/// assert_eq!(observer.poll(), ElectionOutput::LeaderChanged(Some(leader)));
/// assert_eq!(observer.leader(now), Some(leader));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[doc(alias("leader_election"))]
pub struct Election {
    lease: Lease,
    now: Instant,
    /// The number of the host's value, and of the one that was last sent to the store.
    edition: u32,
    sent: u32,
    proclaim: Slot,
    /// Idle until the application wants to observe, and never again.
    look: Slot,
    sighting: Option<Sighting>,
    told: Option<Leader>,
}

/// Whom the store has named, and for how long that is believed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Sighting {
    leader: Leader,
    until: Instant,
}

impl Election {
    /// Creates a machine that is not yet campaigning or observing. See [`Lease::new`] for
    /// `instance`.
    #[must_use]
    pub const fn new(config: LeaseConfig, instance: u32) -> Self {
        Self {
            lease: Lease::new(config, instance),
            now: Instant::ZERO,
            edition: 1,
            sent: 0,
            proclaim: Slot::Idle,
            look: Slot::Idle,
            sighting: None,
            told: None,
        }
    }

    /// Records a token seen elsewhere. See [`Lease::remember`].
    pub fn remember(&mut self, token: Token) {
        self.lease.remember(token);
    }

    /// Returns the highest token seen for this election. See [`Lease::highest_token`].
    #[must_use]
    pub const fn highest_token(&self) -> Option<Token> {
        self.lease.highest_token()
    }

    /// Returns the configuration.
    #[must_use]
    pub const fn config(&self) -> &LeaseConfig {
        self.lease.config()
    }

    /// Returns the token and validity if this host is the leader at `now`. See [`Lease::held`].
    #[must_use]
    pub fn held(&self, now: Instant) -> Option<Held> {
        self.lease.held(now)
    }

    /// Returns the leader as known to the observer at the host's time `now`.
    ///
    /// If the store grants leases with a TTL, no other candidate is elected before this returns
    /// `None`, unless the leader resigns (S31).
    #[must_use]
    pub fn leader(&self, now: Instant) -> Option<Leader> {
        let seen = self.sighting.filter(|seen| self.now <= now && now < seen.until)?;
        Some(seen.leader)
    }

    /// Processes one input at the host's time `now`. See [`Lease::handle`].
    pub fn handle(&mut self, now: Instant, input: ElectionInput) {
        if now < self.now {
            self.clock_went_back();
        }
        self.now = now;
        let told = if let ElectionInput::Lease(input) = input { input } else { Input::Tick };
        self.lease.handle(now, told);
        self.advance();
        match input {
            ElectionInput::Lease(Input::Failed { op, .. })
            | ElectionInput::Proclaimed { op }
            | ElectionInput::Seen { op, .. }
                if op.instance != self.lease.instance() => {}
            ElectionInput::Lease(Input::Failed { op, failure }) => self.failed(op, failure),
            ElectionInput::Lease(Input::Hint) if self.observes() => self.look.hurry(),
            ElectionInput::Lease(_) => {}
            ElectionInput::Proclaim => {
                self.edition = self.edition.wrapping_add(1);
                self.proclaim.hurry();
            }
            ElectionInput::Proclaimed { op } => self.proclaimed(op),
            ElectionInput::Observe if self.observes() => {}
            ElectionInput::Observe => self.look = Slot::Due,
            ElectionInput::Seen { op, leader, remaining } => self.seen(op, leader, remaining),
        }
    }

    /// Returns the next output. See [`Lease::poll`].
    pub fn poll(&mut self) -> ElectionOutput {
        let lease_alarm = match self.lease.poll() {
            Output::Wait(alarm) => alarm.unwrap_or(Instant::NEVER),
            output @ (Output::Event { .. } | Output::Request { .. }) => {
                if let Output::Event { event: Event::Acquired { .. }, .. } = output {
                    self.proclaim = Slot::Due;
                }
                return ElectionOutput::Lease(output);
            }
        };
        let leader = self.sighting.map(|seen| seen.leader);
        if leader != self.told {
            self.told = leader;
            return ElectionOutput::LeaderChanged(leader);
        }
        if let Some(request) = self.next_request() {
            return request;
        }
        // Only a leader has something to say.
        let proclaim = self.lease.grant().map_or(Instant::NEVER, |_| self.proclaim.alarm());
        let alarm = lease_alarm
            .min(proclaim)
            .min(self.look.alarm())
            .min(self.sighting.map_or(Instant::NEVER, |seen| seen.until));
        ElectionOutput::Lease(Output::Wait((alarm != Instant::NEVER).then_some(alarm)))
    }

    fn next_request(&mut self) -> Option<ElectionOutput> {
        let respond_by = self.now.alarm_after(self.config().spans().attempt_timeout);
        if self.proclaim == Slot::Due
            && let Some((nonce, token)) = self.lease.grant()
        {
            let (op, flight) = self.lease.depart(respond_by);
            self.proclaim = flight.into();
            self.sent = self.edition;
            let leader = Leader { nonce, token, edition: self.edition };
            return Some(ElectionOutput::Proclaim { op, leader, respond_by });
        }
        if self.look == Slot::Due {
            let (op, flight) = self.lease.depart(respond_by);
            self.look = flight.into();
            return Some(ElectionOutput::Look { op, respond_by });
        }
        None
    }

    const fn observes(&self) -> bool {
        !self.look.is_idle()
    }

    fn proclaimed(&mut self, op: OpId) {
        if self.proclaim.land(op).is_some() && self.sent != self.edition {
            self.proclaim = Slot::Due;
        }
    }

    fn seen(&mut self, op: OpId, leader: Option<Leader>, remaining: Option<Duration>) {
        let Some(flight) = self.look.land(op) else { return };
        self.look = self.later(None);
        let Spans { term, .. } = self.config().spans();
        let term = remaining.map_or(term, Micros::of);
        let until = flight.sent.deadline_after(self.config().usable_of(term));
        self.sighting =
            leader.filter(|_| self.now < until).map(|leader| Sighting { leader, until });
    }

    fn failed(&mut self, op: OpId, failure: Failure) {
        let retry_after = match failure {
            Failure::Refused { retry_after, .. } => retry_after,
            Failure::NotSent | Failure::Unknown => None,
        };
        let later = self.later(retry_after);
        for slot in [&mut self.proclaim, &mut self.look] {
            if slot.land(op).is_some() {
                *slot = later;
            }
        }
    }

    /// When to look again, or to say again what was not heard.
    fn later(&self, at_least: Option<Duration>) -> Slot {
        let Spans { term, poll_ceiling, .. } = self.config().spans();
        let pause = LeaseConfig::renew_after(term).min(poll_ceiling);
        Slot::At(self.now.alarm_after(pause.max(at_least.map_or(Micros::ZERO, Micros::of))))
    }

    fn clock_went_back(&mut self) {
        self.sighting = None;
        if self.observes() {
            self.look = Slot::Due;
        }
    }

    /// Whatever the time alone brings about.
    fn advance(&mut self) {
        let (now, later) = (self.now, self.later(None));
        self.sighting.take_if(|seen| seen.until <= now);
        for slot in [&mut self.proclaim, &mut self.look] {
            if slot.overdue(now) {
                *slot = later;
            }
            slot.ripen(now);
        }
    }
}
