use tenure::Token;

use crate::time::Micros;

/// A grant or a place in a queue, as the oracles see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) token: Token,
    /// When it expires unless it is renewed.
    pub(crate) until: Micros,
}
