//! The inputs and outputs of a `Lease`, as JavaScript sees them. The doc comments here are
//! published in the TypeScript declarations.
//!
//! In these names, a *term* is a TTL, a *hint* is a wake-up, and a *place* is an entry in a queue.

pub(crate) use core::time::Duration as Micros;

use tenure_core::{
    Assurance, Basis, DenyReason, Event, Failure, Held, Input, Instant, LossReason, Nonce, OpId,
    Output, Promise as Promised, Reply, RequestKind as Request, Token, Wait, Waiting,
};

use crate::js::{
    convert::Entropy,
    declare::{js_enum, js_strings, js_struct, typescript},
};

typescript!(
    "/** A reading of the caller's clock, in microseconds from any origin. `Infinity` means never. */
export type Instant = number;

/** A duration in microseconds. `Infinity` means no limit. */
export type Micros = number;

/** A fencing token, from 1 to 2^63 − 1. It increases with every grant of the same lock. */
export type Token = bigint;

/** The 128-bit identifier of one attempt to acquire a lease. */
export type Nonce = bigint;"
);

js_struct! {
    /// The identifier of one request. Pass it back with the reply.
    OpId: FromJs, ToJs { instance: u32, generation: u32, sequence: u32 }
}

js_enum! {
    /// Why a request failed, and whether the store may have executed it.
    Failure: FromJs, ToJs {
        /// It was not executed, because it never left this host.
        NotSent,
        /// It may have been executed: it was sent, but no response arrived.
        Unknown,
        /// It was not executed, because the store rejected it. If `permanent`, a retry cannot succeed.
        Refused { permanent: bool, retry_after: Option<Micros> },
    }
}

js_enum! {
    /// How long a grant is valid.
    Promised: FromJs, ToJs {
        /// For at least this TTL, counted from when the request was sent.
        Term { term = 0: Micros },
        /// As long as the session is alive.
        Session,
        /// As long as the queue entry is valid. Only in reply to `claim`.
        Place,
    }
}

js_enum! {
    /// A store's reply.
    Reply: FromJs, ToJs {
        /// `nonce` holds the lease. A reply to `acquire`, `enqueue` or `claim`.
        Granted { nonce: Nonce, token: Token, promise: Promised },
        /// Another client holds the lease. A reply to `acquire`.
        Busy { retry_after: Option<Micros>, holder: Option<Token> },
        /// `nonce` has an entry in the queue. A reply to `enqueue`; see `notYet` for `retryAfter`.
        Enqueued { nonce: Nonce, term: Micros, retry_after: Option<Micros> },
        /// The queue entry is not first yet. A reply to `claim`. A store that sends hints without a
        /// `watch` sets `retryAfter` to the time until the next poll.
        NotYet { retry_after: Option<Micros> },
        /// The lease or queue entry was extended by `term`. A reply to `renew`.
        Renewed { term: Micros },
        /// The store has no record of the nonce. A reply to `renew`, `claim` or `release`.
        Gone,
        /// The lease or queue entry was removed. A reply to `release` or `disconnect`.
        Released,
        /// The watch is established. A reply to `watch`.
        Watching,
    }
}

js_enum! {
    /// A request for a store. `term` is the requested TTL.
    Request: FromJs, ToJs {
        /// Acquire the lease if it is free or already belongs to `nonce`.
        Acquire { nonce: Nonce, term: Micros, block: bool },
        /// Join the queue, or acquire the lease if the queue is empty.
        Enqueue { nonce: Nonce, term: Micros },
        /// Acquire the lease if this queue entry is first.
        Claim { nonce: Nonce, term: Micros },
        /// Extend the lease or the queue entry. It must never create one.
        Renew { nonce: Nonce, term: Micros },
        /// Remove the lease or queue entry of `nonce`, and never another client's.
        Release { nonce: Nonce },
        /// Close the connection that `nonce` used.
        Disconnect { nonce: Nonce },
        /// Start delivering hints for this lock.
        Watch { nonce: Nonce },
        /// Stop delivering hints. There is no reply.
        Unwatch { nonce: Nonce },
    }
}

js_enum! {
    /// How long to wait while another client holds the lock.
    Wait: FromJs { Once, Until { until = 0: Instant }, Forever }
}

