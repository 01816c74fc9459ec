//! A semaphore's permit in one statement: a slot, and a [shared](super::shared) lease of the name.
//!
//! A release notifies [`CHANNEL`](super::CHANNEL) just as a release of the slot's own lock would.

use core::time::Duration;

use tenure_core::{PermitLease, PermitReply, PermitRequest, Reply, RequestKind, SlotGrant};

use super::{error_codes::read, lease::millis};
use crate::{
    compact::compact,
    sql::{
        Answer, Cell, Conversation, DialectError, NAME_MAX, Statement, Step,
        lease::{reply, time_left, token},
        micros,
    },
};

/// The statements, for a driver that prepares them.
pub const STATEMENTS: [&str; 3] = [ACQUIRE, RENEW, RELEASE];

const ACQUIRE: &str = compact!(include_str!("permit_acquire.sql"));
const RENEW: &str = compact!(include_str!("permit_renew.sql"));
const RELEASE: &str = compact!(include_str!("permit_release.sql"));

/// The longest suffix that is added to a semaphore's name to name its other locks, such as
/// `~turnstile`, `~queue~128` or `~slot~127`.
const SUFFIX_LEN: usize = 10;

/// The first cell of an acquire's row if the permit is not available.
const BUSY: i64 = 0;

/// The first cell of an acquire's row if another client took the chosen slot at the same time.
const LOST_RACE: i64 = 2;

/// Starts executing `request` for the semaphore `lock`, like [`lease::start`](super::lease::start).
///
/// The result is `None` if another client took the chosen slot at the same time. Other slots may be
/// free, so start again with `repeats`, which is 0 at first, increased by one. That ends after at
/// most one repeat for each slot.
#[must_use]
pub fn start(
    lock: &[u8],
    request: PermitRequest,
    timeout: Duration,
    repeats: u32,
) -> (Permit, Step<'_, Option<PermitReply>>) {
    let step = match statement(lock, request, timeout) {
        Ok(statement) => Step::Send(statement),
        Err(error) => Step::Done(Err(error)),
    };
    (Permit { request: request.kind, may_repeat: repeats < request.limit }, step)
}

/// The operation started by [`start`]. It sends one statement.
#[derive(Clone, Copy, Debug)]
pub struct Permit {
    request: RequestKind,
    may_repeat: bool,
}

impl<'a> Conversation<'a> for Permit {
    type Reply = Option<PermitReply>;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Self::Reply> {
        let acquires = matches!(self.request, RequestKind::Acquire { .. });
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row(cells) if acquires => self.acquired(cells).ok_or(DialectError::Garbled),
            Answer::Row(cells) => reply(self.request, cells)
                .map(|reply| Some(reply.into()))
                .ok_or(DialectError::Garbled),
            Answer::Done { .. } if acquires => Err(DialectError::Garbled),
            Answer::Done { .. } => Ok(Some(Reply::Gone.into())),
        })
    }
}

impl Permit {
    /// Parses an acquire's row. Returns `None` if it is malformed, and `Some(None)` if the acquire
    /// must be repeated.
    fn acquired(&self, cells: &[Cell<'_>]) -> Option<Option<PermitReply>> {
        let &[outcome, shared_token, number, slot_token, left] = cells else { return None };
        Some(match outcome.integer()? {
            LOST_RACE if self.may_repeat => None,
            BUSY | LOST_RACE => {
                Some(Reply::Busy { retry_after: time_left(left), holder: None }.into())
            }
            _ => {
                let number = number.integer()?.try_into().ok()?;
                let slot = Some(SlotGrant { number, token: token(slot_token)? });
                let reply = reply(self.request, &[outcome, shared_token, left])?;
                Some(PermitReply { reply, slot })
            }
        })
    }
}

fn statement(
    lock: &[u8],
    request: PermitRequest,
    timeout: Duration,
) -> Result<Statement<'_>, DialectError> {
    if lock.len() > NAME_MAX - SUFFIX_LEN {
        return Err(DialectError::NameTooLong);
    }

    let PermitRequest { kind, limit, first, count, holds_queue, .. } = request;
    let lock = lock.into();
    let nonce = kind.nonce().into();
    let slot_nonce = PermitLease::slot_nonce(kind.nonce()).into();
    let timeout = millis(timeout).into();
    let number = |it: u32| i64::from(it).into();

    if let RequestKind::Acquire { term, block: false, .. } = kind {
        let ttl = micros(term)?.into();
        let queue = number(holds_queue.into());
        let params = [lock, nonce, ttl, timeout, number(limit), number(first), queue, slot_nonce];
        Ok(Statement::new(ACQUIRE, params))
    } else if let RequestKind::Renew { term, .. } = kind {
        let ttl = micros(term)?.into();
        Ok(Statement::new(RENEW, [lock, nonce, ttl, timeout, number(first), slot_nonce]))
    } else if let RequestKind::Release { .. } = kind {
        // Release the one known slot, or else whichever slot has the nonce.
        let [low, high] = if count == 1 { [first; 2] } else { [0, limit.saturating_sub(1)] };
        Ok(Statement::new(RELEASE, [lock, nonce, timeout, number(low), number(high), slot_nonce]))
    } else {
        Err(DialectError::Unsupported)
    }
}
