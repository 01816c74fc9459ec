use core::time::Duration;

use super::{
    announcements::{Announcements, Lock, Next},
    vocabulary::{ElectionInput, Leader},
};
use crate::{
    Held, Input, Instant, LeaseConfig, Nonce, OpId, Quorum, QuorumInput, QuorumOutput, Token,
    lease::request::SentRequest,
};

/// An [`Election`](crate::Election) whose lock is a [`Quorum`] of `N` nodes.
///
/// Requests for the lock go to single nodes. `Proclaim` and `Look` go to the store as a whole,
/// which must write to and read from a majority.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct QuorumElection<const N: usize> {
    quorum: Quorum<N>,
    announcements: Announcements,
}

/// An input to a [`QuorumElection`]. It mirrors [`ElectionInput`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_enums, reason = "a new input must break drivers at compile time")]
pub enum QuorumElectionInput {
    /// An input to the underlying [`Quorum`]. `Failed` can refer to any of the election's requests.
    Quorum(QuorumInput),
    /// See [`ElectionInput::Proclaim`].
    Proclaim,
    /// See [`ElectionInput::Observe`].
    Observe,
    /// A majority published the value. Answers [`QuorumElectionOutput::Proclaim`].
    Proclaimed {
        /// The request's ID.
        op: OpId,
    },
    /// A majority reported the current leader. Answers [`QuorumElectionOutput::Look`].
    Seen {
        /// The request's ID.
        op: OpId,
        /// The client that holds the lease and has published a value, if any.
        leader: Option<Leader>,
        /// The time for which a majority still keeps the leader's lease, if known.
        remaining: Option<Duration>,
    },
}

/// An output of a [`QuorumElection`]. It mirrors [`ElectionOutput`](crate::ElectionOutput).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_enums, reason = "a new output must break drivers at compile time")]
#[must_use = "a dropped output is a lost event or an unsent request"]
pub enum QuorumElectionOutput {
    /// An output of the underlying [`Quorum`]. Its `Wait` applies to the whole election.
    Quorum(QuorumOutput),
    /// A request to publish the host's value for this leader on a majority.
    Proclaim {
        /// The request's ID. Pass it back with the reply.
        op: OpId,
        /// The leader that the value belongs to, and the value's edition.
        leader: Leader,
        /// The request's timeout.
        respond_by: Instant,
    },
    /// A request to read the current leader and its value from a majority.
    Look {
        /// The request's ID. Pass it back with the reply.
        op: OpId,
        /// The request's timeout.
        respond_by: Instant,
    },
    /// See [`ElectionOutput::LeaderChanged`](crate::ElectionOutput::LeaderChanged).
    LeaderChanged(Option<Leader>),
}

impl<const N: usize> QuorumElection<N> {
    /// Creates a machine that is not yet campaigning or observing. See [`Quorum::new`].
    #[must_use]
    pub const fn new(config: LeaseConfig, instance: u32) -> Self {
        Self { quorum: Quorum::new(config, instance), announcements: Announcements::NEW }
    }

    /// Records a token seen elsewhere. See [`Quorum::remember`].
    pub fn remember(&mut self, token: Token) {
        self.quorum.remember(token);
    }

    /// Returns the highest token seen for this election.
    #[must_use]
    pub const fn highest_token(&self) -> Option<Token> {
        self.quorum.highest_token()
    }

    /// Returns the configuration.
    #[must_use]
    pub const fn config(&self) -> &LeaseConfig {
        self.quorum.config()
    }

    /// Returns the token and validity if this host is the leader at `now`.
    #[must_use]
    pub fn held(&self, now: Instant) -> Option<Held> {
        self.quorum.held(now)
    }

    /// Returns whether resigning showed that the lease had been lost. See
    /// [`Quorum::release_found_gone`].
    #[must_use]
    pub const fn release_found_gone(&self) -> bool {
        self.quorum.release_found_gone()
    }

    /// Returns the leader as known at `now`. See [`Election::leader`](crate::Election::leader).
    #[must_use]
    pub fn leader(&self, now: Instant) -> Option<Leader> {
        self.announcements.leader(now)
    }

    /// Processes one input at the host's time `now`. See [`Lease::handle`](crate::Lease::handle).
    pub fn handle(&mut self, now: Instant, input: QuorumElectionInput) {
        let quorum_input =
            if let QuorumElectionInput::Quorum(input) = input { input } else { QuorumInput::Tick };
        self.quorum.handle(now, quorum_input);

        let input = match input {
            QuorumElectionInput::Quorum(QuorumInput::Failed { op, failure }) => {
                Input::Failed { op, failure }.into()
            }
            QuorumElectionInput::Quorum(QuorumInput::Hint) => Input::Hint.into(),
            QuorumElectionInput::Quorum(_) => Input::Tick.into(),
            QuorumElectionInput::Proclaim => ElectionInput::Proclaim,
            QuorumElectionInput::Observe => ElectionInput::Observe,
            QuorumElectionInput::Proclaimed { op } => ElectionInput::Proclaimed { op },
            QuorumElectionInput::Seen { op, leader, remaining } => {
                ElectionInput::Seen { op, leader, remaining }
            }
        };
        self.announcements.handle(now, input, &self.quorum);
    }

    /// Like [`handle`](Self::handle). See [`Quorum::handle_reply_first`].
    #[doc(hidden)]
    pub fn handle_reply_first(&mut self, now: Instant, input: QuorumElectionInput) {
        if let QuorumElectionInput::Quorum(input) = input {
            self.quorum.postpone_timeouts(now, input);
        }
        self.handle(now, input);
    }

    /// Returns the next output. See [`Lease::poll`](crate::Lease::poll).
    pub fn poll(&mut self) -> QuorumElectionOutput {
        let timer = match self.quorum.poll() {
            QuorumOutput::Wait(timer) => timer,
            output @ (QuorumOutput::Event { .. } | QuorumOutput::Request { .. }) => {
                if let QuorumOutput::Event { event, .. } = output {
                    self.announcements.lock_reported(event);
                }
                return QuorumElectionOutput::Quorum(output);
            }
        };

        match self.announcements.poll(&mut self.quorum, timer) {
            Next::Proclaim { op, leader, respond_by } => {
                QuorumElectionOutput::Proclaim { op, leader, respond_by }
            }
            Next::Look { op, respond_by } => QuorumElectionOutput::Look { op, respond_by },
            Next::LeaderChanged(leader) => QuorumElectionOutput::LeaderChanged(leader),
            Next::Wait(timer) => QuorumElectionOutput::Quorum(QuorumOutput::Wait(timer)),
        }
    }
}

impl From<QuorumInput> for QuorumElectionInput {
    fn from(input: QuorumInput) -> Self {
        Self::Quorum(input)
    }
}

impl<const N: usize> Lock for Quorum<N> {
    fn config(&self) -> &LeaseConfig {
        self.config()
    }

    fn instance(&self) -> u32 {
        self.lease().instance()
    }

    fn grant(&self) -> Option<(Nonce, Token)> {
        self.lease().grant()
    }

    fn allocate_op(&mut self, respond_by: Instant) -> (OpId, SentRequest) {
        // Numbered like a request to node 0, which ignores an ID that it is not waiting for.
        self.allocate_op(0, respond_by)
    }
}
