//! Fencing for page blobs: an older holder's writes are refused once a newer token is installed.
//!
//! The fence is the blob's sequence number, which the service compares atomically with each write.
//! A new holder calls [`install`] before its first read. A [`write`](write()) does not raise the
//! number.

use tenure_core::{Fence, StaleToken, Token};

use super::{Answer, DialectError, Operation, Step};

/// Starts raising the sequence number to `token`, so that lower tokens are refused. Any caller with
/// write access can lock others out this way.
#[must_use]
pub const fn install(token: Token) -> (FenceCheck, Step<Verdict>) {
    (FenceCheck { token, refused: false }, Step::Send(Operation::Raise { token }))
}

/// Starts writing pages, atomically with a check of `token`. `range` is the first and the last
/// byte: whole pages of 512 bytes, and at most 4 MiB.
#[must_use]
pub const fn write(token: Token, range: (u64, u64)) -> (FenceCheck, Step<Verdict>) {
    (FenceCheck { token, refused: false }, Step::Send(Operation::Write { token, range }))
}

/// The result of a fence check.
pub type Verdict = Result<(), StaleToken>;

/// A fence check in progress.
#[derive(Clone, Copy, Debug)]
pub struct FenceCheck {
    token: Token,
    /// Whether the service has refused the write because of its token.
    refused: bool,
}

impl FenceCheck {
    /// Handles the response, and returns the next step.
    #[must_use]
    pub fn next(&mut self, answer: Answer<'_>) -> Step<Verdict> {
        Step::Done(match (answer.status, answer.code()) {
            (200, _) => self.installed(answer),
            (201, _) => Ok(Ok(())),
            (412, "SequenceNumberConditionNotMet") if !self.refused => {
                self.refused = true;
                // Raising to a stale token changes nothing, but returns the current sequence
                // number, which the error needs.
                return Step::Send(Operation::Raise { token: self.token });
            }
            // 412 is LeaseIdMissing: the blob is a lock's.
            (404 | 412, _) | (_, "InvalidBlobType") => Err(DialectError::NoSequenceNumber),
            _ => Err(DialectError::of(answer)),
        })
    }

    fn installed(&self, answer: Answer<'_>) -> Result<Verdict, DialectError> {
        let number = answer.header("x-ms-blob-sequence-number").and_then(|text| text.parse().ok());
        let highest = number.and_then(Token::new).ok_or(DialectError::NoSequenceNumber)?;
        let verdict = Fence::restored(highest).install(self.token);
        // Another client lowered the sequence number after the write was refused.
        if self.refused && verdict.is_ok() { Err(DialectError::Answered(412)) } else { Ok(verdict) }
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    const REFUSED: &str = "412\nx-ms-error-code: SequenceNumberConditionNotMet";

    fn token(number: u64) -> Token {
        Token::new(number).unwrap()
    }

    fn verdict(
        (mut check, mut step): (FenceCheck, Step<Verdict>),
        answers: &[&str],
    ) -> Result<Verdict, DialectError> {
        for answer in answers {
            assert!(matches!(step, Step::Send(_)), "{answer}");
            step = check.next(Answer::read(answer));
        }
        match step {
            Step::Done(verdict) => verdict,
            Step::Send(operation) => panic!("no answer to {operation}"),
        }
    }

    #[test]
    fn requests_let_the_service_compare_the_token() {
        let sent = |step| match step {
            Step::Send(operation) => Operation::to_string(&operation),
            Step::Done(verdict) => panic!("{verdict:?}"),
        };
        let raise = "PUT comp=properties\nx-ms-sequence-number-action: max\n\
                     x-ms-blob-sequence-number: 34\n";
        assert!(sent(install(token(34)).1).starts_with(raise));
        let write_page = "PUT comp=page\nx-ms-page-write: update\nx-ms-range: bytes=512-1535\n\
                          x-ms-if-sequence-number-le: 34\n";
        assert!(sent(write(token(34), (512, 1535)).1).starts_with(write_page));
    }

    #[test]
    fn a_verdict_is_read() {
        let stale = Ok(Fence::restored(token(34)).install(token(33)));
        let at = "200\nx-ms-blob-sequence-number: ";
        let at_33 = &*[at, "33"].concat();
        let at_34 = &*[at, "34"].concat();
        for (answers, expected) in [
            (&[at_33][..], Ok(Ok(()))),
            (&[at_34], stale),
            (&["201"], Ok(Ok(()))),
            (&[REFUSED, at_34], stale),
            (&[REFUSED, at_33], Err(DialectError::Answered(412))),
            (&[REFUSED, REFUSED], Err(DialectError::NoSequenceNumber)),
            (&["412\nx-ms-error-code: LeaseIdMissing"], Err(DialectError::NoSequenceNumber)),
            (&["200"], Err(DialectError::NoSequenceNumber)),
            (&["200\nx-ms-blob-sequence-number: 0"], Err(DialectError::NoSequenceNumber)),
            (&["404\nx-ms-error-code: BlobNotFound"], Err(DialectError::NoSequenceNumber)),
            (&["409\nx-ms-error-code: InvalidBlobType"], Err(DialectError::NoSequenceNumber)),
            (&["403"], Err(DialectError::Denied)),
            (&["503"], Err(DialectError::Answered(503))),
        ] {
            for check in [install(token(33)), write(token(33), (0, 511))] {
                assert_eq!(verdict(check, answers), expected, "{answers:?}");
            }
        }
    }
}
