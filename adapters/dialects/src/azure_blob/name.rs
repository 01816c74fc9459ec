use core::fmt;

use sha2::{Digest as _, Sha256};

/// The name of a blob. It is displayed percent-encoded, as part of a path.
///
/// A lock's blob has the lock's name if the service accepts that name
/// (<https://learn.microsoft.com/rest/api/storageservices/naming-and-referencing-containers--blobs--and-metadata>).
/// Any other name, and any that starts with `~`, becomes `~` and its SHA-256 in hexadecimal. Fences
/// have the prefix `~fence/`, and leader values `~leader/`. As on the service, `\` means `/`, so
/// `a\b` and `a/b` are the same lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlobName<'n> {
    role: &'static str,
    name: Spelling<'n>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Spelling<'n> {
    Plain(&'n str),
    Hashed([u8; 32]),
}

impl<'n> BlobName<'n> {
    /// Returns the blob of the lock `name`.
    #[must_use]
    pub fn of(name: &'n [u8]) -> Self {
        Self::with("", name)
    }

    /// Returns the blob that holds the fence of the external `resource`.
    #[must_use]
    pub fn of_fence(resource: &'n [u8]) -> Self {
        Self::with("~fence/", resource)
    }

    /// Returns the blob that holds the leader's value for the lock `name`.
    #[must_use]
    pub fn of_leader(name: &'n [u8]) -> Self {
        Self::with("~leader/", name)
    }

    /// Returns the blob that holds the description of the holder of the lock `name`.
    #[must_use]
    pub fn of_holder(name: &'n [u8]) -> Self {
        Self::with("~holder/", name)
    }

    fn with(role: &'static str, name: &'n [u8]) -> Self {
        // The service measures a name in UTF-16 units, as .NET does.
        let fits = |name: &str| {
            let separators = role.bytes().chain(name.bytes()).filter(|byte| b"/\\".contains(byte));
            name.encode_utf16().count() <= MAX_NAME_LEN.saturating_sub(role.len())
                && separators.count() < MAX_SEGMENTS
        };
        let plain = str::from_utf8(name).ok().filter(|name| fits(name) && is_allowed(name));
        let hashed = || Spelling::Hashed(Sha256::digest(name).into());
        Self { role, name: plain.map_or_else(hashed, Spelling::Plain) }
    }
}

/// The maximum length of a blob's name, in UTF-16 units.
const MAX_NAME_LEN: usize = 1_024;

/// The most path segments that a blob name may have.
const MAX_SEGMENTS: usize = 254;

/// Returns whether `name` can be used unchanged.
fn is_allowed(name: &str) -> bool {
    !name.chars().any(char::is_control)
        && !name.ends_with(['.', '/'])
        && !name.split(['/', '\\']).any(|part| matches!(part, "." | ".."))
        && !name.starts_with('~')
}

impl fmt::Display for BlobName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.role)?;
        match self.name {
            Spelling::Plain(name) => name.bytes().try_for_each(|byte| match byte {
                b'-' | b'_' | b'.' => write!(f, "{}", char::from(byte)),
                // The service stores `\` as `/`. Hashing the name instead would move the lock away
                // from the blob that existing clients lease.
                b'\\' => f.write_str("%2F"),
                _ if byte.is_ascii_alphanumeric() => write!(f, "{}", char::from(byte)),
                _ => write!(f, "%{byte:02X}"),
            }),
            Spelling::Hashed(hash) => {
                f.write_str("~")?;
                hash.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::{string::ToString as _, vec};

    use super::*;

    #[test]
    fn valid_names_are_only_percent_encoded() {
        for (name, path) in [
            ("nightly-2.x_y", "nightly-2.x_y"),
            ("jobs/Nightly build", "jobs%2FNightly%20build"),
            ("größe?", "gr%C3%B6%C3%9Fe%3F"),
            ("%2e%2e", "%252e%252e"),
        ] {
            assert_eq!(BlobName::of(name.as_bytes()).to_string(), path);
        }
    }

    #[test]
    fn backslash_is_a_slash_as_on_the_service() {
        assert_eq!(BlobName::of(b"a\\b").to_string(), "a%2Fb");
        assert_eq!(BlobName::of_fence(b"a\\b").to_string(), "~fence/a%2Fb");
    }

    #[test]
    fn name_with_too_many_segments_is_hashed() {
        for separator in ["/", "\\"] {
            // A name may have 254 segments, and the prefix `~leader/` takes one of them.
            let name = |segments| vec!["a"; segments].join(separator).into_bytes();
            assert!(BlobName::of(&name(254)).to_string().starts_with("a%2F"));
            assert!(BlobName::of(&name(255)).to_string().starts_with('~'));
            assert!(BlobName::of_leader(&name(253)).to_string().starts_with("~leader/a%2F"));
            assert!(BlobName::of_leader(&name(254)).to_string().starts_with("~leader/~"));
        }
    }

    #[test]
    fn any_other_name_is_hashed() {
        let long = vec![b'x'; 1_025];
        let names = [&b"\xff"[..], b"a\n", b"..", b"a/../b", b"a\\..", b"a.", b"a/", b"~a", &long];
        for name in names {
            let path = BlobName::of(name).to_string();
            assert!(path.starts_with('~') && path.len() == 65, "{path}");
            assert_ne!(BlobName::of(path.as_bytes()).to_string(), path, "two locks share a blob");
        }
    }
}
