//! Converts an address in any common spelling to the one URL that a store's adapter parses.

mod azure;
mod folder;
mod go_dsn;
mod key_value;
mod options;
mod pairs;
mod parts;
mod password_file;
mod rules;
mod scheme;
mod sqlite;
mod stack_exchange;
mod url_form;
mod windows_path;
mod wrapping;

use std::{
    fmt,
    path::{Path, PathBuf},
};

use self::scheme::{Family, Scheme};
use crate::{AtAfterSlash, ConnectError, Rotating, Secret, StoreUrl};

/// A store's address in its clean form: a URL with the store's own scheme and option names.
///
/// It is parsed from a URL in any common spelling, a connection string or a folder's path. Options
/// of other clients are translated if they matter and removed if they do not. Unknown schemes and
/// options stay, so that the store can name them. `Display` and `Debug` show no credentials.
///
/// The scheme may have any letter case. Surrounding spaces, quotes and line ends, a byte order
/// mark, a leading `NAME=`, a trailing `# comment` and spaces in a list of hosts are removed.
///
/// ```
/// use tenure_store::StoreAddress;
///
/// let address = StoreAddress::parse("Host=db;Database=app;Username=me;Password=p@ss")?;
/// assert_eq!(address.expose(), "postgres://me:p%40ss@db/app");
/// assert_eq!(address.to_string(), "postgres://db/app");
/// # Ok::<(), tenure_store::ConnectError>(())
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct StoreAddress(Secret);

impl StoreAddress {
    /// The length of the longest address, in bytes.
    pub const MAX_LEN: usize = 64 * 1024;

    /// What `tenure run` and `tenure elect` give their command in `TENURE_STORE`. It hides the
    /// address, and keeps a nested `tenure` from falling back to the default store.
    #[doc(hidden)]
    pub const WITHHELD: &str = "withheld://";

    /// The message that refuses [`WITHHELD`](Self::WITHHELD).
    #[doc(hidden)]
    pub const WHY_WITHHELD: &str = "tenure does not tell its command where the store is, and sets \
        TENURE_STORE to withheld://: name it there, in another variable or with --store";

    /// Parses `text`. This opens no file and no connection.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if `text` is too long, ambiguous or no address. The message says
    /// what to write, and repeats no value from `text`.
    pub fn parse(text: &str) -> Result<Self, ConnectError> {
        let text = wrapping::strip(within_limit(text)?)?;
        let url = normalise(text, None)?.ok_or_else(|| unrecognised(text))?;
        // The store's constructor parses it again, and must not read it differently.
        if normalise(wrapping::strip(within_limit(&url)?)?, None)?.as_ref() != Some(&url) {
            return Err(ConnectError::Invalid(
                "the address contains a stray space, separator or scheme: remove or percent-encode it"
                    .into(),
            ));
        }
        Ok(Self(Secret::new(url)))
    }

    /// Returns the URL that a store's constructor should parse: the clean form of `text`, with the
    /// contents of `password_file` in place of that option.
    ///
    /// `scheme` is the store's own, and decides forms that would be ambiguous without it. Text of
    /// no known form is returned as it is, so that the store can say what it expects.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] as for [`parse`](Self::parse), or if the file cannot be read.
    pub fn resolve(scheme: &str, text: &str) -> Result<Secret, ConnectError> {
        Self::resolve_rotating(scheme, text).map(|(url, _)| url)
    }

    /// Like [`resolve`](Self::resolve), and also returns the contents of `password_file` if the
    /// address has that option. Each new connection should use them in place of the URL's password.
    ///
    /// # Errors
    ///
    /// As for [`resolve`](Self::resolve).
    pub fn resolve_rotating(
        scheme: &str,
        text: &str,
    ) -> Result<(Secret, Option<Rotating<Secret>>), ConnectError> {
        let text = wrapping::strip(within_limit(text)?)?;
        match normalise(text, Scheme::parse(scheme).as_ref())? {
            Some(url) => password_file::insert(url),
            None => Ok((Secret::new(text), None)),
        }
    }

    /// Returns the address of the file store in `folder`.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if `folder` is empty, or relative to a directory that is gone.
    pub fn of_folder(folder: &Path) -> Result<Self, ConnectError> {
        folder::to_url(folder).map(|url| Self(Secret::new(url)))
    }

    /// Returns whether `name` is a spelling of the scheme of one of Tenure's own server stores.
    /// Those of S3 and Kubernetes do not count, because such URLs also name what a lock protects.
    #[must_use]
    pub fn is_server_scheme(name: &str) -> bool {
        Scheme::parse(name).is_some_and(|it| !matches!(it.family, Family::S3 | Family::Kubernetes))
    }

    /// Returns the scheme, in lower case and without `://`.
    #[must_use]
    pub fn scheme(&self) -> &str {
        self.expose().split_once("://").map_or("", |(scheme, _)| scheme)
    }

