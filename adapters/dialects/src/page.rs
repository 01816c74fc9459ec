//! What the lock endpoint asks of Redis and PostgreSQL for a page. Not a stable API.
//!
//! The holder record of a page's grant starts with `tenure:1:nonce=NONCE&`, followed by `takeable=1&` if
//! the grant can be taken over. Every other client's record starts with `tenure:1:host=`.

use core::time::Duration;

use tenure_core::{Leader, Nonce, Token};

/// One atomic change. It has no effect unless the grant that it names holds the lock.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Change<'a> {
    /// Stores the grant's record, unless it has one of an endpoint. On Redis, it also extends the record
    /// and the published value. On PostgreSQL, it erases those of earlier grants.
    Record(Nonce, Token, &'a [u8]),
    /// Publishes a value, unless a later edition is published.
    Publish(Leader, &'a [u8]),
    /// Erases the record and the value of a nonce. This one needs the grant to have ended.
    Erase(Nonce),
    /// Replaces a grant that can be taken over. If `nonce` has done so already, it only returns its token.
    /// On Redis, it also erases the old grant's record and value.
    TakeOver {
        /// The grant to replace.
        from: (Nonce, Token),
        /// The new grant's nonce.
        nonce: Nonce,
        /// The new grant's TTL.
        ttl: Duration,
    },
}
