//! The outputs of the state machines as C types, and their conversions from the core's types.

use core::time::Duration;

use tenure_basis::*;
use tenure_core::{
    Basis, DenyReason, Event, Failure, Held, Instant, LossReason, NodeRequest, Nonce, OpId, Output,
    QuorumOutput, RequestKind,
};
use tenure_deny_reason::*;
use tenure_event_kind::*;
use tenure_loss_reason::*;
use tenure_output_kind::*;
use tenure_request_kind::*;

use crate::{
    TENURE_NEVER,
    input::{kinds, micros, tenure_failure, tenure_op, token},
    tenure_result::{self, TENURE_ERROR_UNSUPPORTED},
};

/// An output of a state machine. `kind` selects the valid field; the others are zero.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct tenure_output {
    /// A tenure_output_kind.
    pub kind: u32,
    /// TENURE_OUTPUT_EVENT: the event for your application.
    pub event: tenure_event,
    /// TENURE_OUTPUT_REQUEST: the request to send to the store.
    pub request: tenure_request,
    /// TENURE_OUTPUT_WAIT: call `handle` when something happens, and at this instant at the latest.
    pub until: u64,
}

#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_output_kind {
    /// There are no more outputs.
    TENURE_OUTPUT_WAIT = 1,
    TENURE_OUTPUT_EVENT = 2,
    TENURE_OUTPUT_REQUEST = 3,
}

/// An event for your application. Each field lists the kinds for which it is set.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct tenure_event {
    /// A tenure_event_kind.
    pub kind: u32,
    /// Numbers this machine's leases, starting at 1.
    pub generation: u32,
    /// ACQUIRED: the fencing token, to pass with every write. TOKEN_WENT_BACK: the token that was
    /// granted. LEADER_CHANGED: the leader's token, to send with every request to it, or 0 if no
    /// leader is known.
    pub token: u64,
    /// TOKEN_WENT_BACK: the highest token seen before.
    pub seen: u64,
    /// ACQUIRED, RECOVERED: a tenure_basis.
    pub basis: u32,
    /// LOST: a tenure_loss_reason. DENIED: a tenure_deny_reason.
    pub reason: u32,
    /// ACQUIRED, RECOVERED, STOPPING: the deadline, or 0 for a session lease.
    pub until: u64,
    /// ACQUIRED, RECOVERED, for a session lease: when the session was last known to be alive.
    pub last_ok: u64,
    /// DENIED with TENURE_DENY_FAILED: the failure.
    pub failure: tenure_failure,
    /// RELEASED: 1 if the store confirmed the release, or 0 if the lease is left to expire.
    pub confirmed: u32,
}

#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_event_kind {
    /// The lease is held.
    TENURE_EVENT_ACQUIRED = 1,
    /// A renewal failed. After a permanent refusal it is retried only with TENURE_RETRY_REFUSALS.
    TENURE_EVENT_AT_RISK = 2,
    /// A renewal succeeded after AT_RISK.
    TENURE_EVENT_RECOVERED = 3,
    /// The lease is about to end and cannot recover. Stop the protected work before `until`.
    TENURE_EVENT_STOPPING = 4,
    /// The lease was lost.
    TENURE_EVENT_LOST = 5,
    /// The release that you requested has finished.
    TENURE_EVENT_RELEASED = 6,
    /// The lease was not acquired.
    TENURE_EVENT_DENIED = 7,
    /// The store granted a token that is not higher than an earlier one, so it has lost data. A
    /// fence that has seen a higher token will reject this one.
    TENURE_EVENT_TOKEN_WENT_BACK = 8,
    /// All clean-up at the store has finished. The machine can be discarded or reused.
    TENURE_EVENT_CLOSED = 9,
    /// Elections: the leader or its value changed. The value is the one that came with your last
    /// TENURE_REPLY_SEEN.
    TENURE_EVENT_LEADER_CHANGED = 10,
}

