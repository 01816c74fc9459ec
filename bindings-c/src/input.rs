//! The inputs of the state machines as C types, and their conversions to the core's types.
//!
//! In these names, a *term* is a TTL, a *hint* is a wake-up, and a *place* is an entry in a queue.

use core::time::Duration;

use tenure_core::{
    Failure, Input, Instant, NodeReply, Nonce, OpId, Promise, QuorumInput, Reply, Token, Wait,
};
use tenure_failure_kind::*;
use tenure_input_kind::*;
use tenure_promise::*;
use tenure_reply_kind::*;

use crate::{
    TENURE_NEVER,
    tenure_result::{
        self, TENURE_ERROR_NO_SUCH_VALUE, TENURE_ERROR_TOKEN, TENURE_ERROR_UNSUPPORTED,
    },
};

/// An input to a state machine. `kind` selects the fields that are read; set the others to zero.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct tenure_input {
    /// A tenure_input_kind.
    pub kind: u32,
    /// REPLY, FAILED: the `op` of the request.
    pub op: tenure_op,
    /// ACQUIRE: 16 fresh random bytes. Never reuse them, on any host. All zeros is refused with
    /// TENURE_ERROR_NO_SUCH_VALUE.
    pub entropy: [u8; 16],
    /// ACQUIRE: the instant at which to stop waiting for another holder. Use 0 to not wait, or
    /// TENURE_NEVER to wait indefinitely.
    pub until: u64,
    /// REPLY: the store's reply.
    pub reply: tenure_reply,
    /// FAILED: why there is no reply.
    pub failure: tenure_failure,
    /// SESSION_LOST: the attempt whose session ended.
    pub nonce: [u8; 16],
}

#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_input_kind {
    /// Acquire the lease.
    TENURE_INPUT_ACQUIRE = 1,
    /// Release the lease, or stop waiting for it.
    TENURE_INPUT_RELEASE = 2,
    /// The store replied. A dialect function such as tenure_redis_decode() writes this input.
    TENURE_INPUT_REPLY = 3,
    /// A request failed.
    TENURE_INPUT_FAILED = 4,
    /// The lock may have become free. Hints may be lost, repeated or late.
    TENURE_INPUT_HINT = 5,
    /// The session of a nonce has ended.
    TENURE_INPUT_SESSION_LOST = 6,
    /// Time has passed.
    TENURE_INPUT_TICK = 7,
    /// Elections: you have a new value. It is published at once if you lead, and otherwise when you
    /// are elected.
    TENURE_INPUT_PROCLAIM = 8,
    /// Elections: start reporting leader changes. An observer does not have to be a candidate.
    TENURE_INPUT_OBSERVE = 9,
}

/// A store's reply. Each field lists the kinds for which it is read.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct tenure_reply {
    /// A tenure_reply_kind.
    pub kind: u32,
    /// GRANTED: a tenure_promise.
    pub promise: u32,
    /// GRANTED, ENQUEUED, LOCKED, SEEN: the attempt that owns the lease or queue entry.
    pub nonce: [u8; 16],
    /// GRANTED: the fencing token. BUSY: the holder's token, or 0. SEEN: the leader's token, or 0
    /// if there is no leader. From a quorum node: its counter, or 0.
    pub token: u64,
    /// GRANTED with TENURE_PROMISE_TERM, ENQUEUED, RENEWED, LOCKED: the granted TTL, in
    /// microseconds.
    pub term: u64,
    /// BUSY, SEEN: the holder's remaining TTL, or TENURE_NEVER if the store does not report it.
    pub retry_after: u64,
    /// When the exchange that produced this reply began, if that was before the request was polled;
    /// otherwise TENURE_NEVER. It can only make a deadline earlier.
    pub as_of: u64,
    /// LOCKED: 1 if the token was higher than the node's counter, which was raised to it.
    pub accepted: u32,
    /// SEEN: the version of the leader's value.
    pub edition: u32,
}

