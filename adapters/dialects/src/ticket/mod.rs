//! Tickets: the text with which any process can extend or release a
//! [detached](tenure_core::Lease::detach) lease.
//!
//! # Using a ticket
//!
//! 1. [Parse](Ticket::parse) it, and refuse it unless the store's [`Scope`] [accepts](Scope::accepts)
//!    it.
//! 2. To extend the lease, run the dialect's `extend`, and pass the reply to
//!    [`Detached::time_left`]. To release it, run `confirm` and then an ordinary `Release`, which
//!    wakes waiters. Each request may be repeated. The reply of `confirm` is the result, because a
//!    repeated release finds nothing.
//! 3. If the grant is not found, the lease has ended, unless the ticket is
//!    [from another address](Scope::is_elsewhere).
//!
//! # Format
//!
//! `tenure1_`, followed by these bytes in URL-safe Base64 without padding. A number is unsigned
//! LEB128, and a text is its length as a number, followed by its bytes.
//!
//! | Field | Encoding |
//! | --- | --- |
//! | nonce | 16 bytes |
//! | token, TTL in µs, drift bound in ppm, margin in µs | four numbers |
//! | the scope's kind, database, namespace and address; the lock's name | five texts |
//! | CRC-32 (as in zlib) of everything before it | 4 bytes, little-endian |
//!
//! The checksum detects accidents. A ticket is neither signed nor encrypted.

mod encoding;
mod scope;
mod wrapping;

use core::{error, fmt, time::Duration};

use tenure_core::{Detached, Drift, LeaseConfig, Nonce, Token};

pub use self::scope::Scope;

/// The start of every ticket. The digit is the version of the format.
const PREFIX: &str = "tenure1_";

/// The contents of a ticket. It has no `Display`, and `Debug` omits the nonce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the format fixes the fields")]
pub struct Ticket<'a> {
    /// The lock's name.
    pub lock: &'a [u8],
    /// The store that has the lease.
    pub scope: Scope<'a>,
    /// The grant.
    pub grant: Detached,
}

/// Why a text is not a ticket. The message never quotes the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InvalidTicket {
    /// It does not start like a ticket.
    NotATicket,
    /// It has a later version of the format.
    Version,
    /// It is truncated or altered.
    Damaged,
}

impl<'a> Ticket<'a> {
    /// Parses `text`, ignoring white space, quotes, `NAME=` and a comment around it. It decodes the text
    /// in place.
    ///
    /// # Errors
    ///
    /// [`InvalidTicket`], which names the cause.
    pub fn parse(text: &'a mut [u8]) -> Result<Self, InvalidTicket> {
        let encoded = match wrapping::strip(text).split_at_mut_checked(PREFIX.len()) {
            Some((prefix, rest)) if prefix == PREFIX.as_bytes() => rest,
            Some(([b't', b'e', b'n', b'u', b'r', b'e', b'2'..=b'9', b'_'], _)) => {
                return Err(InvalidTicket::Version);
            }
            Some(_) | None => return Err(InvalidTicket::NotATicket),
        };
        encoding::decode(encoded).and_then(Self::read).ok_or(InvalidTicket::Damaged)
    }

    /// Passes the ticket's text to `write`, one character at a time. It consists of ASCII letters,
    /// digits, `-` and `_`.
    pub fn write(&self, write: &mut dyn FnMut(char)) {
        for character in PREFIX.chars() {
            write(character);
        }

        let Self { lock, scope, grant } = self;
        let micros = |span: Duration| u64::try_from(span.as_micros()).unwrap_or(u64::MAX);
        let mut encoder = encoding::Encoder::new(write);
        encoder.bytes(&grant.nonce.to_bytes());
        let drift = grant.drift.ppm().into();
        for number in [grant.token.get(), micros(grant.ttl), drift, micros(grant.margin)] {
            encoder.number(number);
        }
        for text in [scope.kind, scope.database, scope.namespace, scope.address] {
            encoder.text(text.as_bytes());
        }
        encoder.text(lock);
        encoder.finish();
    }

    /// Returns the TTL for an extension: `requested`, or else the lease's own. Returns `None` if
    /// it is below [`LeaseConfig::MIN_TTL`] or above [`LeaseConfig::MAX_TTL`].
    #[must_use]
    pub fn ttl(&self, requested: Option<Duration>) -> Option<Duration> {
        let ttl = requested.unwrap_or(self.grant.ttl);
        (LeaseConfig::MIN_TTL..=LeaseConfig::MAX_TTL).contains(&ttl).then_some(ttl)
    }

    fn read(bytes: &'a [u8]) -> Option<Self> {
        let (nonce, rest) = bytes.split_first_chunk()?;
        let mut fields = encoding::Fields(rest);
        let grant = Detached {
            nonce: Nonce::from_bytes(*nonce),
            token: Token::new(fields.number()?)?,
            ttl: Duration::from_micros(fields.number()?),
            drift: Drift::from_ppm(fields.number()?.try_into().ok()?),
            margin: Duration::from_micros(fields.number()?),
        };
        let mut text = || str::from_utf8(fields.text()?).ok();
        let scope =
            Scope { kind: text()?, database: text()?, namespace: text()?, address: text()? };
        let lock = fields.text()?;
        (fields.0.is_empty() && !lock.is_empty()).then_some(Self { lock, scope, grant })
    }
}

impl fmt::Display for InvalidTicket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotATicket => "this is not a ticket: a ticket starts with tenure1_",
            Self::Version => "the ticket is from a later version of Tenure: upgrade this client",
            Self::Damaged => "the ticket is truncated or mistyped: pass it on unchanged",
        })
    }
}

impl error::Error for InvalidTicket {}

#[cfg(test)]
pub(crate) mod tests;
