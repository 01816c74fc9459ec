use std::{error::Error, fmt};

use crate::ConnectError;

/// Why an address cannot be parsed. It holds no part of the address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum UrlError {
    /// The text does not start with `scheme://`.
    Scheme,
    /// A host is empty or contains a character that no host name has.
    Host,
    /// A port is not a number from 0 to 65535.
    Port,
    /// An `@` follows the first `/`.
    AtInPath,
    /// An `@` follows the `?`, outside the value of an option that is known to take one.
    AtInOptions,
    /// The path contains text such as `;password=`.
    SecretInPath,
    /// Percent-decoding gives text that is not UTF-8.
    Encoding,
}

impl UrlError {
    /// Converts the error to a [`ConnectError::Invalid`] that names the `store`, such as "MySQL",
    /// and shows the `expected` forms of its address.
    #[must_use]
    pub fn for_store(self, store: &str, expected: &str) -> ConnectError {
        ConnectError::invalid_url(store, self, expected)
    }
}

impl fmt::Display for UrlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Scheme => "it does not start with a known scheme and ://",
            Self::Host => "a host name is missing or contains an invalid character",
            Self::Port => "a port is not a number from 0 to 65535",
            Self::AtInPath => "an @ follows a /, so the password may contain an unescaped /",
            Self::AtInOptions => "an @ follows a ?, so the password may contain an unescaped ?",
            Self::SecretInPath => "the path contains a password or key; options start with ?",
            Self::Encoding => "a percent-encoded part is not UTF-8",
        })
    }
}

impl Error for UrlError {}