#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_reply_kind {
    /// The nonce holds the lease.
    TENURE_REPLY_GRANTED = 1,
    /// Another client holds the lease.
    TENURE_REPLY_BUSY = 2,
    /// The nonce has an entry in the queue.
    TENURE_REPLY_ENQUEUED = 3,
    /// The queue entry is not first yet.
    TENURE_REPLY_NOT_YET = 4,
    /// The lease or queue entry was extended.
    TENURE_REPLY_RENEWED = 5,
    /// The store has no record of the nonce.
    TENURE_REPLY_GONE = 6,
    /// The lease or queue entry was removed.
    TENURE_REPLY_RELEASED = 7,
    /// The watch is established.
    TENURE_REPLY_WATCHING = 8,
    /// Quorum nodes: the nonce is the owner.
    TENURE_REPLY_LOCKED = 9,
    /// Quorum nodes: the counter was raised to the token.
    TENURE_REPLY_RAISED = 10,
    /// Quorum nodes: the counter was already at or above the token.
    TENURE_REPLY_HIGHER = 11,
    /// Elections: the value was published.
    TENURE_REPLY_PROCLAIMED = 12,
    /// Elections: the current leader, if there is one.
    TENURE_REPLY_SEEN = 13,
}

/// How long a grant is valid.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_promise {
    /// For the reply's `term`.
    TENURE_PROMISE_TERM = 1,
    /// As long as the session is alive.
    TENURE_PROMISE_SESSION = 2,
    /// As long as the queue entry is valid.
    TENURE_PROMISE_PLACE = 3,
}

/// Why a request failed.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct tenure_failure {
    /// A tenure_failure_kind.
    pub kind: u32,
    /// REFUSED: 1 if a retry cannot succeed. With TENURE_RETRY_REFUSALS, a renewal or a release is
    /// retried all the same.
    pub permanent: u32,
    /// REFUSED: how long to wait before a retry, in microseconds, or TENURE_NEVER if the store does
    /// not say.
    pub retry_after: u64,
}

/// Whether the store may have executed a failed request.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_failure_kind {
    /// It was not executed, because it never left this host.
    TENURE_FAILURE_NOT_SENT = 1,
    /// It may have been executed: it was sent, but no response arrived.
    TENURE_FAILURE_UNKNOWN = 2,
    /// It was not executed, because the store rejected it.
    TENURE_FAILURE_REFUSED = 3,
}

/// Defines `read` for an enum, which converts a number from C and rejects an unknown one.
macro_rules! kinds {
    ($kind:ident { $($value:ident),+ $(,)? }) => {
        impl $kind {
            pub(crate) fn read(number: u32) -> Result<Self, crate::tenure_result> {
                let all = [$(Self::$value),+];
                let found = all.into_iter().find(|kind| *kind as u32 == number);
                found.ok_or(crate::tenure_result::TENURE_ERROR_NO_SUCH_VALUE)
            }
        }
    };
}
pub(crate) use kinds;

kinds!(tenure_input_kind {
    TENURE_INPUT_ACQUIRE,
    TENURE_INPUT_RELEASE,
    TENURE_INPUT_REPLY,
    TENURE_INPUT_FAILED,
    TENURE_INPUT_HINT,
    TENURE_INPUT_SESSION_LOST,
    TENURE_INPUT_TICK,
    TENURE_INPUT_PROCLAIM,
    TENURE_INPUT_OBSERVE,
});
kinds!(tenure_reply_kind {
    TENURE_REPLY_GRANTED,
    TENURE_REPLY_BUSY,
    TENURE_REPLY_ENQUEUED,
    TENURE_REPLY_NOT_YET,
    TENURE_REPLY_RENEWED,
    TENURE_REPLY_GONE,
    TENURE_REPLY_RELEASED,
    TENURE_REPLY_WATCHING,
    TENURE_REPLY_LOCKED,
    TENURE_REPLY_RAISED,
    TENURE_REPLY_HIGHER,
    TENURE_REPLY_PROCLAIMED,
    TENURE_REPLY_SEEN,
});
kinds!(tenure_promise { TENURE_PROMISE_TERM, TENURE_PROMISE_SESSION, TENURE_PROMISE_PLACE });
kinds!(tenure_failure_kind {
    TENURE_FAILURE_NOT_SENT,
    TENURE_FAILURE_UNKNOWN,
    TENURE_FAILURE_REFUSED,
});

