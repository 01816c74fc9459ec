use core::fmt;

use crate::sql::{Param, ShortText};

/// A lock's name for `GET_LOCK`.
///
/// The server allows 64 characters and may ignore case. A name is used unchanged if it has 1 to 64
/// printable ASCII characters, no spaces or capitals, and does not start with `tenure:`. Any other
/// becomes `tenure:` and the first 56 hexadecimal digits of its SHA-256.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct UserLock(ShortText);

impl UserLock {
    /// Returns the `GET_LOCK` name for `name`.
    #[must_use]
    pub fn of(name: &[u8]) -> Self {
        if !is_plain(name) {
            return Self(ShortText::hashed(name));
        }
        let mut text = ShortText::new();
        text.push(name);
        Self(text)
    }

    /// Returns the name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

fn is_plain(name: &[u8]) -> bool {
    let plain = |byte: &u8| byte.is_ascii_graphic() && !byte.is_ascii_uppercase();
    (1..=ShortText::MAX).contains(&name.len())
        && name.iter().all(plain)
        && !name.starts_with(ShortText::HASHED.as_bytes())
}

impl From<UserLock> for Param<'_> {
    fn from(UserLock(text): UserLock) -> Self {
        text.into()
    }
}

impl fmt::Display for UserLock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for UserLock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "UserLock({self})")
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_follow_the_published_rule() {
        let sixty_four = "x".repeat(64);
        let sixty_five = "x".repeat(65);
        for (name, lock) in [
            ("nightly", "nightly"),
            ("a/b:c%27\\_\"'`;--", "a/b:c%27\\_\"'`;--"),
            (&sixty_four, &sixty_four),
            (&sixty_five, "tenure:9537c5fdf120482f7d58d25e9ed583f52c02b4e304ea814db1633ad5"),
            ("Nightly", "tenure:ab6b5a4d586bafebcff63e5e391bba6c0032cd73c2f7ac2fe0b292f6"),
            ("größe", "tenure:d353a2671b67afff0941ae456e5c76e9394bd6579774ae7542a6185f"),
            ("a b", "tenure:c8687a08aa5d6ed2044328fa6a697ab8e96dc34291e8c2034ae8c38e"),
            ("tenure:a", "tenure:fc9d10309bf5e8294c9994114a7f8c5fcba2939390c40c932d36b11b"),
        ] {
            assert_eq!(UserLock::of(name.as_bytes()).as_str(), lock, "{name}");
        }
    }

    proptest! {
        #[test]
        fn different_locks_get_different_names(
            one in proptest::collection::vec(any::<u8>(), 1..80),
            two in proptest::collection::vec(any::<u8>(), 1..80),
        ) {
            let [one_lock, two_lock] = [&one, &two].map(|name| UserLock::of(name).to_string());
            prop_assert!((1..=64).contains(&one_lock.len()));
            prop_assert!(one_lock.bytes().all(|byte| byte.is_ascii_graphic()));
            prop_assert_eq!(one_lock.to_lowercase(), one_lock.clone());
            prop_assert_eq!(one_lock == two_lock, one == two);
        }
    }
}
