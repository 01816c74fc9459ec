use core::time::Duration;

use crate::{Event, Failure, Instant, Nonce, OpId, Token, Wait};

/// An input to a [`Quorum`](crate::Quorum). It mirrors [`Input`](crate::Input), except that each
/// reply comes from one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_enums, reason = "a new input must break drivers at compile time")]
pub enum QuorumInput {
    /// Starts acquiring the lease.
    Acquire {
        /// See [`Input::Acquire`](crate::Input::Acquire).
        entropy: [u8; 16],
        /// How long to keep trying while another client holds the lease.
        wait: Wait,
    },
    /// Releases the lease, or stops waiting for it.
    Release,
    /// Equivalent to [`Release`](Self::Release).
    Cancel,
    /// A node replied to the request `op`.
    Reply {
        /// The request's ID.
        op: OpId,
        /// The node's reply.
        reply: NodeReply,
    },
    /// The request `op` failed, so it does not count as a vote.
    Failed {
        /// The request's ID.
        op: OpId,
        /// The kind of failure, which says whether the node may have executed the request.
        failure: Failure,
    },
    /// A wake-up from any node.
    Hint,
    /// Advances time without any other input.
    Tick,
}

/// An output of a [`Quorum`](crate::Quorum). It mirrors [`Output`](crate::Output), except that each
/// request goes to one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_enums, reason = "a new output must break drivers at compile time")]
#[must_use = "a dropped output is a lost event or an unsent request"]
pub enum QuorumOutput {
    /// An event to deliver to the application.
    Event {
        /// The generation that the event belongs to.
        generation: u32,
        /// The event.
        event: Event,
    },
    /// A request to send to one node.
    Request {
        /// The node's index, starting at 0.
        node: u8,
        /// The request's ID. Pass it back with the reply.
        op: OpId,
        /// The operation to perform.
        kind: NodeRequest,
        /// The request's timeout. From this instant, the machine treats a missing reply as
        /// [`Failure::Unknown`].
        respond_by: Instant,
    },
    /// There is no more output. See [`Output::Wait`](crate::Output::Wait).
    Wait(Option<Instant>),
}

/// An operation to perform on one node of a quorum.
///
/// For each lock, a node stores an owner with a TTL, and a counter. The counter is the highest
/// token that the node has seen. It never decreases, and it persists after the owner is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum NodeRequest {
    /// Makes `nonce` the owner if the lock is free, and raises the counter to `guess` if `guess` is
    /// higher. If `nonce` is already the owner, this succeeds without extending the TTL. The reply
    /// is `Locked` or `Busy`.
    Lock {
        /// The attempt's nonce.
        nonce: Nonce,
        /// The requested TTL.
        term: Duration,
        /// The token that the lease will have if a majority accepts it in this round. For a node
        /// that is rejoining a held lease, this is the lease's existing token.
        guess: Token,
    },
    /// Raises the counter to `token` if `nonce` is the owner and `token` is *strictly higher* than
    /// the counter. The reply is `Raised`, `Higher` or `Gone`.
    Raise {
        /// The attempt's nonce.
        nonce: Nonce,
        /// The token that the lease will have if a majority accepts it.
        token: Token,
    },
    /// Extends the TTL if `nonce` is the owner, but never makes it the owner. The reply is
    /// `Renewed` or `Gone`.
    Renew {
        /// The attempt's nonce.
        nonce: Nonce,
        /// The requested TTL, counted from now.
        term: Duration,
    },
    /// Frees the lock if `nonce` is the owner. The reply is `Released` or `Gone`.
    Release {
        /// The attempt's nonce.
        nonce: Nonce,
    },
}

/// A reply from one node of a quorum.
///
/// A node that has lost its data must not vote until its token counter has been restored. It
/// refuses requests with [`Failure::Refused`] instead of replying.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum NodeReply {
    /// `nonce` is the owner. Answers `Lock`.
    Locked {
        /// The attempt's nonce.
        nonce: Nonce,
        /// The granted TTL.
        term: Duration,
        /// Whether the guess was higher than the counter, in which case the counter was set to it.
        accepted: bool,
        /// The counter after the request, or `None` if the node has never seen a token.
        counter: Option<Token>,
    },
    /// Another client is the owner. Answers `Lock`.
    Busy {
        /// The owner's remaining TTL, if the node reports it.
        retry_after: Option<Duration>,
        /// The node's counter.
        counter: Option<Token>,
    },
    /// The counter was raised to the token. Answers `Raise`.
    Raised,
    /// The counter is already at or above the offered token. Answers `Raise`.
    Higher {
        /// The node's counter.
        counter: Token,
    },
    /// The lock was extended for another `term`. Answers `Renew`. The rule of
    /// [`Reply::Renewed`](crate::Reply::Renewed) applies to each node.
    Renewed {
        /// The granted TTL.
        term: Duration,
    },
    /// `nonce` is not the owner. Answers `Raise`, `Renew` and `Release`.
    Gone,
    /// The lock was freed. Answers `Release`.
    Released,
}
