//! Renews many leases with one statement and one commit.
//!
//! Leases whose rows are locked are skipped, so one lease cannot delay the others, and two batches
//! cannot deadlock.

use core::time::Duration;

use tenure_core::{Nonce, Reply};

use super::error_codes::read;
use crate::sql::{Answer, Cell, Conversation, DialectError, Key, Statement, Step, micros};

pub(super) const RENEW_MANY: &str = include_str!("renew_many.sql");

/// An encoded renewal: the lock's key, the nonce, and the TTL in microseconds.
pub type Renewal = [u8; 56];

/// Encodes the renewal of `lock` by `nonce` for another `term`.
///
/// # Errors
///
/// [`DialectError::NameTooLong`] and [`DialectError::TermOutOfRange`].
pub fn renewal(lock: &[u8], nonce: Nonce, term: Duration) -> Result<Renewal, DialectError> {
    let key = Key::checked(lock)?;
    let nonce = nonce.to_bytes();
    let term = micros(term)?.to_be_bytes();

    let mut renewal = [0; 56];
    let bytes = key.as_bytes().iter().chain(&nonce).chain(&term);
    for (slot, byte) in renewal.iter_mut().zip(bytes) {
        *slot = *byte;
    }
    Ok(renewal)
}

/// Starts renewing all `renewals`. `on_result` receives each result in order. `None` means that the
/// lease's row was locked; send its renewal alone with [`start`](super::lease::start).
#[must_use]
pub fn renew_many<K>(renewals: &[Renewal], on_result: K) -> (RenewMany<'_, K>, Step<'_, ()>)
where
    K: FnMut(Option<Reply>),
{
    let statement = Statement::new(RENEW_MANY, [renewals.as_flattened().into()]);
    (RenewMany { renewals, on_result }, Step::Send(statement))
}

/// The operation started by [`renew_many`].
#[derive(Clone, Copy, Debug)]
pub struct RenewMany<'r, K> {
    renewals: &'r [Renewal],
    on_result: K,
}

impl<'a, K: FnMut(Option<Reply>)> Conversation<'a> for RenewMany<'_, K> {
    type Reply = ();

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, ()> {
        let digits = match digits(answer, self.renewals.len()) {
            Ok(digits) => digits,
            Err(error) => return Step::Done(Err(error)),
        };
        for (renewal, digit) in self.renewals.iter().zip(digits) {
            (self.on_result)(outcome(*digit, Reply::Renewed { term: term(renewal) }));
        }
        Step::Done(Ok(()))
    }
}

/// Returns the server's result for a batch of `count` requests, which has one digit for each.
pub(super) fn digits(answer: Answer<'_>, count: usize) -> Result<&[u8], DialectError> {
    match answer {
        Answer::Error(code) => Err(DialectError::Answered(read(code))),
        Answer::Row(&[Cell::Text(digits)])
            if digits.len() == count && digits.iter().all(|digit| b"012".contains(digit)) =>
        {
            Ok(digits)
        }
        Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
    }
}

/// Reads a digit: 0 for a row that was skipped, 1 for `success`, and 2 for a lease that is gone.
pub(super) const fn outcome(digit: u8, success: Reply) -> Option<Reply> {
    match digit {
        b'1' => Some(success),
        b'2' => Some(Reply::Gone),
        _ => None,
    }
}

/// Returns the TTL of an encoded renewal, which is its last eight bytes.
fn term(renewal: &Renewal) -> Duration {
    let [.., a, b, c, d, e, f, g, h] = *renewal;
    Duration::from_micros(u64::from_be_bytes([a, b, c, d, e, f, g, h]))
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;
    use crate::sql::{ErrorCode, Value};

    const TTL: Duration = Duration::from_nanos(30_000_000_999);

    fn results(answer: Answer<'_>) -> Result<Vec<Option<Reply>>, DialectError> {
        let renewals =
            [&b"a"[..], b"b"].map(|lock| renewal(lock, Nonce::from_bytes([7; 16]), TTL).unwrap());
        let mut results = Vec::new();
        let (mut conversation, _) = renew_many(&renewals, |reply| results.push(reply));
        let Step::Done(result) = conversation.next(answer) else { panic!("more to send") };
        result.map(|()| results)
    }

    #[test]
    fn batch_is_sent_as_one_parameter() {
        let renewal = renewal(b"a", Nonce::from_bytes([7; 16]), TTL).unwrap();
        let renewals = [renewal, renewal];
        let (_, Step::Send(statement)) = renew_many(&renewals, |_| {}) else { panic!("not sent") };
        let one = [Key::of(b"a").as_bytes(), &[7; 16], &30_000_000_i64.to_be_bytes()].concat();
        assert!(statement.values().eq([Value::Bytes(&one.repeat(2))]));
    }

    #[test]
    fn each_lease_has_its_own_answer() {
        // Each digit is one lease's result: 0 for skipped, 1 for renewed, and 2 for gone.
        let renewed = Reply::Renewed { term: Duration::from_secs(30) };
        assert_eq!(results(Answer::Row(&[Cell::Text(b"10")])), Ok([Some(renewed), None].into()));
        assert_eq!(
            results(Answer::Row(&[Cell::Text(b"02")])),
            Ok([None, Some(Reply::Gone)].into())
        );
        for garbled in [&b""[..], b"1", b"1?", b"111"] {
            assert_eq!(results(Answer::Row(&[Cell::Text(garbled)])), Err(DialectError::Garbled));
        }
        assert_eq!(results(Answer::Row(&[Cell::Null])), Err(DialectError::Garbled));
        assert_eq!(results(Answer::done(0, 0)), Err(DialectError::Garbled));
        let refused = results(Answer::Error(ErrorCode::state(b"25006")));
        assert!(matches!(refused, Err(DialectError::Answered(_))), "{refused:?}");
    }

    #[test]
    fn invalid_renewal_is_rejected() {
        let refused = |lock, term| renewal(lock, Nonce::from_bytes([7; 16]), term).unwrap_err();
        assert_eq!(refused(&[b'x'; 4097], TTL), DialectError::NameTooLong);
        assert_eq!(refused(b"a", Duration::ZERO), DialectError::TermOutOfRange);
    }
}
