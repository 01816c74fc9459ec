//! The address parser that every store uses.
//!
//! A WHATWG parser does not fit: it rejects `a:2379,b:2379`, and takes a `#` in a password for the
//! start of a fragment.

mod error;
mod host;
mod options;
mod text;
mod tls_files;

use std::fmt;

use percent_encoding::percent_decode_str;

use self::text::decode;
pub use self::{
    error::UrlError,
    host::Host,
    options::UrlOptions,
    tls_files::{TlsFile, TlsFiles},
};
pub(crate) use self::{
    options::may_continue_password,
    text::{fold, mentions_secret},
};
use crate::Secret;

/// A parsed store address: `scheme://user:password@host:port,host:port/path?name=value`.
///
/// `Display` and `Debug` show only the scheme, the hosts and the path. The user is hidden too,
/// because `redis://PASSWORD@host` is a common mistake.
///
/// ```
/// use tenure_store::StoreUrl;
///
/// let mut url = StoreUrl::parse("postgres://app:p#ss@db1,db2:5433/app?sslmode=require")?;
/// assert_eq!(url.to_string(), "postgres://db1,db2:5433/app");
/// assert_eq!(url.password().map(|password| password.expose()), Some("p#ss"));
/// assert_eq!(url.options().take("sslmode").as_deref(), Some("require"));
/// url.options().refuse_rest("sslmode")?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone)]
pub struct StoreUrl {
    scheme: String,
    user: Option<Secret>,
    password: Option<Secret>,
    hosts: Vec<Host>,
    raw_path: String,
    path: String,
    raw_query: Secret,
    options: UrlOptions,
    /// Whether the hosts and the path may really be a login with an unescaped `/`.
    ambiguous: bool,
}

/// How to read an `@` that follows a `/`, as in `scheme://a:1/b@c`.
///
/// Either the password contains a `/` or the path contains an `@`. The text alone cannot tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AtAfterSlash {
    /// Refuse the address.
    Refuse,
    /// The `@` ends the login. For stores whose paths never contain one.
    EndsLogin,
    /// The `@` is part of the path. Such an address is displayed without its hosts and path.
    InPath,
}

impl StoreUrl {
    /// Parses `text`, and refuses an `@` after the first `/`. Surrounding white space is ignored.
    ///
    /// A password may contain an unescaped `@`, `:` or `#`. A `#` never starts a fragment.
    ///
    /// # Errors
    ///
    /// [`UrlError`], which names the cause and repeats no part of `text`.
    pub fn parse(text: &str) -> Result<Self, UrlError> {
        Self::parse_with(text, AtAfterSlash::Refuse)
    }

    /// Like [`parse`](Self::parse), with another rule for an `@` that follows a `/`.
    ///
    /// # Errors
    ///
    /// [`UrlError`], which names the cause and repeats no part of `text`.
    pub fn parse_with(text: &str, rule: AtAfterSlash) -> Result<Self, UrlError> {
        let (url, password) = Self::parse_apart(text, rule)?;
        let password = password.map(String::from_utf8).transpose();
        Ok(Self { password: password.map_err(|_| UrlError::Encoding)?.map(Secret::new), ..url })
    }

