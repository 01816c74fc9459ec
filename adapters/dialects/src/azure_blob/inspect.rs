use tenure_core::{Nonce, Token};

use super::{Answer, Operation, Trouble, conversation::last_grant};

/// The state of a lock's blob.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Sight {
    /// The lock is free.
    Free,
    /// The lock is held. The service does not report the remaining time.
    #[non_exhaustive]
    Held {
        /// The nonce and token of the last grant, or `None` if Tenure has never granted this lock.
        last: Option<(Nonce, Token)>,
    },
}

/// Returns the request that reads a lock's state. Pass the response to [`Sight::read`].
#[must_use]
pub const fn inspect() -> Operation {
    Operation::Look
}

impl Sight {
    /// Reads the answer to [`inspect`].
    ///
    /// # Errors
    ///
    /// The request failed, or the lease status is hidden.
    pub fn read(answer: Answer<'_>) -> Result<Self, Trouble> {
        match (answer.status, answer.header("x-ms-lease-status")) {
            (200, Some("locked")) => {
                let last = answer.header("x-ms-meta-tenure1").and_then(last_grant);
                Ok(Self::Held { last })
            }
            (200, Some("unlocked")) => Ok(Self::Free),
            (200, _) => Err(Trouble::HiddenHeaders),
            (404, _) if answer.code() != "ContainerNotFound" => Ok(Self::Free),
            _ => Err(Trouble::of(answer)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blob_shows_who_has_it() {
        let last = Token::new(34).map(|token| (Nonce::from_bytes([0; 16]), token));
        let held = "200\nx-ms-lease-status: locked\nx-ms-meta-tenure1: \
                    00000000000000000000000000000000:34";
        for (answer, sight) in [
            (held, Ok(Sight::Held { last })),
            ("200\nx-ms-lease-status: locked", Ok(Sight::Held { last: None })),
            ("200\nx-ms-lease-status: unlocked", Ok(Sight::Free)),
            ("404\nx-ms-error-code: BlobNotFound", Ok(Sight::Free)),
            ("404\nx-ms-error-code: ContainerNotFound", Err(Trouble::NoContainer)),
            ("200\netag: 7", Err(Trouble::HiddenHeaders)),
            ("403", Err(Trouble::Denied)),
            ("503", Err(Trouble::Answered(503))),
        ] {
            assert_eq!(Sight::read(Answer::read(answer)), sight, "{answer}");
        }
    }
}
