use core::fmt;

use tenure_core::{Nonce, Token};

use super::{Key, ShortText};

/// The maximum number of parameters of a statement.
const MAX_PARAMS: usize = 8;

/// An SQL statement and its parameter values.
#[derive(Clone)]
pub struct Statement<'a> {
    text: &'static str,
    params: [Param<'a>; MAX_PARAMS],
    len: usize,
}

impl<'a> Statement<'a> {
    /// Returns the constant SQL text, with the server's placeholders (`$1` in PostgreSQL, `?` in
    /// MySQL).
    #[must_use]
    pub const fn text(&self) -> &'static str {
        self.text
    }

    /// Returns the parameter values in order.
    pub fn values(&self) -> impl ExactSizeIterator<Item = Value<'_>> + Clone {
        self.params.iter().take(self.len).map(Param::value)
    }

    pub(crate) fn new<const N: usize>(text: &'static str, params: [Param<'a>; N]) -> Self {
        const { assert!(N <= MAX_PARAMS, "too many parameters") };
        let mut statement = Self { text, params: [Param::Integer(0); MAX_PARAMS], len: N };
        for (slot, param) in statement.params.iter_mut().zip(params) {
            *slot = param;
        }
        statement
    }
}

/// Shows only the text, because the values may be confidential.
impl fmt::Debug for Statement<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Statement").field("text", &self.text).finish_non_exhaustive()
    }
}

/// A typed parameter value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Value<'a> {
    /// `bigint`.
    Integer(i64),
    /// `bytea`, `VARBINARY`.
    Bytes(&'a [u8]),
    /// `text`, `VARCHAR`.
    Text(&'a str),
}

/// A value that a statement owns or borrows.
#[derive(Clone, Copy)]
pub(crate) enum Param<'a> {
    Integer(i64),
    Key(Key),
    Nonce([u8; 16]),
    Bytes(&'a [u8]),
    Text(&'a str),
    ShortText(ShortText),
}

impl Param<'_> {
    fn value(&self) -> Value<'_> {
        match self {
            Self::Integer(number) => Value::Integer(*number),
            Self::Key(key) => Value::Bytes(key.as_bytes()),
            Self::Nonce(bytes) => Value::Bytes(bytes),
            Self::Bytes(bytes) => Value::Bytes(bytes),
            Self::Text(text) => Value::Text(text),
            Self::ShortText(text) => Value::Text(text.as_str()),
        }
    }
}

impl From<i64> for Param<'_> {
    fn from(number: i64) -> Self {
        Self::Integer(number)
    }
}

impl From<Token> for Param<'_> {
    fn from(token: Token) -> Self {
        // No token is above `i64::MAX`.
        Self::Integer(token.get().cast_signed())
    }
}

impl From<Key> for Param<'_> {
    fn from(key: Key) -> Self {
        Self::Key(key)
    }
}

impl From<Nonce> for Param<'_> {
    fn from(nonce: Nonce) -> Self {
        Self::Nonce(nonce.to_bytes())
    }
}

impl<'a> From<&'a [u8]> for Param<'a> {
    fn from(bytes: &'a [u8]) -> Self {
        Self::Bytes(bytes)
    }
}

impl<'a> From<&'a str> for Param<'a> {
    fn from(text: &'a str) -> Self {
        Self::Text(text)
    }
}

impl From<ShortText> for Param<'_> {
    fn from(text: ShortText) -> Self {
        Self::ShortText(text)
    }
}