pub(crate) fn token(number: u64) -> Result<Token, tenure_result> {
    Token::new(number).ok_or(TENURE_ERROR_TOKEN)
}

/// Rejects all zeros, which is what a field holds if the caller forgot to fill it. Two clients that
/// sent the same bytes would both hold the lock.
fn entropy(bytes: [u8; 16]) -> Result<[u8; 16], tenure_result> {
    (bytes != [0; 16]).then_some(bytes).ok_or(TENURE_ERROR_NO_SUCH_VALUE)
}

pub(crate) const fn wait(until: u64) -> Wait {
    match until {
        0 => Wait::Once,
        TENURE_NEVER => Wait::Forever,
        until => Wait::Until(Instant::from_micros(until)),
    }
}

/// Converts a time or a duration from C, where `TENURE_NEVER` means that there is none.
pub(crate) fn unless_never(number: u64) -> Option<u64> {
    (number != TENURE_NEVER).then_some(number)
}

impl TryFrom<tenure_input> for Input {
    type Error = tenure_result;

    fn try_from(input: tenure_input) -> Result<Self, tenure_result> {
        let op = input.op.into();
        Ok(match tenure_input_kind::read(input.kind)? {
            TENURE_INPUT_ACQUIRE => {
                Self::Acquire { entropy: entropy(input.entropy)?, wait: wait(input.until) }
            }
            TENURE_INPUT_RELEASE => Self::Release,
            TENURE_INPUT_REPLY => Self::Reply {
                op,
                reply: input.reply.try_into()?,
                as_of: unless_never(input.reply.as_of).map(Instant::from_micros),
            },
            TENURE_INPUT_FAILED => Self::Failed { op, failure: input.failure.try_into()? },
            TENURE_INPUT_HINT => Self::Hint,
            TENURE_INPUT_SESSION_LOST => {
                Self::SessionLost { nonce: Nonce::from_bytes(input.nonce) }
            }
            TENURE_INPUT_TICK => Self::Tick,
            TENURE_INPUT_PROCLAIM | TENURE_INPUT_OBSERVE => return Err(TENURE_ERROR_UNSUPPORTED),
        })
    }
}

impl tenure_input {
    /// Returns the input that reports the outcome of the request `op`.
    pub(crate) fn outcome(
        op: tenure_op,
        outcome: Result<impl Into<tenure_reply>, Failure>,
    ) -> Self {
        match outcome {
            Ok(reply) => {
                Self { kind: TENURE_INPUT_REPLY as u32, op, reply: reply.into(), ..Self::default() }
            }
            Err(failure) => Self {
                kind: TENURE_INPUT_FAILED as u32,
                op,
                failure: failure.into(),
                ..Self::default()
            },
        }
    }
}

impl Default for tenure_reply {
    fn default() -> Self {
        Self {
            kind: 0,
            promise: 0,
            nonce: [0; 16],
            token: 0,
            term: 0,
            retry_after: TENURE_NEVER,
            as_of: TENURE_NEVER,
            accepted: 0,
            edition: 0,
        }
    }
}

impl TryFrom<tenure_reply> for Reply {
    type Error = tenure_result;

