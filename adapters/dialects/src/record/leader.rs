//! The leader's value, stored in a separate record ([`Id::of_leader`](super::Id::of_leader)).
//!
//! A leader first checks that its nonce holds the lock, then replaces any value with a lower token
//! or edition. An observer accepts the value only while the lock has a holder with the same token,
//! so a late write is never observed and the value needs no expiry.

use core::fmt;

use tenure_core::{Leader, Nonce, Token};

use crate::json::{Decoder, Encoded, Json};

/// The value of a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a driver builds it")]
pub struct Value<'v> {
    /// The leader.
    pub leader: Leader,
    /// The published value.
    pub bytes: &'v [u8],
}

impl<'v> Value<'v> {
    /// Parses a record's body. The value is decoded into `buffer`, for which the body's length is
    /// always enough.
    #[must_use]
    pub fn read(body: &[u8], buffer: &'v mut [u8]) -> Option<Self> {
        let body = Json::read(body)?;
        let number = |name| body.get(name)?.number();
        let leader = Leader {
            nonce: Nonce::from_hex(body.get("leader")?.text()?)?,
            token: Token::new(number("token")?.try_into().ok()?)?,
            edition: number("edition")?.try_into().ok()?,
        };
        Some(Self { leader, bytes: Decoder(buffer).decode(body.get("value")?)? })
    }

    /// Returns whether this value is newer than the one that `leader` wants to publish.
    #[must_use]
    pub fn is_after(&self, leader: Leader) -> bool {
        (self.leader.token, self.leader.edition) > (leader.token, leader.edition)
    }
}

/// Writes the record's fields other than the token.
impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Leader { nonce, edition, .. } = self.leader;
        let value = Encoded(self.bytes.iter());
        write!(f, ",\"leader\":\"{nonce}\",\"edition\":\"{edition}\",\"value\":{value}")
    }
}
