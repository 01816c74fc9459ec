use core::{fmt, str};

use crate::sql::{Param, ShortText};

/// The length in UTF-16 units to which `sp_getapplock` truncates a name.
const MAX_UNITS: usize = 255;

/// A lock's name for `sp_getapplock`.
///
/// A name is used unchanged if it has 1 to 255 UTF-16 units, no control characters, no white space
/// at its ends, and does not start with `tenure:`. Any other becomes `tenure:` and the first 56
/// hexadecimal digits of its SHA-256.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct AppLock<'a>(Name<'a>);

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Name<'a> {
    Plain(&'a str),
    Hashed(ShortText),
}

impl<'a> AppLock<'a> {
    /// Returns the `sp_getapplock` name for `name`.
    #[must_use]
    pub fn of(name: &'a [u8]) -> Self {
        Self(match str::from_utf8(name) {
            Ok(plain) if is_plain(plain) => Name::Plain(plain),
            Ok(_) | Err(_) => Name::Hashed(ShortText::hashed(name)),
        })
    }

    /// Returns the name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        match &self.0 {
            Name::Plain(plain) => plain,
            Name::Hashed(hashed) => hashed.as_str(),
        }
    }
}

fn is_plain(name: &str) -> bool {
    (1..=MAX_UNITS).contains(&name.encode_utf16().take(MAX_UNITS + 1).count())
        && !name.contains(char::is_control)
        && name.trim() == name
        && !name.starts_with(ShortText::HASHED)
}

impl<'a> From<AppLock<'a>> for Param<'a> {
    fn from(AppLock(name): AppLock<'a>) -> Self {
        match name {
            Name::Plain(plain) => plain.into(),
            Name::Hashed(hashed) => hashed.into(),
        }
    }
}

impl fmt::Display for AppLock<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for AppLock<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AppLock({self})")
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_follow_the_published_rule() {
        let longest = "x".repeat(255);
        for plain in ["nightly", "Nightly", "größe", "a b", "'; DROP", &longest, &"ö".repeat(255)]
        {
            assert_eq!(AppLock::of(plain.as_bytes()).as_str(), plain);
        }
        let hashed = "tenure:fc9d10309bf5e8294c9994114a7f8c5fcba2939390c40c932d36b11b";
        assert_eq!(AppLock::of(b"tenure:a").as_str(), hashed);
        for other in ["", " a", "a ", "a\0", "\u{1f512}".repeat(128).as_str(), &(longest + "x")] {
            let lock = AppLock::of(other.as_bytes()).to_string();
            assert_eq!((&lock[..7], lock.len()), ("tenure:", 63), "{other}");
        }
        assert!(AppLock::of(b"\xff").as_str().starts_with("tenure:"));
    }

    /// The server would truncate both to the same name.
    #[test]
    fn long_names_with_a_common_prefix_differ() {
        let [one, two] = ["1", "2"].map(|end| "x".repeat(255) + end);
        assert_ne!(AppLock::of(one.as_bytes()), AppLock::of(two.as_bytes()));
    }

    proptest! {
        #[test]
        fn different_locks_get_different_names(
            one in proptest::collection::vec(any::<u8>(), 0..300),
            two in proptest::collection::vec(any::<u8>(), 0..300),
        ) {
            let [one_lock, two_lock] = [&one, &two].map(|name| AppLock::of(name).to_string());
            prop_assert!((1..=MAX_UNITS).contains(&one_lock.encode_utf16().count()));
            prop_assert_eq!(one_lock == two_lock, one == two);
        }
    }
}
