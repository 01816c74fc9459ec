use core::{fmt, str};

/// The server's response to a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Answer<'v> {
    /// The cells of the first row.
    Row(&'v [Cell<'v>]),
    /// The statement returned no row.
    #[non_exhaustive]
    Done {
        /// The number of changed rows, if the server reports it.
        changed: u64,
        /// MySQL's last insert ID; 0 for other servers.
        last_id: u64,
    },
    /// The statement failed.
    Error(ErrorCode),
}

impl Answer<'_> {
    /// Creates the answer for a statement that returned no row.
    #[must_use]
    pub const fn done(changed: u64, last_id: u64) -> Self {
        Self::Done { changed, last_id }
    }
}

/// One value of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cell<'v> {
    /// SQL `NULL`.
    Null,
    /// An integer of any width, or a boolean as 0 or 1.
    Integer(i64),
    /// Text or bytes, including an integer in text format.
    Text(&'v [u8]),
}

impl<'v> Cell<'v> {
    /// Returns the cell as an integer. Text may be decimal digits, `t` or `f`.
    #[must_use]
    pub fn integer(self) -> Option<i64> {
        match self {
            Self::Integer(number) => Some(number),
            Self::Text(b"t") => Some(1),
            Self::Text(b"f") => Some(0),
            Self::Text(digits) => str::from_utf8(digits).ok()?.parse().ok(),
            Self::Null => None,
        }
    }

    /// Returns the cell's bytes, if it is text.
    #[must_use]
    pub const fn text(self) -> Option<&'v [u8]> {
        match self {
            Self::Text(text) => Some(text),
            Self::Null | Self::Integer(_) => None,
        }
    }
}

/// A server's error code: an SQLSTATE, a number, or both.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct ErrorCode {
    state: [u8; 5],
    number: u32,
}

impl ErrorCode {
    /// Creates a code from a five-character SQLSTATE. Any other length is an unknown code.
    #[must_use]
    pub const fn state(state: &[u8]) -> Self {
        Self::new(0, state)
    }

    /// Creates a code from an error number of MySQL or SQL Server.
    #[must_use]
    pub const fn number(number: u32) -> Self {
        Self::new(number, b"")
    }

    /// Creates a code from an error number and an SQLSTATE.
    #[must_use]
    pub const fn new(number: u32, state: &[u8]) -> Self {
        match *state {
            [a, b, c, d, e] => Self { state: [a, b, c, d, e], number },
            _ => Self { state: [b' '; 5], number },
        }
    }

    /// Returns whether `code` is this error's number in decimal, or a prefix of its SQLSTATE.
    pub(super) fn is(self, code: &str) -> bool {
        self.state.starts_with(code.as_bytes())
            || (self.number != 0 && code.parse() == Ok(self.number))
    }
}

impl fmt::Debug for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ErrorCode({}, {})", self.number, self.state.escape_ascii())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_integer_may_come_as_text() {
        for (cell, integer) in [
            (Cell::Integer(-3), Some(-3)),
            (Cell::Text(b"34"), Some(34)),
            (Cell::Text(b"-1"), Some(-1)),
            (Cell::Text(b"9223372036854775808"), None),
            (Cell::Text(b"3.0"), None),
            (Cell::Text(b" 3"), None),
            (Cell::Text(b"\xff"), None),
            (Cell::Text(b""), None),
            (Cell::Null, None),
        ] {
            assert_eq!(cell.integer(), integer, "{cell:?}");
        }
    }

    #[test]
    fn code_matches_by_number_or_state_prefix() {
        let deadlock = ErrorCode::new(1213, b"40001");
        assert!(deadlock.is("1213") && deadlock.is("40001") && deadlock.is("40"));
        assert!(!deadlock.is("1205") && !deadlock.is("41"));
        assert!(!ErrorCode::state(b"1213").is("1213"), "no SQLSTATE has four letters");
        assert!(!ErrorCode::number(0).is("0"));
    }
}
