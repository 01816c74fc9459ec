//! Acquires that respect and make reservations, which are long waiters' claims to the next grant. A
//! waiter's [`Seniority`] is its ID and how long it has waited, and that type has the rules.
//!
//! A reservation is a row of `tenure_v1_lease`, because every client may write to that table.
//!
//! | Column | Value |
//! | --- | --- |
//! | `key` | The lock's key with its last bit flipped, which is the hash of no known name |
//! | `name` | `tenure:next` |
//! | `token` | The token of the grant that it follows, so the next grant ends it without a write |
//! | `nonce` | The waiter's ID, the start of its wait, and the expiry; `NULL` once cancelled |
//! | `expires_at` | `-infinity`, so that it is never listed as a lock, and pruning removes it |
//!
//! The three parts of `nonce` have 8 bytes each, and the times are binary `timestamptz`.

use core::{slice, time::Duration};

use tenure_core::{Nonce, Refusal, Reply, RequestKind, Seniority};

use super::{
    batches,
    error_codes::read,
    lease::{self, Lease, RELEASE, RENEW, millis},
};
use crate::{
    compact::compact,
    sql::{Answer, Cell, Conversation, DialectError, Key, Statement, Step},
};

/// The statements for a driver that prepares them in advance, beside those of leases and batches.
pub const STATEMENTS: &[&str] = &[ACQUIRE_UNLESS_RESERVED];

/// The acquire of a caller that has not waited long, which includes every uncontended acquire. It
/// respects reservations but makes none. Only the statement for batches makes them, and it is more
/// expensive.
const ACQUIRE_UNLESS_RESERVED: &str =
    compact!(concat!("WITH ", include_str!("reservation_check.sql"), include_str!("acquire.sql")));
const CANCEL: &str = compact!(include_str!("reservation_cancel.sql"));

/// Holds the values that a statement borrows.
#[derive(Debug, Default)]
pub struct Buffer(Option<(batches::Acquire, batches::Waiter)>);

/// The operation started by [`start`]. It sends one statement.
#[derive(Clone, Copy, Debug)]
pub struct InTurn<'a>(Form<'a>);

#[derive(Clone, Copy, Debug)]
enum Form<'a> {
    Single(Lease),
    BatchOfOne(&'a batches::Acquire),
}

/// Starts a waiter's `request`. An `Acquire` asks for `lock`, and an `Unwatch` cancels the waiter's
/// reservation. Any other request is as in [`lease::start`].
#[must_use]
pub fn start<'a>(
    lock: &'a [u8],
    request: RequestKind,
    seniority: Option<Seniority>,
    timeout: Duration,
    buffer: &'a mut Buffer,
) -> (InTurn<'a>, Step<'a, Reply>) {
    let single = |(lease, step)| (InTurn(Form::Single(lease)), step);
    match (request, seniority) {
        (RequestKind::Acquire { nonce, term, block: false }, Some(waiter))
            if waiter.has_waited_long() =>
        {
            let acquire = match batches::acquire(lock, nonce, term, 0) {
                Ok(acquire) => acquire,
                Err(error) => return single((Lease(request), Step::Done(Err(error)))),
            };
            let (acquire, waiter) = buffer.0.insert((acquire, batches::waiter(seniority)));

            let acquires = slice::from_ref(acquire);
            let statement =
                batches::acquire_statement(acquires, slice::from_ref(waiter), lock, timeout);
            (InTurn(Form::BatchOfOne(acquire)), Step::Send(statement))
        }
        (RequestKind::Unwatch { nonce }, Some(waiter)) => {
            single(cancel(lock, nonce, waiter, timeout))
        }
        (_, Some(_)) => {
            single(Lease::start([ACQUIRE_UNLESS_RESERVED, RENEW, RELEASE], lock, request, timeout))
        }
        (_, None) => single(lease::start(lock, request, timeout)),
    }
}

/// Returns the cause of a waiter's `reply`, if that is [`Reply::Busy`].
///
/// A reply without a holder shows that the lock was free when the statement began. The waiter may also
/// have lost a race for it, but its next poll then finds the winner.
#[must_use]
pub const fn refusal(reply: Reply) -> Refusal {
    if let Reply::Busy { retry_after: None, holder: None } = reply {
        Refusal::Reserved
    } else {
        Refusal::Held
    }
}

/// Starts cancelling the waiter's reservation. Its reply is read like that of a release.
fn cancel(
    lock: &[u8],
    nonce: Nonce,
    waiter: Seniority,
    timeout: Duration,
) -> (Lease, Step<'static, Reply>) {
    let values = [Key::of(lock).into(), waiter.id.cast_signed().into(), millis(timeout).into()];
    (Lease(RequestKind::Release { nonce }), Step::Send(Statement::new(CANCEL, values)))
}

impl<'a> Conversation<'a> for InTurn<'_> {
    type Reply = Reply;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Reply> {
        let acquire = match &mut self.0 {
            Form::Single(lease) => return lease.next(answer),
            Form::BatchOfOne(acquire) => acquire,
        };
        let result = match answer {
            Answer::Error(code) => return Step::Done(Err(DialectError::Answered(read(code)))),
            Answer::Row(&[Cell::Text(result)]) => result.try_into().ok(),
            Answer::Row(_) | Answer::Done { .. } => None,
        };
        Step::Done(result.and_then(|it| batches::reply(acquire, it)).ok_or(DialectError::Garbled))
    }
}