js_enum! {
    /// An input to a `Lease`: a command, a reply or a timer tick.
    Input: FromJs {
        /// `entropy` must be 128 fresh random bits. Never reuse them.
        Acquire { entropy: Entropy, wait: Wait },
        Release,
        Cancel,
        /// `asOf` is when the exchange that produced the reply began, if that was before the request
        /// was polled.
        Reply { op: OpId, reply: Reply, as_of: Option<Instant> },
        Failed { op: OpId, failure: Failure },
        /// The lock may have become free.
        Hint,
        SessionLost { nonce: Nonce },
        /// Time has passed.
        Tick,
    }
}

js_enum! {
    /// What keeps a held lease valid.
    Basis: ToJs {
        /// A TTL: no other client can hold the lease before `until`.
        Term { until: Instant },
        /// A session, which guarantees no minimum duration.
        Session { last_ok: Instant },
    }
}

js_strings! {
    /// Why a lease was lost.
    LossReason { Expired, Gone, SessionLost, SessionUnknown, ClockWentBack }
}

js_enum! {
    /// Why a lease was not acquired.
    DenyReason: ToJs {
        InUse,
        Busy,
        Failed { failure = 0: Failure },
        TooLate,
        Cancelled,
        SessionLost,
        ClockWentBack,
    }
}

js_enum! {
    /// An event for the application.
    Event: ToJs {
        Acquired { token: Token, basis: Basis },
        /// A renewal failed. It is retried, but after a permanent refusal only with `retryRefusals`.
        AtRisk,
        Recovered { basis: Basis },
        /// The lease is about to end and cannot recover. Stop the protected work before `until`.
        Stopping { until: Instant },
        Lost { reason: LossReason },
        Released { confirmed: bool },
        Denied { reason: DenyReason },
        /// The store has lost data. A fence that has seen a higher token will reject the new holder.
        TokenWentBack { seen: Token, got: Token },
        /// All clean-up at the store has finished.
        Closed,
    }
}

js_enum! {
    /// An output of a `Lease`.
    Output: ToJs {
        Event { generation: u32, event: Event },
        /// Send this request. Without a reply by `respondBy`, the machine assumes the failure
        /// `unknown`.
        Request { op: OpId, request = kind: Request, respond_by: Instant },
        /// There are no more outputs. Call `handle` when something happens, and at `until` at the
        /// latest.
        Wait { until = 0: Option<Instant> },
    }
}

js_struct! {
    /// The state of a held lease.
    Held: ToJs { token: Token, basis: Basis }
}

js_strings! {
    /// How clients wait for a held lock.
    Waiting { Poll, PollAndWatch, Queue, Block }
}

js_strings! {
    /// Whether a store's leases have a TTL or last as long as a session.
    Assurance { Term, Session }
}

js_struct! {
    /// The configuration of a state machine. Settings that are omitted or `undefined` take their
    /// defaults.
    struct Config: FromJs, ToJs {
        /// The TTL to request. Default: 30 s.
        term: Option<Micros>,
        /// How long before the deadline `stopping` is reported. Default: a tenth of the TTL, between
        /// 0.1 s and 5 s.
        grace: Option<Micros>,
        /// The largest difference between the rates of two clocks, in parts per million. Default:
        /// 1,000.
        drift: Option<u32>,
        /// The resolution of the store's clock. Default: 1 ms.
        quantum: Option<Micros>,
        /// A safety margin subtracted from every TTL. Default: 1 ms.
        margin: Option<Micros>,
        /// The timeout for one request. Default: a sixth of the TTL, at most 5 s.
        attempt_timeout: Option<Micros>,
        /// The shortest pause between polls while waiting. Default: 20 ms.
        poll_floor: Option<Micros>,
        /// The longest pause between polls while waiting. Default: 1 s.
        poll_ceiling: Option<Micros>,
        /// How clients wait for a held lock. Default: `poll`.
        waiting: Option<Waiting>,
        /// Whether the store's leases have a TTL (`term`) or last as long as a session. Default:
        /// `term`.
        assurance: Option<Assurance>,
        /// Whether renewals and releases are retried after a permanent refusal. Default: `false`, but
        /// `LockManager` turns it on, and so should other drivers.
        retry_refusals: Option<bool>,
    }
}