    /// Returns the absolute path of the folder, if this is the address of a file store.
    #[must_use]
    pub fn folder(&self) -> Option<PathBuf> {
        self.expose().strip_prefix("file://").map(folder::decode)
    }

    /// Returns the absolute path of the database, if this is the address of an SQLite store.
    #[must_use]
    pub fn sqlite_file(&self) -> Option<PathBuf> {
        self.expose().strip_prefix("sqlite://").filter(|path| !path.is_empty()).map(folder::decode)
    }

    /// Returns the URL, which may contain a password. Do not print it.
    #[must_use]
    pub fn expose(&self) -> &str {
        self.0.expose()
    }
}

impl fmt::Display for StoreAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // An Azure key often contains an unescaped `/`.
        let azure = Scheme::parse(self.scheme()).is_some_and(|scheme| scheme.family.is_azure());
        match StoreUrl::parse_with(self.expose(), AtAfterSlash::EndsLogin) {
            Ok(url) if azure => url.fmt(f),
            Ok(_) | Err(_) => {
                // Some stores ignore what follows a `#` in the path.
                let shown = StoreUrl::redact(self.expose());
                let kept = shown.split_once('#').map(|(kept, _)| kept.trim_end_matches('/'));
                f.write_str(kept.unwrap_or(&shown))
            }
        }
    }
}

impl fmt::Debug for StoreAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StoreAddress({self})")
    }
}

fn within_limit(text: &str) -> Result<&str, ConnectError> {
    if text.len() > StoreAddress::MAX_LEN {
        return Err(ConnectError::Invalid(format!(
            "the address is too long: it has {} bytes, and the limit is {}",
            text.len(),
            StoreAddress::MAX_LEN
        )));
    }
    Ok(text)
}

/// Converts `text` to a URL. Returns `None` for text of no known form.
fn normalise(text: &str, expected: Option<&Scheme>) -> Result<Option<String>, ConnectError> {
    if text.starts_with(StoreAddress::WITHHELD) {
        return Err(ConnectError::Invalid(StoreAddress::WHY_WITHHELD.into()));
    }
    if let Some(url) = folder::normalise(text)? {
        return Ok(Some(url));
    }
    let (text, jdbc) = scheme::strip_api_prefix(text);
    if let Some(url) = sqlite::normalise(text)? {
        return Ok(Some(url));
    }
    if let Some((name, rest)) = text.split_once("://").filter(|(name, _)| scheme::is_name(name)) {
        return url_form::normalise(name, rest, jdbc, expected);
    }
    if let Some(parts) = go_dsn::parse(text, expected) {
        return options::translate(parts, false).map(Some);
    }
    // `unix:/path`, and PHP's and Perl's `mysql:host=…`.
    if let Some((name, rest)) = text.split_once(':')
        && let Some(scheme) = Scheme::parse(name)
    {
        if scheme.name == "unix" && rest.starts_with('/') {
            return url_form::normalise(name, rest, jdbc, expected);
        }
        if pairs::starts_with_key(rest) {
            return key_value::normalise(rest, Some(&scheme));
        }
    }
    if stack_exchange::matches(text) {
        return stack_exchange::normalise(text).map(Some);
    }
    if pairs::starts_with_key(text) { key_value::normalise(text, expected) } else { Ok(None) }
}

fn unrecognised(text: &str) -> ConnectError {
    const URLS: &str = "redis://HOST:PORT, postgres://USER@HOST:PORT/DB, mysql://USER@HOST:PORT/DB, \
                        etcd://HOST:PORT or zookeeper://HOST:PORT/CHROOT";
    let start = text.split_once(':').map_or(text, |(start, _)| start);
    let rest = text.split_at(start.len()).1;
    ConnectError::Invalid(if text.is_empty() {
        format!("the address is empty: write a URL such as {URLS}, or a folder's path")
    } else if rest.starts_with("://") && ["http", "https"].contains(&&*start.to_ascii_lowercase()) {
        "an http:// or https:// address does not say which store it is: for etcd write \
         etcd://HOST:PORT (etcds:// for TLS); for Azure write azure-blob://HOST/CONTAINER?SIGNATURE, \
         azure-table://HOST/TABLE?SIGNATURE or cosmos://:KEY@HOST/DATABASE/CONTAINER (as \
         azure-blob+http:// and so on without TLS); for Redis write redis://HOST:PORT"
            .to_owned()
    } else if rest.starts_with(":/")
        && let Some(scheme) = Scheme::parse(start)
    {
        format!("the scheme must be followed by a colon and two slashes: write {}://…", scheme.name)
    } else if text.contains('$') || text.contains("{{") {
        format!(
            "the address has no scheme, and may be a variable that was not expanded: write a URL \
             such as {URLS}"
        )
    } else {
        format!(
            "the address does not say which store it is, because its scheme is missing: write a URL \
             such as {URLS}; for a folder, write a path that starts with / or ./"
        )
    })
}
