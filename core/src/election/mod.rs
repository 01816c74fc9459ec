//! Leader election: a lock whose holder publishes a value.

mod announcements;
mod quorum;
mod vocabulary;

pub use quorum::{QuorumElection, QuorumElectionInput, QuorumElectionOutput};
pub use vocabulary::{ElectionInput, ElectionOutput, Leader};

use self::announcements::{Announcements, Lock, Next};
use crate::{
    Held, Input, Instant, Lease, LeaseConfig, Nonce, OpId, Output, Token,
    lease::request::SentRequest,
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
/// let config = LeaseConfig::default();
/// let now = Instant::from_micros(1);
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
    announcements: Announcements,
}

impl Election {
    /// Creates a machine that is not yet campaigning or observing. See [`Lease::new`] for
    /// `instance`.
    #[must_use]
    pub const fn new(config: LeaseConfig, instance: u32) -> Self {
        Self { lease: Lease::new(config, instance), announcements: Announcements::NEW }
    }

    /// Records a token seen elsewhere. See [`Lease::remember`].
    pub fn remember(&mut self, token: Token) {
        self.lease.remember(token);
    }

    /// See [`Lease::renew_soon`].
    pub fn renew_soon(&mut self) {
        self.lease.renew_soon();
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

    /// Returns whether resigning showed that the lease had been lost. See
    /// [`Lease::release_found_gone`].
    #[must_use]
    pub const fn release_found_gone(&self) -> bool {
        self.lease.release_found_gone()
    }

    /// Returns the leader as known to the observer at the host's time `now`.
    ///
    /// If the store reports the leader's remaining TTL, the leader returned here still holds the
    /// lease, unless it has resigned (S31).
    #[must_use]
    pub fn leader(&self, now: Instant) -> Option<Leader> {
        self.announcements.leader(now)
    }

    /// Processes one input at the host's time `now`. See [`Lease::handle`].
    pub fn handle(&mut self, now: Instant, input: ElectionInput) {
        let lease_input = if let ElectionInput::Lease(input) = input { input } else { Input::Tick };
        self.lease.handle(now, lease_input);
        self.announcements.handle(now, input, &self.lease);
    }

    /// Like [`handle`](Self::handle). See [`Lease::handle_reply_first`].
    #[doc(hidden)]
    pub fn handle_reply_first(&mut self, now: Instant, input: ElectionInput) {
        if let ElectionInput::Lease(Input::Reply { op, .. }) = input {
            self.lease.extend_renewal_timeout(op, Instant::NEVER);
        }
        self.handle(now, input);
    }

    /// Returns the next output. See [`Lease::poll`].
    pub fn poll(&mut self) -> ElectionOutput {
        let timer = match self.lease.poll() {
            Output::Wait(timer) => timer,
            output @ (Output::Event { .. } | Output::Request { .. }) => {
                if let Output::Event { event, .. } = output {
                    self.announcements.lock_reported(event);
                }
                return ElectionOutput::Lease(output);
            }
        };

        match self.announcements.poll(&mut self.lease, timer) {
            Next::Proclaim { op, leader, respond_by } => {
                ElectionOutput::Proclaim { op, leader, respond_by }
            }
            Next::Look { op, respond_by } => ElectionOutput::Look { op, respond_by },
            Next::LeaderChanged(leader) => ElectionOutput::LeaderChanged(leader),
            Next::Wait(timer) => ElectionOutput::Lease(Output::Wait(timer)),
        }
    }

    /// Returns a copy normalised relative to `now`, for model checkers. See [`Lease::canonical`].
    #[must_use]
    pub fn canonical(&self, now: Instant) -> Self {
        let announcements = self.announcements.canonical(self.lease.sequence(), now);
        Self { lease: self.lease.canonical(now), announcements }
    }
}

impl Lock for Lease {
    fn config(&self) -> &LeaseConfig {
        self.config()
    }

    fn instance(&self) -> u32 {
        self.instance()
    }

    fn grant(&self) -> Option<(Nonce, Token)> {
        self.grant()
    }

    fn allocate_op(&mut self, respond_by: Instant) -> (OpId, SentRequest) {
        self.allocate_op(respond_by)
    }
}
