use core::time::Duration;

use crate::{Instant, Nonce, OpId, Token};

/// An input to a [`Lease`](crate::Lease): a command from the application, or something that
/// happened. `handle` accepts any input in any state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_enums, reason = "a new input must break drivers at compile time")]
pub enum Input {
    /// Starts acquiring the lease. On a closed machine, this starts a new generation. Otherwise the
    /// machine reports `Denied { InUse }` and changes nothing.
    Acquire {
        /// 128 bits that are unique among all calls on all hosts. Mutual exclusion depends on that
        /// (T1, S12). The generation's nonces and jitter are derived from them.
        entropy: [u8; 16],
        /// How long to keep trying while another client holds the lease.
        wait: Wait,
    },
    /// Releases the lease, or stops waiting for it.
    Release,
    /// Equivalent to [`Release`](Self::Release): undoes an attempt in progress and releases any
    /// grant.
    Cancel,
    /// The store replied to the request `op`.
    Reply {
        /// The request's ID.
        op: OpId,
        /// The store's reply.
        reply: Reply,
        /// The send time of the exchange that produced this reply, if that was before `op` was
        /// polled (for example, a keep-alive shared by many leases). It can only move a deadline
        /// earlier.
        as_of: Option<Instant>,
    },
    /// The request `op` failed.
    Failed {
        /// The request's ID.
        op: OpId,
        /// The kind of failure, which says whether the store may have executed the request.
        failure: Failure,
    },
    /// A wake-up indicating that the lock may be free. A hint never grants the lease (S27), and may
    /// be lost, duplicated or late.
    Hint,
    /// The session that `nonce` used has ended, for example because its connection closed or it
    /// expired.
    SessionLost {
        /// The attempt whose session ended. Other attempts are unaffected.
        nonce: Nonce,
    },
    /// Advances time without any other input.
    Tick,
}

/// How long an [`Input::Acquire`] keeps trying while another client holds the lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Wait {
    /// Tries once, without waiting for the holder.
    Once,
    /// Waits until this instant, then reports `Denied`. An instant that has already passed is
    /// equivalent to [`Once`](Self::Once).
    Until(Instant),
    /// Waits without a deadline. The wait still ends on a permanent refusal, if the clock goes
    /// backwards, or if a grant's TTL is too short to use. If that short grant is a
    /// [`Promise::Term`] in reply to `Claim`, the machine keeps waiting and repeats the claim.
    Forever,
}

/// A reply from the store, as decoded by its dialect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Reply {
    /// The store granted the lease to `nonce`. Answers `Acquire`, `Enqueue` and `Claim`. Repeating
    /// an `Acquire` or `Enqueue` with the same nonce returns the same grant and does not extend the
    /// TTL. A repeated `Claim` may return a longer TTL; see [`Promise::Term`].
    Granted {
        /// The attempt that holds the lease.
        nonce: Nonce,
        /// The grant's fencing token. The store makes it durable before returning it (S15).
        token: Token,
        /// How long the store promises to keep the lease.
        promise: Promise,
    },
    /// Another client holds the lease, and this request left nothing in the store. Answers
    /// `Acquire`.
    Busy {
        /// The holder's remaining TTL, if the store reports it.
        retry_after: Option<Duration>,
        /// The holder's token, if the store reports it. A later grant must have a higher one.
        holder: Option<Token>,
    },
    /// The attempt has an entry in the store's queue. Answers `Enqueue`.
    Enqueued {
        /// The attempt that owns the entry.
        nonce: Nonce,
        /// How long the store keeps the entry without a renewal.
        term: Duration,
        /// See [`NotYet`](Self::NotYet).
        retry_after: Option<Duration>,
    },
    /// The attempt is in the queue, but cannot have the lock yet. Answers `Claim`.
    NotYet {
        /// The longest time to wait before asking again. `Some` means that the store sends a hint
        /// unprompted when the lock can be claimed, although the hint may be lost. `None` means
        /// that it does not, so the machine watches and polls.
        retry_after: Option<Duration>,
    },
    /// The lease or the queue entry was extended for another `term`. Answers `Renew`.
    ///
    /// A store's renewals must either keep every earlier promise, or always set exactly the
    /// requested TTL. This reply can be lost, so the holder would not learn of any other reduction.
    Renewed {
        /// The TTL that the store granted, counted from when this request was sent.
        term: Duration,
    },
    /// The store has no lease or queue entry for this nonce. Answers `Renew`, `Claim` and
    /// `Release`.
    Gone,
    /// In reply to `Release`, the lease or the queue entry was removed. In reply to `Disconnect`,
    /// the connection was closed.
    Released,
    /// The subscription to hints is active. Answers `Watch`.
    Watching,
}

/// The validity that a store promises for a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Promise {
    /// The grant lasts at least this long on the store's clock, counted from when the request was
    /// sent.
    ///
    /// In reply to `Claim`, the machine caps this duration at the queue entry's TTL. It counts from
    /// the earliest of three times: the send time of the entry's last acknowledged `Enqueue` or
    /// `Renew`, the send time of the `Claim`, and `as_of` in [`Input::Reply`].
    ///
    /// A store may hand the lease to the next waiter with a short TTL. The driver then sets `as_of`
    /// to a time no later than the start of that TTL. If the grant is already due for renewal when
    /// it arrives, the machine repeats the `Claim`, even with [`Wait::Once`]. The store must answer
    /// the repeat with the full TTL.
    Term(Duration),
    /// The grant lasts as long as the session and has no TTL. The store may grant the lease to
    /// another client as soon as the session ends.
    Session,
    /// The grant lasts as long as the queue entry, counted from the entry's last acknowledged
    /// renewal (or from the `Enqueue`). Valid only in reply to `Claim`. In any other reply it
    /// specifies no TTL, and the machine treats the request as unanswered.
    Place,
}

/// A request failure, classified by whether the store may have executed the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Failure {
    /// The request never left this host, so the store did not execute it.
    NotSent,
    /// The request was sent but no reply arrived, so the store may have executed it. The machine
    /// treats this as an unresolved outcome, not as an error (S10, S11).
    Unknown,
    /// The store reported that it did not execute the request.
    Refused {
        /// Whether retrying is pointless, for example because the password is wrong or the key
        /// holds a value of another type. If
        /// [`retry_refusals`](crate::LeaseConfigBuilder::retry_refusals) is set, renewals are
        /// retried even then. So are releases, except for a session lock.
        permanent: bool,
        /// How long to wait before retrying, if the store reports it.
        retry_after: Option<Duration>,
    },
}
