//! Parses the rows of a lease table, which have the same form on all servers.

use core::time::Duration;

use tenure_core::{Promise, Reply, RequestKind, Token};

use super::{Answer, Cell, Conversation, DialectError, ErrorCode, ErrorReply, Step, whole_micros};

/// An operation that reads the state of a lease.
#[derive(Clone, Copy, Debug)]
pub struct Inspect(pub(crate) fn(ErrorCode) -> ErrorReply);

/// The state of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Observation {
    /// The lock is free.
    Free,
    /// The lock is held.
    #[non_exhaustive]
    Held {
        /// The holder's token. If the lock is shared, the last token that a reader drew.
        token: Token,
        /// The time until the lease expires.
        remaining: Duration,
        /// Whether [readers](crate::readers) hold the lock.
        shared: bool,
    },
}

impl Observation {
    /// Returns the remaining TTL of the grant with `token`, which was renewed for `ttl` before this
    /// state was read. It counts from when the renewal was sent, and is `None` if the grant has
    /// ended.
    #[must_use]
    pub fn extended(self, token: Token, ttl: Duration) -> Option<Duration> {
        let Self::Held { token: holder, remaining, shared: false } = self else { return None };
        (holder == token).then(|| remaining.max(ttl))
    }
}

impl<'a> Conversation<'a> for Inspect {
    type Reply = Observation;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Observation> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered((self.0)(code))),
            Answer::Done { .. } => Ok(Observation::Free),
            Answer::Row(cells) => observation(cells).ok_or(DialectError::Garbled),
        })
    }
}

/// Parses the row that a write returns. It starts with 1 on success, followed by the token for a
/// grant. A refused acquire has 0, the holder's token and the remaining TTL.
pub(crate) fn reply(request: RequestKind, cells: &[Cell<'_>]) -> Option<Reply> {
    match (request, cells.first()?.integer()?, cells) {
        // A retry gets the same reply, and its TTL counts from the first request (D2).
        (RequestKind::Acquire { nonce, term, .. }, 1, [_, cell, _]) => Some(Reply::Granted {
            nonce,
            token: token(*cell)?,
            promise: Promise::Term(whole_micros(term)),
        }),
        (RequestKind::Acquire { .. }, 0, [_, holder, left]) => Some(Reply::Busy {
            retry_after: Some(time_left(*left)?),
            holder: Some(token(*holder)?),
        }),
        (RequestKind::Renew { term, .. }, 1, [_]) => {
            Some(Reply::Renewed { term: whole_micros(term) })
        }
        (RequestKind::Release { .. }, 1, [_, ..]) => Some(Reply::Released),
        _ => None,
    }
}

/// Parses the row of a held lease: its token, its remaining TTL, and optionally whether it is
/// shared.
pub(crate) fn observation(cells: &[Cell<'_>]) -> Option<Observation> {
    let (holder, left, shared) = match cells {
        [holder, left] => (holder, left, false),
        [holder, left, shared] => (holder, left, shared.integer() == Some(1)),
        _ => return None,
    };
    Some(Observation::Held { token: token(*holder)?, remaining: time_left(*left)?, shared })
}

/// Parses a remaining TTL in microseconds. A negative one counts as zero: it occurs because the
/// server reads its clock twice.
pub(crate) fn time_left(cell: Cell<'_>) -> Option<Duration> {
    Some(Duration::from_micros(u64::try_from(cell.integer()?).unwrap_or(0)))
}

pub(crate) fn token(cell: Cell<'_>) -> Option<Token> {
    Token::new(u64::try_from(cell.integer()?).ok()?)
}
