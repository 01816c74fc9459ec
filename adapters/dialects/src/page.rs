//! The changes that the lock endpoint makes in Redis or PostgreSQL on behalf of a web page. Not a
//! stable API.
//!
//! A *holder record* is the text with which a holder describes itself. That of a page's grant
//! starts with `tenure:1:nonce=NONCE&`, followed by `takeable=1&` if the grant allows a forced
//! take-over. Every other client's record starts with `tenure:1:host=`.

use core::time::Duration;

use tenure_core::{Leader, Nonce, Token};

/// One atomic change. It has no effect unless the grant that it names holds the lock.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Change<'a> {
    /// Stores the grant's holder record, unless an endpoint has already stored one. On Redis, it
    /// also extends the expiry of the record and of the published value. On PostgreSQL, it erases
    /// the records and values of earlier grants.
    Record(Nonce, Token, &'a [u8]),
    /// Publishes a value, unless a later edition is published.
    Publish(Leader, &'a [u8]),
    /// Erases the record and the value of a nonce. Unlike the other changes, it does nothing unless
    /// the grant has already ended.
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