    fn try_from(reply: tenure_reply) -> Result<Self, tenure_result> {
        let nonce = Nonce::from_bytes(reply.nonce);
        let term = Duration::from_micros(reply.term);
        let retry_after = unless_never(reply.retry_after).map(Duration::from_micros);
        Ok(match tenure_reply_kind::read(reply.kind)? {
            TENURE_REPLY_GRANTED => Self::Granted {
                nonce,
                token: token(reply.token)?,
                promise: match tenure_promise::read(reply.promise)? {
                    TENURE_PROMISE_TERM => Promise::Term(term),
                    TENURE_PROMISE_SESSION => Promise::Session,
                    TENURE_PROMISE_PLACE => Promise::Place,
                },
            },
            TENURE_REPLY_BUSY => Self::Busy { retry_after, holder: Token::new(reply.token) },
            TENURE_REPLY_ENQUEUED => Self::Enqueued { nonce, term, retry_after },
            TENURE_REPLY_NOT_YET => Self::NotYet { retry_after },
            TENURE_REPLY_RENEWED => Self::Renewed { term },
            TENURE_REPLY_GONE => Self::Gone,
            TENURE_REPLY_RELEASED => Self::Released,
            TENURE_REPLY_WATCHING => Self::Watching,
            TENURE_REPLY_LOCKED
            | TENURE_REPLY_RAISED
            | TENURE_REPLY_HIGHER
            | TENURE_REPLY_PROCLAIMED
            | TENURE_REPLY_SEEN => return Err(TENURE_ERROR_UNSUPPORTED),
        })
    }
}

impl TryFrom<tenure_input> for QuorumInput {
    type Error = tenure_result;

    fn try_from(input: tenure_input) -> Result<Self, tenure_result> {
        let op = input.op.into();
        Ok(match tenure_input_kind::read(input.kind)? {
            TENURE_INPUT_ACQUIRE => {
                Self::Acquire { entropy: entropy(input.entropy)?, wait: wait(input.until) }
            }
            TENURE_INPUT_RELEASE => Self::Release,
            TENURE_INPUT_REPLY => Self::Reply { op, reply: input.reply.try_into()? },
            TENURE_INPUT_FAILED => Self::Failed { op, failure: input.failure.try_into()? },
            TENURE_INPUT_HINT => Self::Hint,
            TENURE_INPUT_TICK => Self::Tick,
            TENURE_INPUT_SESSION_LOST | TENURE_INPUT_PROCLAIM | TENURE_INPUT_OBSERVE => {
                return Err(TENURE_ERROR_UNSUPPORTED);
            }
        })
    }
}

impl TryFrom<tenure_reply> for NodeReply {
    type Error = tenure_result;

    fn try_from(reply: tenure_reply) -> Result<Self, tenure_result> {
        let nonce = Nonce::from_bytes(reply.nonce);
        let term = Duration::from_micros(reply.term);
        let counter = Token::new(reply.token);
        Ok(match tenure_reply_kind::read(reply.kind)? {
            TENURE_REPLY_LOCKED => {
                Self::Locked { nonce, term, accepted: reply.accepted != 0, counter }
            }
            TENURE_REPLY_BUSY => Self::Busy {
                retry_after: unless_never(reply.retry_after).map(Duration::from_micros),
                counter,
            },
            TENURE_REPLY_RAISED => Self::Raised,
            TENURE_REPLY_HIGHER => Self::Higher { counter: token(reply.token)? },
            TENURE_REPLY_RENEWED => Self::Renewed { term },
            TENURE_REPLY_GONE => Self::Gone,
            TENURE_REPLY_RELEASED => Self::Released,
            TENURE_REPLY_GRANTED
            | TENURE_REPLY_ENQUEUED
            | TENURE_REPLY_NOT_YET
            | TENURE_REPLY_WATCHING
            | TENURE_REPLY_PROCLAIMED
            | TENURE_REPLY_SEEN => return Err(TENURE_ERROR_UNSUPPORTED),
        })
    }
}