    /// Like [`parse_with`](Self::parse_with), for a server whose passwords need not be UTF-8. The
    /// decoded password is returned beside the URL, which has none.
    ///
    /// # Errors
    ///
    /// [`UrlError`], which names the cause and repeats no part of `text`.
    pub fn parse_apart(
        text: &str,
        rule: AtAfterSlash,
    ) -> Result<(Self, Option<Vec<u8>>), UrlError> {
        let (scheme, rest) = split_scheme(text.trim()).ok_or(UrlError::Scheme)?;
        let (before_query, query) = rest.split_once('?').unwrap_or((rest, ""));
        if before_query.contains(':') && may_continue_password(query) {
            return Err(UrlError::AtInOptions);
        }

        // Find the `@` that ends the login.
        let slash = before_query.find('/').unwrap_or(before_query.len());
        let (authority, path) = before_query.split_at(slash);
        let at_in_path = !authority.is_empty() && path.contains('@');
        let login_end = match rule {
            AtAfterSlash::Refuse if at_in_path => return Err(UrlError::AtInPath),
            AtAfterSlash::EndsLogin if at_in_path => before_query.rfind('@'),
            AtAfterSlash::Refuse | AtAfterSlash::EndsLogin | AtAfterSlash::InPath => {
                authority.rfind('@')
            }
        };
        let (login, location) = match login_end.map(|at| before_query.split_at(at)) {
            Some((login, location)) => (login, location.trim_start_matches('@')),
            None => ("", before_query),
        };
        let (user, password) = match login.split_once(':') {
            Some((user, password)) => (user, Some(password)),
            None => (login, None),
        };

        let (hosts, raw_path) = location.split_at(location.find('/').unwrap_or(location.len()));
        let path = decode(raw_path)?;
        if mentions_secret(&path) {
            return Err(UrlError::SecretInPath);
        }

        let secret = |text| decode(text).map(Secret::new);
        let url = Self {
            scheme: scheme.to_owned(),
            user: Some(user).filter(|user| !user.is_empty()).map(secret).transpose()?,
            password: None,
            hosts: Host::parse_list(hosts)?,
            raw_path: raw_path.to_owned(),
            path,
            raw_query: Secret::new(query),
            options: UrlOptions::parse(query)?,
            ambiguous: at_in_path && rule == AtAfterSlash::InPath && authority.contains(':'),
        };
        Ok((url, password.map(|password| percent_decode_str(password).collect())))
    }

    /// Returns a form of any `text` that is safe to print: the scheme, hosts and path where they
    /// are certain to be no part of a secret, and a placeholder otherwise.
    #[must_use]
    pub fn redact(text: &str) -> String {
        match (Self::parse_apart(text, AtAfterSlash::InPath), split_scheme(text.trim())) {
            (Ok((url, _)), _) => url.to_string(),
            (Err(_), Some((scheme, _))) => format!("{scheme}://{HIDDEN}"),
            (Err(_), None) => HIDDEN.to_owned(),
        }
    }

    /// Returns the scheme as it was written, without `://`.
    #[must_use]
    pub fn scheme(&self) -> &str {
        &self.scheme
    }

    /// Returns the decoded user name, unless it is absent or empty. Do not print it.
    #[must_use]
    pub fn user(&self) -> Option<&str> {
        self.user.as_ref().map(Secret::expose)
    }

    /// Returns the decoded password. It is empty, and not absent, in `user:@host`.
    #[must_use]
    pub const fn password(&self) -> Option<&Secret> {
        self.password.as_ref()
    }

    /// Returns the hosts in the order written. There are none in `unix:///path`.
    #[must_use]
    pub fn hosts(&self) -> &[Host] {
        &self.hosts
    }

    /// Returns the decoded path. It is empty or starts with `/`.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Returns the path as it was written.
    #[must_use]
    pub fn raw_path(&self) -> &str {
        &self.raw_path
    }

    /// Returns the text after the `?` as it was written, for a signature that is passed on whole.
    #[must_use]
    pub const fn raw_query(&self) -> &Secret {
        &self.raw_query
    }

    /// Returns the options that have not been taken yet.
    pub const fn options(&mut self) -> &mut UrlOptions {
        &mut self.options
    }

    /// Returns whether the hosts and the path may be part of a password, and so must not be
    /// printed. Only [`AtAfterSlash::InPath`] accepts such an address.
    #[must_use]
    pub const fn is_ambiguous(&self) -> bool {
        self.ambiguous
    }
}

const HIDDEN: &str = "(hidden)";

fn split_scheme(text: &str) -> Option<(&str, &str)> {
    let (scheme, rest) = text.split_once("://")?;
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"+-".contains(&byte);
    (!scheme.is_empty() && scheme.bytes().all(allowed)).then_some((scheme, rest))
}

impl fmt::Display for StoreUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://", self.scheme)?;
        // `redis://:12345` is more likely a password without its host than a port.
        if self.ambiguous || self.hosts.iter().any(|host| host.name().is_empty()) {
            return f.write_str(HIDDEN);
        }
        for (index, host) in self.hosts.iter().enumerate() {
            write!(f, "{}{host}", if index == 0 { "" } else { "," })?;
        }
        let path = self.raw_path.trim_end_matches('/');
        for c in path.chars() {
            if c.is_control() {
                write!(f, "{}", c.escape_default())?;
            } else {
                write!(f, "{c}")?;
            }
        }
        Ok(())
    }
}

impl fmt::Debug for StoreUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StoreUrl({self})")
    }
}