/// What keeps a held lease valid.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_basis {
    /// A TTL: no other client can hold the lease before `until`.
    TENURE_BASIS_TERM = 1,
    /// A session, which may have ended without the client knowing yet.
    TENURE_BASIS_SESSION = 2,
}

/// Why a lease was lost.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_loss_reason {
    /// The deadline passed without a renewal.
    TENURE_LOSS_EXPIRED = 1,
    /// The store has no record of the lease.
    TENURE_LOSS_GONE = 2,
    /// The session has ended.
    TENURE_LOSS_SESSION_LOST = 3,
    /// The session stopped responding.
    TENURE_LOSS_SESSION_UNKNOWN = 4,
    /// Your clock went backwards.
    TENURE_LOSS_CLOCK_WENT_BACK = 5,
}

/// The reason of a loss that tenure_time_limit_poll() reports, in place of a tenure_loss_reason.
pub const TENURE_LOSS_TIME_LIMIT: u32 = 6;

/// Why a lease was not acquired.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_deny_reason {
    /// This machine is already acquiring or holding a lease, which is not affected.
    TENURE_DENY_IN_USE = 1,
    /// Another client held the lock for the whole wait.
    TENURE_DENY_BUSY = 2,
    /// The store did not respond or refused the request. See `failure`.
    TENURE_DENY_FAILED = 3,
    /// The grant arrived with too little of its TTL left.
    TENURE_DENY_TOO_LATE = 4,
    /// The caller cancelled the wait.
    TENURE_DENY_CANCELLED = 5,
    /// The session was lost before the grant.
    TENURE_DENY_SESSION_LOST = 6,
    /// Your clock went backwards.
    TENURE_DENY_CLOCK_WENT_BACK = 7,
}

/// A request for the store. A dialect function such as tenure_redis_encode() converts it to the
/// store's protocol.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct tenure_request {
    /// Identifies the request. Pass it back with the reply.
    pub op: tenure_op,
    /// A tenure_request_kind.
    pub kind: u32,
    /// The response deadline. After it, the machine assumes TENURE_FAILURE_UNKNOWN.
    pub respond_by: u64,
    /// Identifies the acquisition attempt, and so the holder, at the store.
    pub nonce: [u8; 16],
    /// ACQUIRE, ENQUEUE, CLAIM, RENEW, LOCK: the requested TTL, in microseconds.
    pub term: u64,
    /// ACQUIRE: 1 if the store may delay its response until the lock is free.
    pub block: u32,
    /// The number of responses that the dialect has processed. Do not change it.
    pub round: u32,
    /// Quorums: the index of the node to send it to, starting at 0.
    pub node: u32,
    /// PROCLAIM: the version of your value.
    pub edition: u32,
    /// LOCK, RAISE: the token that the lease gets if a majority of nodes accepts it. PROCLAIM: the
    /// leader's token.
    pub token: u64,
}

#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_request_kind {
    /// Acquire the lease if it is free or already belongs to this nonce. Reply: GRANTED or BUSY.
    TENURE_REQUEST_ACQUIRE = 1,
    /// Join the queue. Reply: ENQUEUED, or GRANTED if the queue was empty.
    TENURE_REQUEST_ENQUEUE = 2,
    /// Acquire the lease if this queue entry is first. Reply: GRANTED, NOT_YET or GONE.
    TENURE_REQUEST_CLAIM = 3,
    /// Extend the lease or the queue entry. Reply: RENEWED or GONE.
    TENURE_REQUEST_RENEW = 4,
    /// Remove the lease or queue entry of this nonce. Reply: RELEASED or GONE.
    TENURE_REQUEST_RELEASE = 5,
    /// Close the connection that this nonce used. Reply: RELEASED.
    TENURE_REQUEST_DISCONNECT = 6,
    /// Start delivering TENURE_INPUT_HINT for this lock. Reply: WATCHING.
    TENURE_REQUEST_WATCH = 7,
    /// Stop delivering hints. There is no reply.
    TENURE_REQUEST_UNWATCH = 8,
    /// Quorum nodes: make the nonce the owner unless another nonce is, and raise the node's counter
    /// to `token` if that is higher. Reply: LOCKED or BUSY.
    TENURE_REQUEST_LOCK = 9,
    /// Quorum nodes: raise the counter to `token` if the nonce is the owner and `token` is higher.
    /// Reply: RAISED, HIGHER or GONE.
    TENURE_REQUEST_RAISE = 10,
    /// Elections: publish your value. Reply: PROCLAIMED. The store refuses if the nonce does not
    /// hold the lease or has published a later edition.
    TENURE_REQUEST_PROCLAIM = 11,
    /// Elections: read the current leader and its value. Reply: SEEN.
    TENURE_REQUEST_LOOK = 12,
}

