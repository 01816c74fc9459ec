//! Fencing for data stored in etcd: rejects an older holder's write once a newer token is
//! installed.
//!
//! Two checks fit into the caller's own transaction. [`held`] applies a write only while the
//! holder's key exists, and needs nothing but the lock. [`admit`] with [`raise`] applies a write
//! unless a newer token was installed. It accepts an expired holder that has no successor yet, and
//! also works for a lock kept in another store.
//!
//! A fence is the key `RESOURCE:fence:1`. It holds the highest token in 19 digits, so that etcd's
//! byte comparison orders tokens numerically. A new holder must [`install`] its token before its
//! first read.

use tenure_core::{Fence, StaleToken, Token};

use super::{
    Answer, Bytes, Compare, DialectError, KeyValue, Operation, Property, Range, Relation, Status,
    Step, Txn, TxnOp,
};

/// The width of a stored token. It fits `i64::MAX`.
pub(super) const TOKEN_DIGITS: usize = 19;

/// Returns a comparison that holds while `key` exists and was created with `token`. Get the
/// holder's key from [`find`].
#[must_use]
pub fn held(key: &[u8], token: Token) -> Compare<'_> {
    // A token is at most i64::MAX.
    let revision = i64::try_from(token.get()).unwrap_or(i64::MAX);
    Compare::new(Bytes::from(key), Relation::Equal, Property::CreateRevision(revision))
}

/// Returns a comparison that holds unless a higher token was installed. The fence must already
/// exist. Put [`raise`] in the same transaction.
#[must_use]
pub fn admit(resource: &[u8], token: Token) -> Compare<'_> {
    let above = digits(token.get().saturating_add(1));
    Compare::new(key(resource), Relation::Less, Property::Value(above))
}

/// Returns the write that raises the fence to `token`, for a transaction guarded by [`admit`].
#[must_use]
pub fn raise(resource: &[u8], token: Token) -> TxnOp<'_> {
    TxnOp::Put { key: key(resource), value: digits(token.get()), lease: None }
}

/// Returns the key of the fence of `resource`.
#[must_use]
pub fn key(resource: &[u8]) -> Bytes<'_> {
    Bytes::formatted(resource, format_args!(":fence:1"))
}

/// Starts raising the fence of `resource` to `token`, which rejects all lower tokens. Any client
/// with this permission can lock out the others.
#[must_use]
pub fn install(resource: &[u8], token: Token) -> (FenceCheck, Step<'_, Verdict>) {
    FenceCheck::make(resource, token, None)
}

/// Starts a transaction that checks `token` and puts `value` at `key`.
#[must_use]
pub fn write<'a>(
    resource: &'a [u8],
    token: Token,
    key: &'a [u8],
    value: &'a [u8],
) -> (FenceCheck, Step<'a, Verdict>) {
    let put = TxnOp::Put { key: Bytes::from(key), value: Bytes::from(value), lease: None };
    FenceCheck::make(resource, token, Some(put))
}

/// The result of a fence check.
pub type Verdict = Result<(), StaleToken>;

/// A fence check in progress.
#[derive(Clone, Copy, Debug)]
pub struct FenceCheck {
    token: Token,
}

impl FenceCheck {
    fn make<'a>(
        resource: &'a [u8],
        token: Token,
        write: Option<TxnOp<'a>>,
    ) -> (Self, Step<'a, Verdict>) {
        // A fence that was never raised has no value, which is not greater.
        let overtaken =
            Compare::new(key(resource), Relation::Greater, Property::Value(digits(token.get())));
        let highest = TxnOp::Range(Range::of_key(key(resource)));
        let txn =
            Txn::when(overtaken, [Some(highest), None], [Some(raise(resource, token)), write]);
        (Self { token }, Step::Send(Operation::Txn(txn)))
    }

    /// Handles etcd's response.
    #[must_use]
    pub fn next<'a>(self, answer: Answer<'_>) -> Step<'a, Verdict> {
        Step::Done(found(answer).and_then(|(overtaken, found)| match found {
            _ if !overtaken => Ok(Ok(())),
            [[fence]] => {
                let highest = read(fence.value).ok_or(DialectError::NoToken)?;
                let admitted = Fence::restored(highest).install(self.token);
                if admitted.is_ok() { Err(DialectError::Garbled) } else { Ok(admitted) }
            }
            _ => Err(DialectError::Garbled),
        }))
    }
}

/// Starts setting the fence of `resource` to `new` if its token is `expected`. The result is
/// whether the fence was set.
///
/// Use it only for a [period's record](tenure_core::Role::Done). Lowering any other fence admits
/// former holders again.
#[must_use]
pub fn reset(resource: &[u8], expected: Token, new: Token) -> (Reset, Step<'_, bool>) {
    let unchanged =
        Compare::new(key(resource), Relation::Equal, Property::Value(digits(expected.get())));
    let current = TxnOp::Range(Range::of_key(key(resource)));
    let txn = Txn::when(unchanged, [Some(raise(resource, new)), None], [Some(current), None]);
    (Reset, Step::Send(Operation::Txn(txn)))
}

