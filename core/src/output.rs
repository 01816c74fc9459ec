use core::time::Duration;

use crate::{Failure, Instant, Nonce, OpId, Token};

/// An output of a [`Lease`](crate::Lease). Call `poll` until it returns [`Wait`](Self::Wait).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_enums, reason = "a new output must break drivers at compile time")]
#[must_use = "a dropped output is a lost event or an unsent request"]
pub enum Output {
    /// An event to deliver to the application.
    Event {
        /// The generation that the event belongs to. Each accepted `Acquire` starts a new one.
        generation: u32,
        /// The event.
        event: Event,
    },
    /// A request to send to the store. It counts as sent at the time of the last `handle`.
    Request {
        /// The request's ID. Pass it back with the reply.
        op: OpId,
        /// The operation to perform.
        kind: RequestKind,
        /// The request's timeout. From this instant, the machine treats a missing reply as
        /// [`Failure::Unknown`], whether or not the driver reports it. Still deliver a grant that
        /// arrives later, so that the machine can release it (S7).
        respond_by: Instant,
    },
    /// There is no more output. Call `handle` when something happens, and no later than this
    /// instant (`None` means no limit). The instant is always later than the last `handle`.
    Wait(Option<Instant>),
}

/// A change in the state of a lease, reported to the application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Event {
    /// The lease was acquired.
    Acquired {
        /// The fencing token to pass to every resource.
        token: Token,
        /// The current validity of the lease.
        basis: Basis,
    },
    /// A renewal failed. The machine retries, but after a permanent refusal only with
    /// [`retry_refusals`](crate::LeaseConfigBuilder::retry_refusals). `Recovered`, `Stopping` or
    /// the end of the lease follows.
    AtRisk,
    /// A renewal succeeded after `AtRisk`.
    Recovered {
        /// The new validity of the lease.
        basis: Basis,
    },
    /// The grace period has begun and renewals have stopped permanently. Stop the protected work
    /// before `until`.
    Stopping {
        /// The deadline.
        until: Instant,
    },
    /// The lease was lost. Reported at most once per generation, ahead of any other queued event.
    Lost {
        /// The cause of the loss.
        reason: LossReason,
    },
    /// The release that the application requested has finished.
    /// [`Lease::release_found_gone`](crate::Lease::release_found_gone) tells whether it showed that
    /// the lease had been lost.
    Released {
        /// Whether the store acknowledged the release. If not, a lease with a TTL expires on its
        /// own, and a session lock ends with its session.
        confirmed: bool,
    },
    /// The lease was not acquired.
    Denied {
        /// The cause of the denial.
        reason: DenyReason,
    },
    /// A grant's token is not higher than the highest that this machine has seen for the lock,
    /// which means that the store lost data. A fence that has seen a higher token will reject the
    /// new holder, but no fence can tell it from an earlier holder with the same token.
    TokenWentBack {
        /// The highest token seen. The machine keeps this value.
        seen: Token,
        /// The token granted.
        got: Token,
    },
    /// Cleanup in the store has finished or timed out, for a [`Quorum`](crate::Quorum) on a
    /// majority of its nodes. The generation is over.
    Closed,
}

/// The current validity of a held lease: a deadline or a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Basis {
    /// The lease has a TTL. While the drift bound holds, the store grants it to no other client
    /// before `until`.
    Term {
        /// The deadline, computed by rules D1 to D4.
        until: Instant,
    },
    /// The lease is tied to a session and has no TTL. The session may already have ended without
    /// the holder knowing.
    Session {
        /// The send time of the last request that was answered on the session.
        last_ok: Instant,
    },
}

/// The reason why a lease was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum LossReason {
    /// The deadline passed without a renewal.
    Expired,
    /// The store has no record of the lease: it expired there, it was forcibly released, or the
    /// store lost its data.
    Gone,
    /// The session that held the lease has ended.
    SessionLost,
    /// A request on the session got no reply, so the state of the session is unknown (S10).
    SessionUnknown,
    /// The host's clock went backwards, so no deadline can be trusted (S23).
    ClockWentBack,
    /// The holder reached its own limit on how long it holds the lease. Only drivers report this.
    TimeLimit,
    /// The lease belongs to the process that this one was forked from. Only drivers report this.
    Forked,
    /// The application closed the store's client. Only drivers report this.
    Closed,
}

/// The reason why a lease was not acquired.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum DenyReason {
    /// The machine's previous generation is not closed yet. That generation is unaffected.
    InUse,
    /// Another client held the lease for as long as the caller was willing to wait.
    Busy,
    /// The store did not reply, or refused the request.
    Failed(Failure),
    /// The store granted the lease, but too little of the TTL remained to use it.
    TooLate,
    /// The application stopped waiting.
    Cancelled,
    /// The session was lost before the grant.
    SessionLost,
    /// The host's clock went backwards.
    ClockWentBack,
}

/// An operation to perform on the store. The store's dialect encodes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum RequestKind {
    /// Acquires the lease if it is free or already belongs to `nonce`. The reply is `Granted` or
    /// `Busy`.
    Acquire {
        /// The attempt's nonce.
        nonce: Nonce,
        /// The requested TTL.
        term: Duration,
        /// Whether the store may delay its reply until `respond_by` while another client holds the
        /// lease.
        block: bool,
    },
    /// Joins the queue of waiters. The reply is `Enqueued`, or `Granted` if the queue was empty.
    Enqueue {
        /// The attempt's nonce.
        nonce: Nonce,
        /// The requested TTL of the queue entry, and of the lease that follows it.
        term: Duration,
    },
    /// Acquires the lease if the attempt is first in the queue. The reply is `Granted`, `NotYet` or
    /// `Gone`.
    Claim {
        /// The attempt's nonce.
        nonce: Nonce,
        /// The requested TTL of the lease, for stores that track it separately from the queue
        /// entry's. The deadline still counts from the entry's last renewal.
        term: Duration,
    },
    /// Extends the lease or the queue entry, but never creates one. The reply is `Renewed` or
    /// `Gone`.
    Renew {
        /// The attempt's nonce.
        nonce: Nonce,
        /// The requested TTL, counted from now.
        term: Duration,
    },
    /// Removes whatever `nonce` left in the store: a lease, a queue entry or part of either. Never
    /// affects another client's (S8). The reply is `Released` or `Gone`.
    Release {
        /// The attempt's nonce.
        nonce: Nonce,
    },
    /// Closes the connection that `nonce` used, which must never be reused. The reply is
    /// `Released`.
    Disconnect {
        /// The attempt's nonce.
        nonce: Nonce,
    },
    /// Subscribes to [`Hint`](crate::Input::Hint)s for this lock. The reply is `Watching`.
    Watch {
        /// The attempt's nonce.
        nonce: Nonce,
    },
    /// Unsubscribes from hints. There is no reply.
    Unwatch {
        /// The attempt's nonce.
        nonce: Nonce,
    },
}

impl RequestKind {
    /// Returns the nonce of the attempt that the request belongs to.
    #[must_use]
    pub const fn nonce(&self) -> Nonce {
        match *self {
            Self::Acquire { nonce, .. }
            | Self::Enqueue { nonce, .. }
            | Self::Claim { nonce, .. }
            | Self::Renew { nonce, .. }
            | Self::Release { nonce }
            | Self::Disconnect { nonce }
            | Self::Watch { nonce }
            | Self::Unwatch { nonce } => nonce,
        }
    }
}
