//! A fence stored as a record that holds the highest token seen.
//!
//! A new holder calls [`install`] before its first read, and [`admit`] before each write. Neither
//! is atomic with a write to another system. For an item in the same store, keep the token in the
//! item, check it with [`verdict`], and replace the item under its version.

use tenure_core::{Fence, StaleToken, Token};

use super::{Answer, Operation, Record, Step};

/// The result of a fence check.
pub type Verdict = Result<(), StaleToken>;

/// Starts raising the fence to `token`, so that lower tokens are refused. Any caller with write
/// access can lock others out this way.
#[must_use]
pub const fn install(token: Token) -> (FenceCheck, Step<Verdict>) {
    (FenceCheck { token, verdict: Ok(()) }, Step::Send(Operation::Read))
}

/// Starts checking `token`, and raises the fence to it if it is accepted.
#[must_use]
pub const fn admit(token: Token) -> (FenceCheck, Step<Verdict>) {
    install(token)
}

/// Checks `token` against the `highest` token that a resource has seen.
///
/// # Errors
///
/// [`StaleToken`] if `highest` is greater.
pub fn verdict(highest: Option<Token>, token: Token) -> Verdict {
    highest.map_or_else(Fence::new, Fence::restored).admit(token)
}

/// A fence check in progress.
#[derive(Clone, Copy, Debug)]
pub struct FenceCheck {
    token: Token,
    /// The result if the write in flight succeeds.
    verdict: Verdict,
}

impl FenceCheck {
    /// Handles the response. If another client wrote first, the record is read again.
    ///
    /// The record is replaced even if it has this token already: a read may be stale, and only a
    /// conditional write proves that it was not. A record that rejects [`Token::MIN`] is written
    /// back unchanged for the same reason, because a [period's record](tenure_core::PeriodCheck) is
    /// read by offering that token.
    #[must_use]
    pub fn next(&mut self, answer: Answer) -> Step<Verdict> {
        let raised = Record { token: Some(self.token), holder: None };
        match answer {
            Answer::Found(record, version, _) => {
                self.verdict = verdict(record.token, self.token);
                match self.verdict {
                    Ok(()) => Step::Send(Operation::Replace(raised, version)),
                    Err(_) if self.token == Token::MIN => {
                        Step::Send(Operation::Replace(record, version))
                    }
                    stale => Step::Done(Ok(stale)),
                }
            }
            Answer::Missing => {
                self.verdict = Ok(());
                Step::Send(Operation::Create(raised))
            }
            Answer::Written(_) => Step::Done(Ok(self.verdict)),
            Answer::Changed => Step::Send(Operation::Read),
            Answer::Failed(error) => Step::Done(Err(error)),
        }
    }
}

/// Starts setting the fence to `new` if its token is `expected`. The result is whether it was set.
///
/// Use it only for a [period's record](tenure_core::Role::Done). Lowering any other fence admits
/// former holders again.
#[must_use]
pub const fn reset(expected: Token, new: Token) -> (Reset, Step<bool>) {
    (Reset { expected, new }, Step::Send(Operation::Read))
}

/// A [`reset`] in progress.
#[derive(Clone, Copy, Debug)]
pub struct Reset {
    expected: Token,
    new: Token,
}

impl Reset {
    /// Handles the response. If another client wrote first, the record is read again.
    #[must_use]
    pub fn next(self, answer: Answer) -> Step<bool> {
        match answer {
            Answer::Found(record, version, _) if record.token == Some(self.expected) => {
                let reset = Record { token: Some(self.new), holder: None };
                Step::Send(Operation::Replace(reset, version))
            }
            Answer::Found(..) | Answer::Missing => Step::Done(Ok(false)),
            Answer::Written(_) => Step::Done(Ok(true)),
            Answer::Changed => Step::Send(Operation::Read),
            Answer::Failed(error) => Step::Done(Err(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use super::{super::DialectError, *};
    use crate::http::Version;

    fn token(number: u64) -> Token {
        Token::new(number).unwrap()
    }

    #[test]
    fn fence_is_raised_by_a_conditional_write() {
        let version = Version::read("7").unwrap();
        let at = |number| Record { token: Some(token(number)), holder: None };
        let found = |number| Answer::Found(at(number), version, Duration::ZERO);
        let (mut check, step) = admit(token(34));
        assert_eq!(step, Step::Send(Operation::Read));
        assert_eq!(check.next(Answer::Missing), Step::Send(Operation::Create(at(34))));
        assert_eq!(check.next(Answer::Changed), Step::Send(Operation::Read));
        let raise = Step::Send(Operation::Replace(at(34), version));
        for seen in [33, 34] {
            assert_eq!(check.next(found(seen)), raise);
        }
        assert_eq!(check.next(Answer::Written(version)), Step::Done(Ok(Ok(()))));
        let stale = Fence::restored(token(35)).admit(token(34));
        assert_eq!(check.next(found(35)), Step::Done(Ok(stale)));
        assert_eq!(
            check.next(Answer::Failed(DialectError::Denied)),
            Step::Done(Err(DialectError::Denied))
        );
    }

    #[test]
    fn the_lowest_token_is_rejected_only_by_a_record_that_a_write_confirms() {
        let old = Version::read("7").unwrap();
        let new = Version::read("8").unwrap();
        let at = |number| Record { token: Some(token(number)), holder: None };
        let found = |number, version| Answer::Found(at(number), version, Duration::ZERO);
        let (mut check, _) = admit(Token::MIN);
        assert_eq!(check.next(found(34, old)), Step::Send(Operation::Replace(at(34), old)));
        assert_eq!(check.next(Answer::Changed), Step::Send(Operation::Read));
        assert_eq!(check.next(found(35, new)), Step::Send(Operation::Replace(at(35), new)));
        let stale = Fence::restored(token(35)).admit(Token::MIN);
        assert_eq!(check.next(Answer::Written(new)), Step::Done(Ok(stale)));
    }

    #[test]
    fn a_reset_that_another_write_overtakes_compares_again() {
        let version = Version::read("7").unwrap();
        let at = |number| Record { token: Some(token(number)), holder: None };
        let found = |number| Answer::Found(at(number), version, Duration::ZERO);
        let (reset, _) = reset(token(34), token(5));
        assert_eq!(reset.next(found(34)), Step::Send(Operation::Replace(at(5), version)));
        assert_eq!(reset.next(Answer::Changed), Step::Send(Operation::Read));
        assert_eq!(reset.next(found(35)), Step::Done(Ok(false)));
    }
}