/// The state of a held lease.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct tenure_held {
    /// The fencing token, to pass with every write.
    pub token: u64,
    /// The deadline, or 0 for a session lease.
    pub until: u64,
    /// For a session lease: when the session was last known to be alive.
    pub last_ok: u64,
    /// A tenure_basis.
    pub basis: u32,
}

kinds!(tenure_request_kind {
    TENURE_REQUEST_ACQUIRE,
    TENURE_REQUEST_ENQUEUE,
    TENURE_REQUEST_CLAIM,
    TENURE_REQUEST_RENEW,
    TENURE_REQUEST_RELEASE,
    TENURE_REQUEST_DISCONNECT,
    TENURE_REQUEST_WATCH,
    TENURE_REQUEST_UNWATCH,
    TENURE_REQUEST_LOCK,
    TENURE_REQUEST_RAISE,
    TENURE_REQUEST_PROCLAIM,
    TENURE_REQUEST_LOOK,
});

impl From<Output> for tenure_output {
    fn from(output: Output) -> Self {
        match output {
            Output::Event { generation, event } => Self::event(generation, event),
            Output::Request { op, kind, respond_by } => Self {
                kind: TENURE_OUTPUT_REQUEST as u32,
                request: tenure_request::new(op, kind, respond_by),
                ..Self::default()
            },
            Output::Wait(until) => Self::wait(until),
        }
    }
}

impl tenure_output {
    pub(crate) fn event(generation: u32, event: Event) -> Self {
        let event = tenure_event { generation, ..event.into() };
        Self { kind: TENURE_OUTPUT_EVENT as u32, event, ..Self::default() }
    }

    pub(crate) fn wait(until: Option<Instant>) -> Self {
        let until = until.map_or(TENURE_NEVER, Instant::as_micros);
        Self { kind: TENURE_OUTPUT_WAIT as u32, until, ..Self::default() }
    }
}

impl From<Event> for tenure_event {
    fn from(event: Event) -> Self {
        let of = |kind| Self { kind: kind as u32, ..Self::default() };
        match event {
            Event::Acquired { token, basis } => {
                Self { token: token.get(), ..Self::with_basis(TENURE_EVENT_ACQUIRED, basis) }
            }
            Event::AtRisk => of(TENURE_EVENT_AT_RISK),
            Event::Recovered { basis } => Self::with_basis(TENURE_EVENT_RECOVERED, basis),
            Event::Stopping { until } => {
                Self { until: until.as_micros(), ..of(TENURE_EVENT_STOPPING) }
            }
            Event::Lost { reason: LossReason::TimeLimit } => {
                Self { reason: TENURE_LOSS_TIME_LIMIT, ..of(TENURE_EVENT_LOST) }
            }
            Event::Lost { reason } => Self { reason: loss(reason) as u32, ..of(TENURE_EVENT_LOST) },
            Event::Released { confirmed } => {
                Self { confirmed: confirmed.into(), ..of(TENURE_EVENT_RELEASED) }
            }
            Event::Denied { reason } => {
                let failure = if let DenyReason::Failed(failure) = reason {
                    failure.into()
                } else {
                    tenure_failure::default()
                };
                Self { reason: denial(reason) as u32, failure, ..of(TENURE_EVENT_DENIED) }
            }
            Event::TokenWentBack { seen, got } => {
                Self { seen: seen.get(), token: got.get(), ..of(TENURE_EVENT_TOKEN_WENT_BACK) }
            }
            Event::Closed | _ => of(TENURE_EVENT_CLOSED),
        }
    }
}

