//! Rejects a stale holder's writes to MySQL or MariaDB.
//!
//! A fence is a row with the highest token that a resource has seen. Send the statement in the
//! write's transaction, first: the row stays locked until the transaction ends. A new holder calls
//! [`install`] before its first read, and then sees all admitted writes. Under `REPEATABLE READ`,
//! the transaction must not have read anything earlier.
//!
//! In plain SQL:
//!
//! ```sql
//! INSERT INTO tenure_v1_fence (key_hash, name, token)
//! VALUES (UNHEX(SHA2('orders', 256)), key_hash, 1), (UNHEX(SHA2('orders', 256)), key_hash, 1)
//! ON DUPLICATE KEY UPDATE name = IF(name = key_hash, 'orders', key_hash),
//!     token = LAST_INSERT_ID(GREATEST(token, 34));
//! SELECT LAST_INSERT_ID() = 34;
//! ```
//!
//! A result of 0 means that the token 34 is stale, and the transaction must be rolled back.
//!
//! The statement writes the row twice: it replaces the name with the key, and then restores it.
//! Galera locks a row on one node only, and detects a conflict with another node only if the
//! transaction has changed that row. Changing the token instead could overflow.

use tenure_core::{Fence, ReadToken, StaleToken, Token};

use super::error_codes::read;
pub use crate::sql::read_fence::ReadCheck;
use crate::sql::{Answer, Conversation, DialectError, Key, Statement, Step};

/// Starts raising the fence of `resource` to `token`, so that lower tokens are refused. Any user
/// who may do this can lock out all others.
#[must_use]
pub fn install(resource: &[u8], token: Token) -> (FenceCheck, Step<'_, Verdict>) {
    let step = match Key::checked(resource) {
        Ok(key) => {
            let values = [key.into(), key.into(), resource.into(), token.into()];
            Step::Send(Statement::new(include_str!("fence_raise.sql"), values))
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

/// Starts installing a reader's token, so that the fence refuses earlier writers (S37). Commit it
/// before the first read.
#[must_use]
pub fn install_read(resource: &[u8], token: ReadToken) -> (ReadCheck, Step<'_, Verdict>) {
    ReadCheck::start(resource, token, read, |key, token| {
        let token = token.into();
        let values = [key.into(), resource.into(), token, token, token, token, token];
        Statement::new(include_str!("fence_install_read.sql"), values)
    })
}

/// Starts checking that the fence has seen no writer after this reader. It changes nothing. Send it
/// in the same snapshot as the reads, or after them.
#[must_use]
pub fn admit_read(resource: &[u8], token: ReadToken) -> (ReadCheck, Step<'static, Verdict>) {
    ReadCheck::start(resource, token, read, |key, token| {
        Statement::new(include_str!("fence_admit_read.sql"), [token.into(), key.into()])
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
            Answer::Done { last_id, .. } => self.verdict(last_id).ok_or(DialectError::Garbled),
            Answer::Row(_) => Err(DialectError::Garbled),
        })
    }
}

impl FenceCheck {
    /// Compares the token with the fence's value after the statement, which is `last_id`. Returns
    /// `None` if that is lower, which the statement rules out.
    fn verdict(&self, last_id: u64) -> Option<Verdict> {
        let highest = Token::new(last_id)?;
        (highest >= self.0).then(|| Fence::restored(highest).admit(self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(answer: Answer<'_>) -> Result<Verdict, DialectError> {
        let (mut check, Step::Send(_)) = admit(b"orders", Token::new(33).unwrap()) else {
            panic!("nothing to send")
        };
        let Step::Done(verdict) = check.next(answer) else { panic!("not done") };
        verdict
    }

    #[test]
    fn a_verdict_is_read() {
        // The token is 33. The last insert ID is the fence's value, and the number of changed rows
        // makes no difference.
        for changed in 0..3 {
            assert_eq!(verdict(Answer::done(changed, 33)), Ok(Ok(())));
            let stale = verdict(Answer::done(changed, 34)).unwrap().unwrap_err();
            assert_eq!((stale.offered.get(), stale.highest.get()), (33, 34));
            for unexpected in [0, 32, u64::MAX] {
                assert_eq!(verdict(Answer::done(changed, unexpected)), Err(DialectError::Garbled));
            }
        }
        assert_eq!(verdict(Answer::Row(&[])), Err(DialectError::Garbled));
    }
}
