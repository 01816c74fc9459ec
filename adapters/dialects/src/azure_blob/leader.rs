//! The leader's value: the content of a separate blob
//! ([`BlobName::of_leader`](super::BlobName::of_leader)), whose metadata identifies the leader.
//!
//! A leader first checks that its lease holds the lock, then replaces any value with a lower token
//! or edition. The *edition* numbers the values of one leader, and to *show* a value is to publish
//! it. An observer accepts the value only if the same lease holds the lock.

use tenure_core::{Leader, Nonce, Token};

use super::{Answer, DialectError, Operation};
use crate::http::Version;

/// Returns the request that reads the value, which is the response's body.
#[must_use]
pub const fn look() -> Operation {
    Operation::Read
}

/// Returns the request that replaces `stored` with the request's body, or `None` if `stored` is
/// newer.
#[must_use]
pub fn show(leader: Leader, stored: Option<(Leader, Version)>) -> Option<Operation> {
    let order = |leader: Leader| (leader.token, leader.edition);
    match stored {
        Some((newer, _)) if order(newer) > order(leader) => None,
        _ => Some(Operation::Show { leader, version: stored.map(|(_, version)| version) }),
    }
}

/// Returns the leader that published the value and the blob's version, or `None` if there is no
/// value.
///
/// # Errors
///
/// The request failed.
pub fn read(answer: Answer<'_>) -> Result<Option<(Leader, Version)>, DialectError> {
    match (answer.status, answer.header("x-ms-meta-tenure1").and_then(leader)) {
        (200, Some(leader)) => {
            let version =
                answer.header("etag").and_then(Version::read).ok_or(DialectError::NoToken)?;
            Ok(Some((leader, version)))
        }
        (404, _) if answer.code() != "ContainerNotFound" => Ok(None),
        (200, None) => Err(DialectError::NoToken),
        _ => Err(DialectError::of(answer)),
    }
}

/// Returns the request to the lock's blob that checks whether `leader` holds the lease. It also
/// detects holders that do not use Tenure.
#[must_use]
pub const fn look_under(leader: Leader) -> Operation {
    Operation::LookUnder { nonce: leader.nonce }
}

/// Reads the response to [`look_under`], and returns whether the leader holds the lease.
///
/// # Errors
///
/// The request failed.
pub fn leads(answer: Answer<'_>) -> Result<bool, DialectError> {
    match answer.status {
        200 => Ok(true),
        412 => Ok(false),
        404 if answer.code() != "ContainerNotFound" => Ok(false),
        _ => Err(DialectError::of(answer)),
    }
}

/// Returns whether the value was written. If not, another client wrote first.
///
/// # Errors
///
/// The write was refused, or its outcome is unknown.
pub fn is_shown(answer: Answer<'_>) -> Result<bool, DialectError> {
    match answer.status {
        201 => Ok(true),
        409 | 412 => Ok(false),
        _ => Err(DialectError::of(answer)),
    }
}

fn leader(text: &str) -> Option<Leader> {
    let (nonce, rest) = text.split_once(':')?;
    let (token, edition) = rest.split_once(':')?;
    Some(Leader {
        nonce: Nonce::from_hex(nonce.as_bytes())?,
        token: Token::new(token.parse().ok()?)?,
        edition: edition.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use alloc::{format, string::ToString as _};

    use super::*;

    #[test]
    fn a_value_replaces_only_older_ones() {
        let nonce = Nonce::from_bytes([7; 16]);
        let leader = |token, edition| Leader { nonce, token: Token::new(token).unwrap(), edition };
        let first = show(leader(34, 2), None).unwrap().to_string();
        let name = "07070707070707070707070707070707:34:2";
        assert!(
            first.starts_with("PUT \nx-ms-blob-type: BlockBlob\nif-none-match: *\n"),
            "{first}"
        );
        assert!(first.contains(&format!("x-ms-meta-tenure1: {name}\n")), "{first}");

        let head = format!("200\netag: \"7\"\nx-ms-meta-tenure1: {name}");
        let stored = read(Answer::read(&head)).unwrap();
        assert_eq!(stored.unwrap().0, leader(34, 2));
        for (next, replaces_it) in [
            (leader(34, 2), true),
            (leader(34, 3), true),
            (leader(35, 0), true),
            (leader(34, 1), false),
            (leader(33, 9), false),
        ] {
            let operation = show(next, stored).map(|operation| operation.to_string());
            assert_eq!(
                operation.is_some_and(|text| text.contains("if-match: \"7\"")),
                replaces_it,
                "{next:?}"
            );
        }
    }

    #[test]
    fn responses_are_classified() {
        for (answer, stored) in [
            ("404\nx-ms-error-code: BlobNotFound", Ok(None)),
            ("404\nx-ms-error-code: ContainerNotFound", Err(DialectError::NoContainer)),
            ("200\netag: \"7\"\nx-ms-meta-tenure1: 34", Err(DialectError::NoToken)),
            ("503", Err(DialectError::Answered(503))),
        ] {
            assert_eq!(read(Answer::read(answer)), stored, "{answer}");
        }
        for (answer, expected) in [
            ("200", Ok(true)),
            ("412\nx-ms-error-code: LeaseIdMismatchWithBlobOperation", Ok(false)),
            ("404\nx-ms-error-code: BlobNotFound", Ok(false)),
            ("404\nx-ms-error-code: ContainerNotFound", Err(DialectError::NoContainer)),
            ("503", Err(DialectError::Answered(503))),
        ] {
            assert_eq!(leads(Answer::read(answer)), expected, "{answer}");
        }
        assert_eq!(is_shown(Answer::read("201")), Ok(true));
        assert_eq!(is_shown(Answer::read("412")), Ok(false));
        assert_eq!(is_shown(Answer::read("403")), Err(DialectError::Denied));
    }
}