impl tenure_event {
    fn with_basis(kind: tenure_event_kind, basis: Basis) -> Self {
        let (basis, until, last_ok) = split_basis(basis);
        Self { kind: kind as u32, basis: basis as u32, until, last_ok, ..Self::default() }
    }
}

impl From<Held> for tenure_held {
    fn from(held: Held) -> Self {
        let (basis, until, last_ok) = split_basis(held.basis);
        Self { token: held.token.get(), until, last_ok, basis: basis as u32 }
    }
}

/// Returns the C fields `basis`, `until` and `last_ok`. The time that does not apply is 0.
pub(crate) fn split_basis(basis: Basis) -> (tenure_basis, u64, u64) {
    match basis {
        Basis::Term { until } => (TENURE_BASIS_TERM, until.as_micros(), 0),
        Basis::Session { last_ok } => (TENURE_BASIS_SESSION, 0, last_ok.as_micros()),
        _ => (TENURE_BASIS_SESSION, 0, 0),
    }
}

fn loss(reason: LossReason) -> tenure_loss_reason {
    match reason {
        LossReason::Expired => TENURE_LOSS_EXPIRED,
        LossReason::SessionLost => TENURE_LOSS_SESSION_LOST,
        LossReason::SessionUnknown => TENURE_LOSS_SESSION_UNKNOWN,
        LossReason::ClockWentBack => TENURE_LOSS_CLOCK_WENT_BACK,
        LossReason::Gone | _ => TENURE_LOSS_GONE,
    }
}

fn denial(reason: DenyReason) -> tenure_deny_reason {
    match reason {
        DenyReason::InUse => TENURE_DENY_IN_USE,
        DenyReason::Busy => TENURE_DENY_BUSY,
        DenyReason::TooLate => TENURE_DENY_TOO_LATE,
        DenyReason::Cancelled => TENURE_DENY_CANCELLED,
        DenyReason::SessionLost => TENURE_DENY_SESSION_LOST,
        DenyReason::ClockWentBack => TENURE_DENY_CLOCK_WENT_BACK,
        DenyReason::Failed(Failure::NotSent | Failure::Unknown | Failure::Refused { .. } | _)
        | _ => TENURE_DENY_FAILED,
    }
}

impl tenure_request {
    fn new(op: OpId, kind: RequestKind, respond_by: Instant) -> Self {
        let (c_kind, term) = match kind {
            RequestKind::Acquire { term, .. } => (TENURE_REQUEST_ACQUIRE, Some(term)),
            RequestKind::Enqueue { term, .. } => (TENURE_REQUEST_ENQUEUE, Some(term)),
            RequestKind::Claim { term, .. } => (TENURE_REQUEST_CLAIM, Some(term)),
            RequestKind::Renew { term, .. } => (TENURE_REQUEST_RENEW, Some(term)),
            RequestKind::Release { .. } => (TENURE_REQUEST_RELEASE, None),
            RequestKind::Disconnect { .. } => (TENURE_REQUEST_DISCONNECT, None),
            RequestKind::Watch { .. } => (TENURE_REQUEST_WATCH, None),
            RequestKind::Unwatch { .. } | _ => (TENURE_REQUEST_UNWATCH, None),
        };
        Self {
            op: op.into(),
            kind: c_kind as u32,
            respond_by: respond_by.as_micros(),
            nonce: kind.nonce().to_bytes(),
            term: term.map_or(0, micros),
            block: matches!(kind, RequestKind::Acquire { block: true, .. }).into(),
            ..Self::default()
        }
    }
}

