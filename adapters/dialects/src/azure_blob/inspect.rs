use tenure_core::{Nonce, Token};

use super::{Answer, Operation, Trouble, conversation::last_grant};

/// What a look at a lock's blob showed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Sight {
    /// Nobody has it.
    Free,
    /// Somebody has it. The service does not say for how long.
    #[non_exhaustive]
    Held {
        /// Who was given a token last, and which; `None` if there never was one, since the holder is not of
        /// Tenure.
        last: Option<(Nonce, Token)>,
    },
}

/// What to ask, to look at a lock without taking part. [`Sight::read`] takes the answer.
#[must_use]
pub const fn inspect() -> Operation {
    Operation::Look
}

impl Sight {
    /// Reads the answer to [`inspect`].
    ///
    /// # Errors
    ///
    /// The service does not let us look.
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