/// A [`reset`] in progress.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Reset;

impl Reset {
    /// Handles etcd's response.
    #[must_use]
    pub fn next<'a>(self, answer: Answer<'_>) -> Step<'a, bool> {
        Step::Done(found(answer).and_then(|(written, found)| match found {
            _ if written => Ok(true),
            [[]] => Ok(false),
            [[fence]] => read(fence.value).map(|_| false).ok_or(DialectError::NoToken),
            _ => Err(DialectError::Garbled),
        }))
    }
}

/// Starts a search for the key of `lock` that was created with `token`, for use with [`held`].
#[must_use]
pub fn find(lock: &[u8], token: Token) -> (Find, Step<'_, ()>) {
    let range = Range { from: Some(token), to: Some(token), ..Range::of_lock(lock) };
    (Find, Step::Send(Operation::Range(range)))
}

/// A key search in progress.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Find;

impl Find {
    /// Returns the key in etcd's response, or `None` if no holder has the token.
    ///
    /// # Errors
    ///
    /// [`DialectError`] if the response is an error or does not match the request.
    pub fn read(self, answer: Answer<'_>) -> Result<Option<&[u8]>, DialectError> {
        match found(answer)? {
            (_, [found]) => Ok(found.first().map(|&KeyValue { key, .. }| key)),
            _ => Err(DialectError::Garbled),
        }
    }
}

/// Returns whether the transaction's comparison held, and the keys that its reads found.
pub(super) fn found(answer: Answer<'_>) -> Result<(bool, &[&[KeyValue<'_>]]), DialectError> {
    if let Answer::Txn { succeeded, found, .. } = answer {
        Ok((succeeded, found))
    } else if let Answer::Error { code, message } = answer {
        Err(DialectError::Answered(Status::read(code, message)))
    } else {
        Err(DialectError::Garbled)
    }
}

fn digits<'a>(number: u64) -> Bytes<'a> {
    Bytes::formatted(&[], format_args!("{number:019}"))
}

/// Parses a stored token.
pub(super) fn read(value: &[u8]) -> Option<Token> {
    if value.len() != TOKEN_DIGITS || !value.iter().all(u8::is_ascii_digit) {
        return None;
    }
    Token::new(str::from_utf8(value).ok()?.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    fn token(number: u64) -> Token {
        Token::new(number).unwrap()
    }

    fn verdict(offered: u64, succeeded: bool, value: &[u8]) -> Result<Verdict, DialectError> {
        let (check, step) = install(b"orders", token(offered));
        assert!(matches!(step, Step::Send(Operation::Txn(_))));
        let fence = [KeyValue {
            key: b"orders:fence:1",
            value,
            create_revision: 1,
            mod_revision: 1,
            lease: 0,
        }];
        match check.next(Answer::Txn { succeeded, revision: 9, found: &[&fence] }) {
            Step::Done(verdict) => verdict,
            Step::Send(_) => panic!("not done"),
        }
    }

    #[test]
    fn a_verdict_is_read() {
        assert_eq!(verdict(33, false, b""), Ok(Ok(())));
        let stale = verdict(33, true, b"0000000000000000034").unwrap().unwrap_err();
        assert_eq!((stale.offered, stale.highest), (token(33), token(34)));
        assert_eq!(verdict(33, true, b"0000000000000000033"), Err(DialectError::Garbled));
        for value in [&b"34"[..], b"x", b"", b"000000000000000003x", b"9999999999999999999"] {
            assert_eq!(verdict(33, true, value), Err(DialectError::NoToken));
        }
    }

    #[test]
    fn reset_distinguishes_another_token_from_other_data() {
        let refused = |value| {
            let key = b"job~done:fence:1";
            let fence = [KeyValue { key, value, create_revision: 1, mod_revision: 1, lease: 0 }];
            match Reset.next(Answer::Txn { succeeded: false, revision: 9, found: &[&fence] }) {
                Step::Done(result) => result,
                Step::Send(_) => panic!("not done"),
            }
        };
        assert_eq!(refused(b"0000000000000000034"), Ok(false));
        assert_eq!(refused(b"34"), Err(DialectError::NoToken));
    }

    #[test]
    fn bytes_compare_as_numbers() {
        let bytes = |number| -> Vec<u8> { digits(number).parts().concat() };
        let max = Token::MAX.get();
        for (less, more) in [(1, 2), (9, 10), (99, 100), (max - 1, max), (max, max + 1)] {
            assert!(bytes(less) < bytes(more), "{less} {more}");
            assert_eq!(bytes(less).len(), bytes(more).len());
        }
        assert_eq!(read(&bytes(max)), Some(Token::MAX));
    }
}