impl From<QuorumOutput> for tenure_output {
    fn from(output: QuorumOutput) -> Self {
        match output {
            QuorumOutput::Event { generation, event } => Self::event(generation, event),
            QuorumOutput::Request { node, op, kind, respond_by } => Self {
                kind: TENURE_OUTPUT_REQUEST as u32,
                request: tenure_request {
                    node: node.into(),
                    op: op.into(),
                    respond_by: respond_by.as_micros(),
                    ..kind.into()
                },
                ..Self::default()
            },
            QuorumOutput::Wait(until) => Self::wait(until),
        }
    }
}

impl From<NodeRequest> for tenure_request {
    fn from(request: NodeRequest) -> Self {
        let of = |kind, nonce: Nonce| Self {
            kind: kind as u32,
            nonce: nonce.to_bytes(),
            ..Self::default()
        };
        match request {
            NodeRequest::Lock { nonce, term, guess } => {
                Self { term: micros(term), token: guess.get(), ..of(TENURE_REQUEST_LOCK, nonce) }
            }
            NodeRequest::Raise { nonce, token } => {
                Self { token: token.get(), ..of(TENURE_REQUEST_RAISE, nonce) }
            }
            NodeRequest::Renew { nonce, term } => {
                Self { term: micros(term), ..of(TENURE_REQUEST_RENEW, nonce) }
            }
            NodeRequest::Release { nonce } => of(TENURE_REQUEST_RELEASE, nonce),
            _ => Self::default(),
        }
    }
}

impl TryFrom<tenure_request> for RequestKind {
    type Error = tenure_result;

    fn try_from(request: tenure_request) -> Result<Self, tenure_result> {
        let nonce = Nonce::from_bytes(request.nonce);
        let term = Duration::from_micros(request.term);
        Ok(match tenure_request_kind::read(request.kind)? {
            TENURE_REQUEST_ACQUIRE => Self::Acquire { nonce, term, block: request.block != 0 },
            TENURE_REQUEST_ENQUEUE => Self::Enqueue { nonce, term },
            TENURE_REQUEST_CLAIM => Self::Claim { nonce, term },
            TENURE_REQUEST_RENEW => Self::Renew { nonce, term },
            TENURE_REQUEST_RELEASE => Self::Release { nonce },
            TENURE_REQUEST_DISCONNECT => Self::Disconnect { nonce },
            TENURE_REQUEST_WATCH => Self::Watch { nonce },
            TENURE_REQUEST_UNWATCH => Self::Unwatch { nonce },
            TENURE_REQUEST_LOCK
            | TENURE_REQUEST_RAISE
            | TENURE_REQUEST_PROCLAIM
            | TENURE_REQUEST_LOOK => return Err(TENURE_ERROR_UNSUPPORTED),
        })
    }
}

impl TryFrom<tenure_request> for NodeRequest {
    type Error = tenure_result;

    fn try_from(request: tenure_request) -> Result<Self, tenure_result> {
        let nonce = Nonce::from_bytes(request.nonce);
        let term = Duration::from_micros(request.term);
        Ok(match tenure_request_kind::read(request.kind)? {
            TENURE_REQUEST_LOCK => Self::Lock { nonce, term, guess: token(request.token)? },
            TENURE_REQUEST_RAISE => Self::Raise { nonce, token: token(request.token)? },
            TENURE_REQUEST_RENEW => Self::Renew { nonce, term },
            TENURE_REQUEST_RELEASE => Self::Release { nonce },
            TENURE_REQUEST_ACQUIRE
            | TENURE_REQUEST_ENQUEUE
            | TENURE_REQUEST_CLAIM
            | TENURE_REQUEST_DISCONNECT
            | TENURE_REQUEST_WATCH
            | TENURE_REQUEST_UNWATCH
            | TENURE_REQUEST_PROCLAIM
            | TENURE_REQUEST_LOOK => return Err(TENURE_ERROR_UNSUPPORTED),
        })
    }
}
