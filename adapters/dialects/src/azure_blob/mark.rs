//! The fence of an external resource: a [`record`] stored in the metadata of its own blob
//! ([`BlobName::of_fence`](super::BlobName::of_fence)). The stored token is called the *mark*.

use core::time::Duration;

use tenure_core::Token;

use super::{Answer, Operation};
use crate::{
    http::Version,
    record::{self, Record},
};

/// Returns the blob request that performs a record operation.
#[must_use]
pub const fn ask(operation: record::Operation) -> Operation {
    match operation {
        record::Operation::Read => Operation::Look,
        record::Operation::Create(Record { token, .. }) => Operation::Mark { token, version: None },
        record::Operation::Replace(Record { token, .. }, version) => {
            Operation::Mark { token, version: Some(version) }
        }
    }
}

/// Converts the blob's response to the record's answer.
#[must_use]
pub fn read(operation: record::Operation, answer: Answer<'_>) -> record::Answer {
    let version = answer.header("etag").and_then(Version::read);
    match (operation, answer.status, version) {
        (record::Operation::Read, 200, Some(version)) => {
            let number = answer.header("x-ms-meta-tenure1").and_then(|text| text.parse().ok());
            match number.and_then(Token::new) {
                Some(token) => {
                    let raised = Record { token: Some(token), holder: None };
                    record::Answer::Found(raised, version, Duration::ZERO)
                }
                None => record::Answer::Failed(record::DialectError::NoRecord),
            }
        }
        (
            record::Operation::Create(_) | record::Operation::Replace(..),
            200 | 201,
            Some(version),
        ) => record::Answer::Written(version),
        (record::Operation::Create(_), 409, _) => record::Answer::Changed,
        (record::Operation::Replace(..), 412, _) => record::Answer::Changed,
        (record::Operation::Read, 404, _) if answer.code() != "ContainerNotFound" => {
            record::Answer::Missing
        }
        (record::Operation::Replace(..), 404, _) if answer.code() != "ContainerNotFound" => {
            record::Answer::Changed
        }
        (_, status, _) => record::Answer::Failed(record::DialectError::of(status, answer.headers)),
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    #[test]
    fn a_mark_is_replaced_only_under_its_version() {
        let at = |number| Record { token: Token::new(number), holder: None };
        let version = Version::read("\"7\"").unwrap();
        let create = record::Operation::Create(at(33));
        let replace = record::Operation::Replace(at(34), version);
        for (operation, head) in [
            (record::Operation::Read, "HEAD \n"),
            (create, "PUT \nx-ms-blob-type: BlockBlob\nif-none-match: *\nx-ms-meta-tenure1: 33\n"),
            (replace, "PUT comp=metadata\nif-match: \"7\"\nx-ms-meta-tenure1: 34\n"),
        ] {
            let request = ask(operation).to_string();
            assert!(request.starts_with(head), "{request}");
        }
        let no_container = record::Answer::Failed(record::DialectError::NoCollection);
        let throttled = record::DialectError::Throttled { retry_after: None };
        for (operation, answer, meaning) in [
            (
                record::Operation::Read,
                "404\nx-ms-error-code: BlobNotFound",
                record::Answer::Missing,
            ),
            (record::Operation::Read, "404\nx-ms-error-code: ContainerNotFound", no_container),
            (
                record::Operation::Read,
                "200\netag: \"7\"\nx-ms-meta-tenure1: 33",
                record::Answer::Found(at(33), version, Duration::ZERO),
            ),
            (
                record::Operation::Read,
                "200\netag: \"7\"",
                record::Answer::Failed(record::DialectError::NoRecord),
            ),
            (create, "201\netag: \"7\"", record::Answer::Written(version)),
            (create, "409\nx-ms-error-code: BlobAlreadyExists", record::Answer::Changed),
            (replace, "200\netag: \"7\"", record::Answer::Written(version)),
            (replace, "412", record::Answer::Changed),
            (replace, "404\nx-ms-error-code: BlobNotFound", record::Answer::Changed),
            (replace, "403", record::Answer::Failed(record::DialectError::Denied)),
            (replace, "429", record::Answer::Failed(throttled)),
            (replace, "503", record::Answer::Failed(record::DialectError::Answered(503))),
        ] {
            assert_eq!(read(operation, Answer::read(answer)), meaning, "{operation:?} {answer}");
        }
    }
}
