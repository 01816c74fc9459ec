use core::time::Duration;

use crate::{Input, Instant, Nonce, OpId, Output, Token};

/// A leader, as published by the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_structs, reason = "drivers build it from what the store keeps")]
pub struct Leader {
    /// The attempt that holds the lease. It differs for each period of leadership.
    pub nonce: Nonce,
    /// The fencing token, which identifies and orders periods of leadership. Include it in every
    /// message to the leader, so that a successor can tell that the message is not for it.
    pub token: Token,
    /// The version of the leader's value. It increases with each [`ElectionInput::Proclaim`]. The
    /// host keeps the value itself, and the machine never sees it.
    pub edition: u32,
}

/// An input to [`Election::handle`](crate::Election::handle).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_enums, reason = "a new input must break drivers at compile time")]
pub enum ElectionInput {
    /// An input to the underlying [`Lease`](crate::Lease). `Acquire` campaigns and `Release`
    /// resigns. `Failed` can refer to any of the election's requests.
    Lease(Input),
    /// Announces that the host has a new value. It is published immediately, or as soon as this
    /// candidate is elected.
    Proclaim,
    /// Starts observing the leader. A candidate does not have to observe, and an observer does not
    /// have to be a candidate.
    Observe,
    /// The store published the value. Answers [`ElectionOutput::Proclaim`].
    Proclaimed {
        /// The request's ID.
        op: OpId,
    },
    /// The store reported the current leader. Answers [`ElectionOutput::Look`].
    Seen {
        /// The request's ID.
        op: OpId,
        /// The client that holds the lease and has published a value, if any.
        leader: Option<Leader>,
        /// The leader's remaining TTL, if the store reports it.
        remaining: Option<Duration>,
    },
}

impl From<Input> for ElectionInput {
    fn from(input: Input) -> Self {
        Self::Lease(input)
    }
}

/// An output of an [`Election`](crate::Election).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_enums, reason = "a new output must break drivers at compile time")]
#[must_use = "a dropped output is a lost event or an unsent request"]
pub enum ElectionOutput {
    /// An output of the underlying [`Lease`](crate::Lease). `Acquired` means elected and `Lost`
    /// means deposed. Poll until its `Wait`, which applies to the whole election.
    Lease(Output),
    /// A request to publish the host's value for this leader, replacing any earlier edition. The
    /// store refuses if the nonce does not hold the lease or has published a later edition (S32).
    Proclaim {
        /// The request's ID. Pass it back with the reply.
        op: OpId,
        /// The leader that the value belongs to, and the value's edition.
        leader: Leader,
        /// The request's timeout. See [`Output::Request`].
        respond_by: Instant,
    },
    /// A request to read the current leader and its value from the store.
    Look {
        /// The request's ID. Pass it back with the reply.
        op: OpId,
        /// The request's timeout. See [`Output::Request`].
        respond_by: Instant,
    },
    /// A change of the leader or its value, to deliver to the application. The value is the one
    /// read for the last [`ElectionInput::Seen`]. `None` means that the observer knows of no
    /// leader.
    LeaderChanged(Option<Leader>),
}
