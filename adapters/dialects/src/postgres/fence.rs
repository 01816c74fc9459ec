//! Fencing for data stored in PostgreSQL.
//!
//! A fence is a row with the highest token that a resource has seen. Send these statements in the
//! caller's transaction, before its writes. The row stays locked until the transaction ends, so no
//! newer holder can be installed between the check and the commit (S17). A new holder calls
//! [`install`] before its first read, and then sees every write that was admitted earlier (S18).
//!
//! The SQL equivalents are `SELECT tenure_install('orders', 34)` and
//! `SELECT tenure_admit('orders', 34)`, which raise [`STALE`](super::STALE) for a stale token.
//! Readers have `tenure_install_read` and `tenure_admit_read`.

use core::time::Duration;

use tenure_core::{Fence, ReadToken, StaleToken, Token};

use super::{error_codes::read, lease::millis, routing::on_primary};
pub use crate::sql::read_fence::ReadCheck;
use crate::sql::{Answer, Conversation, DialectError, Key, Statement, Step, lease::token};

/// Starts raising the fence of `resource` to `token`, so that lower tokens are refused. Any client
/// that may do this can lock all others out.
///
/// The server waits up to `timeout` (at least 1 ms) for an admitted write to commit. In the
/// caller's own transaction pass `None`, which uses the session's `lock_timeout`.
#[must_use]
pub fn install(
    resource: &[u8],
    token: Token,
    timeout: Option<Duration>,
) -> (FenceCheck, Step<'_, Verdict>) {
    let (key, step) = match Key::checked(resource) {
        Ok(key) => {
            let timeout = timeout.map_or(0, millis);
            let values = [key.into(), resource.into(), token.into(), timeout.into()];
            (key, Step::Send(Statement::new(include_str!("fence_raise.sql"), values)))
        }
        Err(error) => (Key::of(b""), Step::Done(Err(error))),
    };
    (FenceCheck { key, token, refused: false }, step)
}

/// Starts checking that a write with `token` is allowed. It waits like [`install`].
#[must_use]
pub fn admit(
    resource: &[u8],
    token: Token,
    timeout: Option<Duration>,
) -> (FenceCheck, Step<'_, Verdict>) {
    install(resource, token, timeout)
}

/// Starts installing a reader's token, so that the fence refuses earlier writers (S37). Commit it
/// before the first read. It waits like [`install`].
#[must_use]
pub fn install_read(
    resource: &[u8],
    token: ReadToken,
    timeout: Option<Duration>,
) -> (ReadCheck, Step<'_, Verdict>) {
    ReadCheck::start(resource, token, read, |key, token| {
        let values = [key.into(), resource.into(), token.into(), timeout.map_or(0, millis).into()];
        Statement::new(include_str!("fence_install_read.sql"), values)
    })
}

/// Starts checking that the fence has seen no writer after this reader. It changes nothing. Send it
/// in the same snapshot as the reads, or after them.
#[must_use]
pub fn admit_read(resource: &[u8], token: ReadToken) -> (ReadCheck, Step<'static, Verdict>) {
    ReadCheck::start(resource, token, read, |key, token| {
        Statement::new(
            on_primary!(include_str!("fence_admit_read.sql")),
            [key.into(), token.into()],
        )
    })
}

/// The result of a fence check. After [`StaleToken`], roll the transaction back.
pub type Verdict = Result<(), StaleToken>;

/// The operation started by [`install`] or [`admit`].
#[derive(Clone, Copy, Debug)]
pub struct FenceCheck {
    key: Key,
    token: Token,
    /// Whether the token was refused, so that the fence's higher token is now being read.
    refused: bool,
}

impl<'a> Conversation<'a> for FenceCheck {
    type Reply = Verdict;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Verdict> {
        match answer {
            Answer::Error(code) => Step::Done(Err(DialectError::Answered(read(code)))),
            // No row means that the token was refused. Read the higher one, for the error. The call
            // of `random()` keeps a proxy from answering from its cache.
            Answer::Done { .. } if !self.refused => {
                self.refused = true;
                Step::Send(Statement::new(
                    on_primary!(
                        "SELECT token FROM tenure_v1_fence WHERE key = $1::bytea AND random() >= 0"
                    ),
                    [self.key.into()],
                ))
            }
            Answer::Done { .. } => Step::Done(Err(DialectError::Garbled)),
            Answer::Row([cell]) => Step::Done(
                token(*cell).and_then(|seen| self.verdict(seen)).ok_or(DialectError::Garbled),
            ),
            Answer::Row(_) => Step::Done(Err(DialectError::Garbled)),
        }
    }
}

impl FenceCheck {
    /// Returns the verdict for the fence's token `seen`, or `None` if that contradicts the first
    /// statement's result.
    fn verdict(&self, seen: Token) -> Option<Verdict> {
        match (self.refused, Fence::restored(seen).install(self.token)) {
            (false, Ok(())) if seen == self.token => Some(Ok(())),
            (true, Err(stale)) => Some(Err(stale)),
            (_, Ok(()) | Err(_)) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::Cell;

    fn verdict(answers: &[Answer<'_>]) -> Result<Verdict, DialectError> {
        let (mut check, mut step) = admit(b"orders", Token::new(33).unwrap(), None);
        for answer in answers {
            assert!(matches!(step, Step::Send(_)), "{answer:?}");
            step = check.next(*answer);
        }
        let Step::Done(verdict) = step else { panic!("not done") };
        verdict
    }

    #[test]
    fn a_verdict_is_read() {
        let none = Answer::done(0, 0);
        let [same, newer, older] = [33, 34, 32].map(|token| [Cell::Integer(token)]);
        assert_eq!(verdict(&[Answer::Row(&same)]), Ok(Ok(())));
        let stale = verdict(&[none, Answer::Row(&newer)]).unwrap().unwrap_err();
        assert_eq!((stale.offered.get(), stale.highest.get()), (33, 34));
        for unexpected in [&newer, &older] {
            assert_eq!(verdict(&[Answer::Row(unexpected)]), Err(DialectError::Garbled));
        }
        assert_eq!(verdict(&[none, Answer::Row(&same)]), Err(DialectError::Garbled));
        assert_eq!(verdict(&[none, none]), Err(DialectError::Garbled));
        assert_eq!(verdict(&[Answer::Row(&[])]), Err(DialectError::Garbled));
    }
}
