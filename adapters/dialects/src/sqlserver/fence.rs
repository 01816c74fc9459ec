//! Rejects a stale holder's writes to SQL Server.
//!
//! A fence is a row with the highest token that a resource has seen. Send the batch in the write's
//! transaction, first: the row stays locked until the transaction ends, and an error rolls it back.
//! A new holder calls [`install`] before its first read, and then sees all admitted writes.
//!
//! In plain SQL, use `dbo.tenure_install` and `dbo.tenure_admit`, which throw
//! [`STALE`](super::STALE).

use tenure_core::{Fence, ReadToken, StaleToken, Token};

use super::error_codes::read;
pub use crate::sql::read_fence::ReadCheck;
use crate::sql::{Answer, Conversation, DialectError, Key, Statement, Step, lease::token};

/// Starts raising the fence of `resource` to `token`, so that lower tokens are refused. Any user
/// who may do this can lock out all others.
#[must_use]
pub fn install(resource: &[u8], token: Token) -> (FenceCheck, Step<'_, Verdict>) {
    let step = match Key::checked(resource) {
        Ok(key) => {
            let values = [key.into(), resource.into(), token.into()];
            Step::Send(Statement::new(RAISE, values))
        }
        Err(error) => Step::Done(Err(error)),
    };
    (FenceCheck(token), step)
}

/// Starts checking that a write with `token` is allowed.
#[must_use]
pub fn admit(resource: &[u8], token: Token) -> (FenceCheck, Step<'_, Verdict>) {
    install(resource, token)
}

/// Raises a fence, and selects the highest token seen.
pub const RAISE: &str = include_str!("fence_raise.sql");

/// Starts installing a reader's token, so that the fence refuses earlier writers (S37). Commit it
/// before the first read.
#[must_use]
pub fn install_read(resource: &[u8], token: ReadToken) -> (ReadCheck, Step<'_, Verdict>) {
    ReadCheck::start(resource, token, read, |key, token| {
        let text =
            concat!(include_str!("fence_install_read.sql"), include_str!("fence_admit_read.sql"));
        Statement::new(text, [key.into(), token.into(), resource.into()])
    })
}

/// Starts checking that the fence has seen no writer after this reader. It changes nothing. Send it
/// in the same snapshot as the reads, or after them.
#[must_use]
pub fn admit_read(resource: &[u8], token: ReadToken) -> (ReadCheck, Step<'static, Verdict>) {
    ReadCheck::start(resource, token, read, |key, token| {
        Statement::new(include_str!("fence_admit_read.sql"), [key.into(), token.into()])
    })
}

/// The result of a fence check. After [`StaleToken`], roll the transaction back.
pub type Verdict = Result<(), StaleToken>;

/// A fence check in progress.
#[derive(Clone, Copy, Debug)]
pub struct FenceCheck(Token);

impl<'a> Conversation<'a> for FenceCheck {
    type Reply = Verdict;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Verdict> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row([cell]) => {
                token(*cell).and_then(|highest| self.verdict(highest)).ok_or(DialectError::Garbled)
            }
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

impl FenceCheck {
    /// Compares the token with the fence's value after the batch. Returns `None` if that is lower,
    /// which the batch rules out.
    fn verdict(&self, highest: Token) -> Option<Verdict> {
        (highest >= self.0).then(|| Fence::restored(highest).admit(self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::Cell;

    #[test]
    fn a_verdict_is_read() {
        let verdict = |answer| match admit(b"orders", Token::new(33).unwrap()).0.next(answer) {
            Step::Done(verdict) => verdict,
            Step::Send(_) => panic!("not done"),
        };
        let [same, newer, older] = [33, 34, 32].map(|token| [Cell::Integer(token)]);
        assert_eq!(verdict(Answer::Row(&same)), Ok(Ok(())));
        let stale = verdict(Answer::Row(&newer)).unwrap().unwrap_err();
        assert_eq!((stale.offered.get(), stale.highest.get()), (33, 34));
        for unexpected in [Answer::Row(&older), Answer::Row(&[]), Answer::done(1, 33)] {
            assert_eq!(verdict(unexpected), Err(DialectError::Garbled), "{unexpected:?}");
        }
    }
}
