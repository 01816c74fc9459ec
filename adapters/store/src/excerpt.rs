//! Shortens a name for a message.

use std::fmt;

/// A name or a key as messages quote it: escaped, and cut off if it is long.
#[derive(Clone, Copy, Debug)]
pub struct Excerpt<'a>(&'a [u8]);

impl<'a> Excerpt<'a> {
    /// How many bytes of a name a message quotes.
    pub const MAX_LEN: usize = 200;

    /// Returns the excerpt of `name`.
    #[must_use]
    pub const fn of(name: &'a [u8]) -> Self {
        Self(name)
    }
}

impl fmt::Display for Excerpt<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.split_at_checked(Self::MAX_LEN) {
            Some((start, [_, ..])) => write!(f, "{}...", start.escape_ascii()),
            Some(_) | None => self.0.escape_ascii().fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_name_is_cut_off() {
        let longest = "n".repeat(Excerpt::MAX_LEN);
        assert_eq!(Excerpt::of(b"a\n").to_string(), "a\\n");
        assert_eq!(Excerpt::of(longest.as_bytes()).to_string(), longest);
        assert_eq!(Excerpt::of(&[b'n'; 201]).to_string(), format!("{longest}..."));
    }
}
