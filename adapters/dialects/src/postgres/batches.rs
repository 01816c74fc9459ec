//! Acquires or releases many leases with one statement and one commit.
//!
//! A name may occur several times in a batch. Acquires lock their rows in the order of their keys,
//! and releases skip locked rows, so batches cannot deadlock. See also
//! [`renewals`](super::renewals).

use core::time::Duration;

use tenure_core::{Nonce, Promise, Reply, Seniority, Token};

use super::{
    error_codes::read,
    lease::millis,
    renewals::{RENEW_MANY, digits, outcome},
};
use crate::compact::compact;
use crate::sql::{Answer, Cell, Conversation, DialectError, Key, Statement, Step, micros};

/// The statements for batches, renewals included, for a driver that prepares them in advance.
pub const STATEMENTS: &[&str] = &[ACQUIRE_MANY, RENEW_MANY, RELEASE_MANY];

const ACQUIRE_MANY: &str = compact!(include_str!("acquire_many.sql"));
const RELEASE_MANY: &str = compact!(include_str!("release_many.sql"));

/// An encoded acquire: the lock's key, the nonce, the TTL in microseconds, and the offset and length
/// of the name.
pub type Acquire = [u8; 64];

/// An encoded release: the lock's key and the nonce.
pub type Release = [u8; 48];

/// An encoded [`Seniority`]: the waiter's ID, and its age and the TTL of its reservation in ms.
#[doc(hidden)]
pub type Waiter = [u8; 24];

/// The server's result for one acquire: whether its nonce holds the lease, the holder's token or 0,
/// and the remaining microseconds.
type Acquired = [u8; 17];

// The offsets of the fields in an `Acquire` and in an `Acquired`.
const ACQUIRE_NONCE_AT: usize = 32;
const ACQUIRE_TTL_AT: usize = 48;
const RESULT_TOKEN_AT: usize = 1;
const RESULT_REMAINING_AT: usize = 9;

/// Encodes an acquire of `lock`, whose name starts at `offset` in the batch's names.
///
/// # Errors
///
/// [`DialectError::NameTooLong`] and [`DialectError::TermOutOfRange`].
pub fn acquire(
    lock: &[u8],
    nonce: Nonce,
    term: Duration,
    offset: usize,
) -> Result<Acquire, DialectError> {
    let key = Key::checked(lock)?;
    let term = micros(term)?.to_be_bytes();
    let int =
        |number| i32::try_from(number).map(i32::to_be_bytes).or(Err(DialectError::NameTooLong));
    Ok(pack(&[key.as_bytes(), &nonce.to_bytes(), &term, &int(offset)?, &int(lock.len())?]))
}

/// Encodes a release of `lock`.
///
/// # Errors
///
/// [`DialectError::NameTooLong`].
pub fn release(lock: &[u8], nonce: Nonce) -> Result<Release, DialectError> {
    Ok(pack(&[Key::checked(lock)?.as_bytes(), &nonce.to_bytes()]))
}

/// Encodes an acquire's seniority. Zeros stand for a caller that ignores reservations.
#[doc(hidden)]
#[must_use]
pub fn waiter(seniority: Option<Seniority>) -> Waiter {
    let Some(seniority) = seniority else { return Waiter::default() };
    let age = u64::from(seniority.age_ms).to_be_bytes();
    pack(&[&seniority.id.to_be_bytes(), &age, &seniority.reservation_ms().to_be_bytes()])
}

/// Starts all `acquires`, whose concatenated lock names are `names`. `on_result` receives each
/// reply in order. Of several acquires of one free lock, the first is granted. `waiters` has the
/// [`waiter`] of each acquire, or is empty if none of them waits.
///
/// The whole batch fails if a row stays locked for longer than `row_timeout` (at least 1 ms).
#[must_use]
pub fn acquire_many<'a, K: FnMut(Reply)>(
    acquires: &'a [Acquire],
    waiters: &'a [Waiter],
    names: &'a [u8],
    row_timeout: Duration,
    on_result: K,
) -> (AcquireMany<'a, K>, Step<'a, ()>) {
    let statement = acquire_statement(acquires, waiters, names, row_timeout);
    (AcquireMany { acquires, on_result }, Step::Send(statement))
}

pub(super) fn acquire_statement<'a>(
    acquires: &'a [Acquire],
    waiters: &'a [Waiter],
    names: &'a [u8],
    row_timeout: Duration,
) -> Statement<'a> {
    let acquires = acquires.as_flattened().into();
    let waiters = waiters.as_flattened().into();
    Statement::new(ACQUIRE_MANY, [acquires, names.into(), millis(row_timeout).into(), waiters])
}

/// Starts all `releases`. `on_result` receives each result in order. `None` means that the lease's
/// row was locked; send its release alone with [`start`](super::lease::start).
#[must_use]
pub fn release_many<K>(releases: &[Release], on_result: K) -> (ReleaseMany<K>, Step<'_, ()>)
where
    K: FnMut(Option<Reply>),
{
    (ReleaseMany { count: releases.len(), on_result }, Step::Send(release_statement(releases)))
}

#[inline(never)] // Keeps the text near the statements whose parts it repeats, where it compresses.
fn release_statement(releases: &[Release]) -> Statement<'_> {
    Statement::new(RELEASE_MANY, [releases.as_flattened().into()])
}

