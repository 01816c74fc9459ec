use std::fmt;

use tenure_store::{AtAfterSlash, StoreUrl, UrlError};

use crate::{key::Key, link::Link};

/// A parsed Azure address: `SCHEME://[NAME:KEY@]HOST/PATH[?SIGNATURE]`.
///
/// `SCHEME+http://` selects plain HTTP, for emulators.
#[expect(clippy::exhaustive_structs, reason = "the stores take it apart")]
pub struct Address<'u> {
    /// The connection pool for the host.
    pub link: Link,
    /// The host name without its domain.
    pub host: &'u str,
    /// The text before the key. It may be empty.
    pub name: Option<&'u str>,
    /// The account key.
    pub key: Option<Key>,
    /// The path segments. None of them needs escaping.
    pub path: Vec<&'u str>,
}

impl<'u> Address<'u> {
    /// Returns the address and its query, which may be empty, or `None` if `url` is malformed.
    ///
    /// `domain` is appended to a host that is a single word. Never print `url` or the query: they
    /// may contain a secret.
    #[must_use]
    pub fn parse(url: &'u str, scheme: &str, domain: &str) -> Option<(Self, &'u str)> {
        let (address, parsed) = Self::try_parse(url, scheme, domain).ok()?;
        Some((address, borrow_from(url, parsed.raw_query().expose())?))
    }

    /// Like [`parse`](Self::parse), but returns the whole URL, from which the caller takes the
    /// options.
    ///
    /// # Errors
    ///
    /// The reason why `url` is malformed. It repeats no part of `url`.
    pub fn try_parse(url: &'u str, scheme: &str, domain: &str) -> Result<(Self, StoreUrl), String> {
        // A Base64 key may contain a `/`, and these paths never contain an `@`.
        let parsed = StoreUrl::parse_with(url, AtAfterSlash::EndsLogin)
            .map_err(|error| error.to_string())?;
        let secure = match parsed.scheme().strip_prefix(scheme) {
            Some("") => true,
            Some("+http") => false,
            _ => return Err(UrlError::Scheme.to_string()),
        };

        // The login is either absent or `NAME:KEY`.
        let (name, key) = match (parsed.user(), parsed.password()) {
            (None, None) => (None, None),
            (Some(_), None) => return Err("there is no : before the key".to_owned()),
            (name, Some(key)) => {
                let name = borrow_from(url, name.unwrap_or_default());
                let key = Key::read(key.expose()).ok_or("the key is not Base64")?;
                (Some(name.ok_or("the account name is invalid")?), Some(key))
            }
        };

        let host = match parsed.hosts() {
            [host] if !host.name().is_empty() => borrow_from(url, &host.to_string()),
            _ => None,
        };
        let host = host.ok_or("it must name exactly one host")?;
        let segments = parsed.raw_path().trim_end_matches('/').split('/').skip(1);
        let path = segments.map(|name| borrow_from(url, name).filter(|name| is_plain(name)));
        let path = path.collect::<Option<Vec<_>>>().filter(|path| !path.is_empty());
        let path = path.ok_or("the path must consist of names of letters, digits, -, _ and $")?;

        // A host of one word is an account's name, and gets the service's domain.
        let link = if host.contains(['.', ':']) || host == "localhost" {
            Link::new(host, secure)
        } else {
            Link::new(&format!("{host}.{domain}"), secure)
        };
        let link = link.map_err(|error| error.to_string())?;
        let (host, _) = host.split_once('.').unwrap_or((host, ""));
        Ok((Self { link, host, name, key, path }, parsed))
    }
}

/// Omits the name, which is the key if the two were swapped.
impl fmt::Debug for Address<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Address({}/{})", self.link, self.path.join("/"))
    }
}

/// Returns `part` as a slice of `url`, because an [`Address`] borrows from the caller's text.
fn borrow_from<'u>(url: &'u str, part: &str) -> Option<&'u str> {
    url.matches(part).next()
}

/// Returns whether `name` is a path segment that needs no escaping.
fn is_plain(name: &str) -> bool {
    let sign = |byte| b"-_$".contains(&byte);
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || sign(byte))
}
