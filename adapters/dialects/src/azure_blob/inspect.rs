use tenure_core::{Nonce, Token};

use super::{Answer, DialectError, Operation};

/// The state of a lock's blob.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Observation {
    /// The lock is free.
    Free,
    /// The lock is held. The service does not report the remaining time.
    #[non_exhaustive]
    Held {
        /// The nonce and token of the last grant, or `None` if Tenure has never granted this lock.
        last: Option<(Nonce, Token)>,
    },
}

/// Returns the request that reads a lock's state. Pass the response to [`Observation::read`].
#[must_use]
pub const fn inspect() -> Operation {
    Operation::Look
}

impl Observation {
    /// Reads the answer to [`inspect`].
    ///
    /// # Errors
    ///
    /// The request failed, or the lease status is hidden.
    pub fn read(answer: Answer<'_>) -> Result<Self, DialectError> {
        match (answer.status, answer.header("x-ms-lease-status")) {
            (200, Some("locked")) => {
                let last = answer.header("x-ms-meta-tenure1").and_then(last_grant);
                Ok(Self::Held { last })
            }
            (200, Some("unlocked")) => Ok(Self::Free),
            (200, _) => Err(DialectError::HiddenHeaders),
            (404, _) if answer.code() != "ContainerNotFound" => Ok(Self::Free),
            _ => Err(DialectError::of(answer)),
        }
    }
}

/// Parses the metadata item `tenure1`, which is `nonce:token`.
pub(super) fn last_grant(value: &str) -> Option<(Nonce, Token)> {
    let (nonce, token) = value.split_once(':')?;
    Some((Nonce::from_hex(nonce.as_bytes())?, Token::new(token.parse().ok()?)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lease_status_and_holder_are_parsed() {
        let last = Token::new(34).map(|token| (Nonce::from_bytes([0; 16]), token));
        let held = "200\nx-ms-lease-status: locked\nx-ms-meta-tenure1: \
                    00000000000000000000000000000000:34";
        for (answer, expected) in [
            (held, Ok(Observation::Held { last })),
            ("200\nx-ms-lease-status: locked", Ok(Observation::Held { last: None })),
            ("200\nx-ms-lease-status: unlocked", Ok(Observation::Free)),
            ("404\nx-ms-error-code: BlobNotFound", Ok(Observation::Free)),
            ("404\nx-ms-error-code: ContainerNotFound", Err(DialectError::NoContainer)),
            ("200\netag: 7", Err(DialectError::HiddenHeaders)),
            ("403", Err(DialectError::Denied)),
            ("503", Err(DialectError::Answered(503))),
        ] {
            assert_eq!(Observation::read(Answer::read(answer)), expected, "{answer}");
        }
    }
}
