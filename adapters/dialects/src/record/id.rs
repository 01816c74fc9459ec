use core::fmt;

use sha2::{Digest as _, Sha256};

/// The longest name that is its own id, in bytes.
const MAX_PLAIN_LEN: usize = 200;

/// The id of a record.
///
/// A name of up to 200 ASCII letters, digits, `.`, `_` and `-` that starts with a letter or digit
/// is its own id. Any other becomes `~` and its SHA-256 in hexadecimal. Fences have the suffix
/// `~fence`, leader values `~leader` and holder descriptions `~holder`. An id needs no escaping in
/// a path or in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Id<'n> {
    name: Spelling<'n>,
    role: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Spelling<'n> {
    Plain(&'n str),
    Hashed([u8; 32]),
}

impl<'n> Id<'n> {
    /// Returns the id of the lock `name`.
    #[must_use]
    pub fn of_lock(name: &'n [u8]) -> Self {
        Self::of(name, "")
    }

    /// Returns the id of the fence of `resource`.
    #[must_use]
    pub fn of_fence(resource: &'n [u8]) -> Self {
        Self::of(resource, "~fence")
    }

    /// Returns the id of the leader's value for the lock `name`.
    #[must_use]
    pub fn of_leader(name: &'n [u8]) -> Self {
        Self::of(name, "~leader")
    }

    /// Returns the id of the description of the holder of the lock `name`.
    #[must_use]
    pub fn of_holder(name: &'n [u8]) -> Self {
        Self::of(name, "~holder")
    }

    /// Returns the id of the scratch record of the [`probe`](super::probe).
    #[must_use]
    pub const fn of_probe() -> Self {
        Self { name: Spelling::Plain("tenure"), role: "~probe" }
    }

    /// Returns whether this is the id of a lock.
    #[must_use]
    pub const fn is_lock(&self) -> bool {
        self.role.is_empty()
    }

    /// Returns whether the id is a hash, from which the name cannot be recovered.
    #[must_use]
    pub const fn is_hashed(&self) -> bool {
        matches!(self.name, Spelling::Hashed(_))
    }

    fn of(name: &'n [u8], role: &'static str) -> Self {
        let plain = str::from_utf8(name).ok().filter(|name| {
            name.len() <= MAX_PLAIN_LEN
                && name.starts_with(|first: char| first.is_ascii_alphanumeric())
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
        });
        let hashed = || Spelling::Hashed(Sha256::digest(name).into());
        Self { name: plain.map_or_else(hashed, Spelling::Plain), role }
    }
}

impl fmt::Display for Id<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name {
            Spelling::Plain(name) => f.write_str(name)?,
            Spelling::Hashed(hash) => {
                f.write_str("~")?;
                hash.iter().try_for_each(|byte| write!(f, "{byte:02x}"))?;
            }
        }
        f.write_str(self.role)
    }
}

#[cfg(test)]
mod tests {
    use alloc::{string::ToString as _, vec::Vec};

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn plain_names_stay_readable() {
        assert_eq!(Id::of_lock(b"Nightly-2.x_y").to_string(), "Nightly-2.x_y");
        assert_eq!(Id::of_fence(b"orders").to_string(), "orders~fence");
        let hashed = "~2a3b62b53ddb9f167b63d22202a360811ba78df015021f704d01ee9abad4169c";
        assert_eq!(Id { role: "", ..Id::of_lock(b"a b") }.to_string().len(), hashed.len());
    }

    proptest! {
        #[test]
        fn different_names_get_different_ids(name: Vec<u8>, other: Vec<u8>) {
            let id = Id::of_lock(&name).to_string();
            prop_assert!(id.len() <= MAX_PLAIN_LEN);
            prop_assert!(id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-~".contains(&byte)));
            prop_assert_eq!(id == Id::of_lock(&other).to_string(), name == other);
            let fence = Id::of_fence(&name).to_string();
            prop_assert_ne!(Id::of_lock(fence.as_bytes()).to_string(), fence);
            prop_assert_ne!(&id, &Id::of_fence(&other).to_string());
        }
    }
}