/// The operation started by [`acquire_many`].
#[derive(Clone, Copy, Debug)]
pub struct AcquireMany<'r, K> {
    acquires: &'r [Acquire],
    on_result: K,
}

impl<'a, K: FnMut(Reply)> Conversation<'a> for AcquireMany<'_, K> {
    type Reply = ();

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, ()> {
        let (results, rest): (&[Acquired], _) = match answer {
            Answer::Error(code) => return Step::Done(Err(DialectError::Answered(read(code)))),
            Answer::Row(&[Cell::Text(results)]) => results.as_chunks(),
            Answer::Row(_) | Answer::Done { .. } => return Step::Done(Err(DialectError::Garbled)),
        };
        let replies = || self.acquires.iter().zip(results).map(|(sent, got)| reply(sent, got));
        if results.len() != self.acquires.len()
            || !rest.is_empty()
            || replies().any(|reply| reply.is_none())
        {
            return Step::Done(Err(DialectError::Garbled));
        }

        for reply in replies().flatten() {
            (self.on_result)(reply);
        }
        Step::Done(Ok(()))
    }
}

/// The operation started by [`release_many`].
#[derive(Clone, Copy, Debug)]
pub struct ReleaseMany<K> {
    count: usize,
    on_result: K,
}

impl<'a, K: FnMut(Option<Reply>)> Conversation<'a> for ReleaseMany<K> {
    type Reply = ();

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, ()> {
        let digits = match digits(answer, self.count) {
            Ok(digits) => digits,
            Err(error) => return Step::Done(Err(error)),
        };
        for digit in digits {
            (self.on_result)(outcome(*digit, Reply::Released));
        }
        Step::Done(Ok(()))
    }
}

pub(super) fn reply(acquire: &Acquire, result: &Acquired) -> Option<Reply> {
    let number = |bytes: &[u8], at| Some(i64::from_be_bytes(*bytes.get(at..)?.first_chunk()?));
    let duration = |micros: i64| Duration::from_micros(micros.max(0).unsigned_abs());
    let token = u64::try_from(number(result, RESULT_TOKEN_AT)?).ok()?;
    match result.first()? {
        1 => Some(Reply::Granted {
            nonce: Nonce::from_bytes(*acquire.get(ACQUIRE_NONCE_AT..)?.first_chunk()?),
            token: Token::new(token)?,
            promise: Promise::Term(duration(number(acquire, ACQUIRE_TTL_AT)?)),
        }),
        // Without a token, the lock is reserved, or another session took it after the statement had
        // begun.
        0 => Some(Reply::Busy {
            retry_after: (token != 0).then_some(duration(number(result, RESULT_REMAINING_AT)?)),
            holder: Token::new(token),
        }),
        _ => None,
    }
}

fn pack<const N: usize>(fields: &[&[u8]]) -> [u8; N] {
    let mut packed = [0; N];
    let bytes = fields.iter().copied().flatten();
    for (slot, byte) in packed.iter_mut().zip(bytes) {
        *slot = *byte;
    }
    packed
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    const NONCE: Nonce = Nonce::from_bytes([7; 16]);
    const TTL: Duration = Duration::from_secs(30);

    fn replies(results: &[u8]) -> (Result<(), DialectError>, Vec<Reply>) {
        let acquires = [acquire(b"a", NONCE, TTL, 0).unwrap(); 2];
        let mut replies = Vec::new();
        let (mut conversation, _) =
            acquire_many(&acquires, &[], b"a", TTL, |one| replies.push(one));
        let Step::Done(result) = conversation.next(Answer::Row(&[Cell::Text(results)])) else {
            panic!("more to send")
        };
        (result, replies)
    }

    fn result(granted: u8, token: i64, left: i64) -> Acquired {
        pack(&[&[granted], &token.to_be_bytes(), &left.to_be_bytes()])
    }

    #[test]
    fn each_acquire_has_its_own_reply() {
        let token = Token::new(34).unwrap();
        let granted = Reply::Granted { nonce: NONCE, token, promise: Promise::Term(TTL) };
        let busy = |retry_after, holder| Reply::Busy { retry_after, holder };
        for (second, expected) in [
            (result(0, 34, 1_500), busy(Some(Duration::from_micros(1_500)), Some(token))),
            (result(0, 34, -2), busy(Some(Duration::ZERO), Some(token))),
            (result(0, 0, 0), busy(None, None)),
        ] {
            let results = [result(1, 34, 5), second].concat();
            assert_eq!(replies(&results), (Ok(()), [granted, expected].into()));
        }
    }

    #[test]
    fn a_malformed_answer_grants_nothing() {
        let good = result(1, 34, 5);
        for rest in [
            &[][..],
            &result(1, 0, 5),
            &result(1, -1, 5),
            &result(2, 34, 5),
            &[&good[..], &[0]].concat(),
            &[good, good].concat(),
        ] {
            assert_eq!(replies(&[&good, rest].concat()), (Err(DialectError::Garbled), Vec::new()));
        }
    }
}