impl From<Reply> for tenure_reply {
    fn from(reply: Reply) -> Self {
        let of = |kind| Self { kind: kind as u32, ..Self::default() };
        match reply {
            Reply::Granted { nonce, token, promise } => {
                let (promise, term) = match promise {
                    Promise::Term(term) => (TENURE_PROMISE_TERM, micros(term)),
                    Promise::Place => (TENURE_PROMISE_PLACE, 0),
                    Promise::Session | _ => (TENURE_PROMISE_SESSION, 0),
                };
                Self {
                    nonce: nonce.to_bytes(),
                    token: token.get(),
                    promise: promise as u32,
                    term,
                    ..of(TENURE_REPLY_GRANTED)
                }
            }
            Reply::Busy { retry_after, holder } => Self {
                retry_after: retry_after.map_or(TENURE_NEVER, micros),
                token: holder.map_or(0, Token::get),
                ..of(TENURE_REPLY_BUSY)
            },
            Reply::Enqueued { nonce, term, retry_after } => Self {
                nonce: nonce.to_bytes(),
                term: micros(term),
                retry_after: retry_after.map_or(TENURE_NEVER, micros),
                ..of(TENURE_REPLY_ENQUEUED)
            },
            Reply::NotYet { retry_after } => Self {
                retry_after: retry_after.map_or(TENURE_NEVER, micros),
                ..of(TENURE_REPLY_NOT_YET)
            },
            Reply::Renewed { term } => Self { term: micros(term), ..of(TENURE_REPLY_RENEWED) },
            Reply::Released => of(TENURE_REPLY_RELEASED),
            Reply::Watching => of(TENURE_REPLY_WATCHING),
            Reply::Gone | _ => of(TENURE_REPLY_GONE),
        }
    }
}

impl From<NodeReply> for tenure_reply {
    fn from(reply: NodeReply) -> Self {
        let of = |kind| Self { kind: kind as u32, ..Self::default() };
        let or_zero = |counter: Option<Token>| counter.map_or(0, Token::get);
        match reply {
            NodeReply::Locked { nonce, term, accepted, counter } => Self {
                nonce: nonce.to_bytes(),
                term: micros(term),
                accepted: accepted.into(),
                token: or_zero(counter),
                ..of(TENURE_REPLY_LOCKED)
            },
            NodeReply::Busy { retry_after, counter } => Self {
                retry_after: retry_after.map_or(TENURE_NEVER, micros),
                token: or_zero(counter),
                ..of(TENURE_REPLY_BUSY)
            },
            NodeReply::Raised => of(TENURE_REPLY_RAISED),
            NodeReply::Higher { counter } => {
                Self { token: counter.get(), ..of(TENURE_REPLY_HIGHER) }
            }
            NodeReply::Renewed { term } => Self { term: micros(term), ..of(TENURE_REPLY_RENEWED) },
            NodeReply::Released => of(TENURE_REPLY_RELEASED),
            NodeReply::Gone | _ => of(TENURE_REPLY_GONE),
        }
    }
}

impl TryFrom<tenure_failure> for Failure {
    type Error = tenure_result;

    fn try_from(failure: tenure_failure) -> Result<Self, tenure_result> {
        Ok(match tenure_failure_kind::read(failure.kind)? {
            TENURE_FAILURE_NOT_SENT => Self::NotSent,
            TENURE_FAILURE_UNKNOWN => Self::Unknown,
            TENURE_FAILURE_REFUSED => Self::Refused {
                permanent: failure.permanent != 0,
                retry_after: unless_never(failure.retry_after).map(Duration::from_micros),
            },
        })
    }
}

impl From<Failure> for tenure_failure {
    fn from(failure: Failure) -> Self {
        let of = |kind| Self { kind: kind as u32, ..Self::default() };
        match failure {
            Failure::NotSent => of(TENURE_FAILURE_NOT_SENT),
            Failure::Refused { permanent, retry_after } => Self {
                permanent: permanent.into(),
                retry_after: retry_after.map_or(TENURE_NEVER, micros),
                ..of(TENURE_FAILURE_REFUSED)
            },
            Failure::Unknown | _ => of(TENURE_FAILURE_UNKNOWN),
        }
    }
}

/// The identifier of one request.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct tenure_op {
    pub instance: u32,
    pub generation: u32,
    pub sequence: u32,
}

impl From<OpId> for tenure_op {
    fn from(OpId { instance, generation, sequence }: OpId) -> Self {
        Self { instance, generation, sequence }
    }
}

impl From<tenure_op> for OpId {
    fn from(tenure_op { instance, generation, sequence }: tenure_op) -> Self {
        Self { instance, generation, sequence }
    }
}

/// Converts a duration to microseconds. It saturates just below `TENURE_NEVER`, which means "none".
pub(crate) fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(TENURE_NEVER).min(TENURE_NEVER - 1)
}
