//! The view of a lock's contents that all modelled servers share.

use tenure::Token;

use crate::time::Micros;

/// A grant or a place in a queue, as the oracles see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) token: Token,
    /// When it expires unless it is renewed.
    pub(crate) until: Micros,
}

/// Increments the counter, and returns its new value as a token.
pub(super) const fn next_token(counter: &mut u64) -> Token {
    *counter += 1;
    Token::new(*counter).expect("a counter that was raised")
}
