use std::fmt;

use super::{
    error::UrlError,
    text::{decode, fold},
};
use crate::{ConnectError, Finding, Secret};

/// The options of an address. A store takes the ones that it honours, then ends with
/// [`refuse_rest`](Self::refuse_rest) or [`ignore_rest`](Self::ignore_rest), so that none is
/// dropped silently. Any value may be a secret: never put one in a message.
#[derive(Clone)]
pub struct UrlOptions(Vec<UrlOption>);

#[derive(Clone)]
struct UrlOption {
    name: String,
    /// `None` if there is no `=`.
    value: Option<Secret>,
}

impl UrlOptions {
    pub(super) fn parse(query: &str) -> Result<Self, UrlError> {
        let option = |pair: &str| {
            let (name, value) = match pair.split_once('=') {
                Some((name, value)) => (name, Some(Secret::new(decode(value)?))),
                None => (pair, None),
            };
            Ok(UrlOption { name: decode(name)?, value })
        };
        let pairs = query.split('&').filter(|pair| !pair.is_empty());
        pairs.map(option).collect::<Result<_, _>>().map(Self)
    }

    /// Removes the option `name` and returns its decoded value; the last one if it is repeated.
    pub fn take(&mut self, name: &str) -> Option<String> {
        self.take_all(name).pop()
    }

    /// Like [`take`](Self::take), for a password or key.
    pub fn take_secret(&mut self, name: &str) -> Option<Secret> {
        self.take(name).map(Secret::new)
    }

    /// Removes the option `name` and returns each of its values, in the order written.
    pub fn take_all(&mut self, name: &str) -> Vec<String> {
        let taken = self.0.extract_if(.., |option| option.name == name && option.value.is_some());
        taken.filter_map(|option| Some(option.value?.expose().to_owned())).collect()
    }

    /// Like [`take_all`](Self::take_all), but ignores letter case and `_`, `-`, `.` and spaces in
    /// names, so that `poolsize` also takes `pool_size` and `poolSize`.
    pub fn take_like(&mut self, name: &str) -> Vec<String> {
        let name = fold(name);
        let taken =
            self.0.extract_if(.., |option| fold(&option.name) == name && option.value.is_some());
        taken.filter_map(|option| Some(option.value?.expose().to_owned())).collect()
    }

    /// Converts every name to lower case, for stores whose own clients ignore the case.
    pub fn lowercase_names(&mut self) {
        for option in &mut self.0 {
            option.name.make_ascii_lowercase();
        }
    }

    /// Refuses any option that is left.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`], which names the option and lists the `supported` ones.
    pub fn refuse_rest(&self, supported: &str) -> Result<(), ConnectError> {
        match self.0.first() {
            Some(option) => Err(option.unsupported(supported)),
            None => Ok(()),
        }
    }

    /// Returns a warning for each option that is left, for stores that accept unknown options.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if the name of one suggests that it affects encryption or which
    /// lock is taken. The message names the option and lists the `supported` ones.
    pub fn ignore_rest(&self, supported: &str) -> Result<Vec<Finding>, ConnectError> {
        let ignored = |option: &UrlOption| {
            if option.matters() {
                return Err(option.unsupported(supported));
            }
            Ok(Finding::about_address(format!(
                "the URL option {option} is not supported and has no effect"
            )))
        };
        self.0.iter().map(ignored).collect()
    }
}

impl fmt::Debug for UrlOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(UrlOption::to_string)).finish()
    }
}

impl UrlOption {
    fn unsupported(&self, supported: &str) -> ConnectError {
        ConnectError::Invalid(format!(
            "the URL option {self} is not supported; supported options: {supported}"
        ))
    }

    /// Returns whether clients use such a name for encryption, or to select a server, database or
    /// prefix.
    fn matters(&self) -> bool {
        const PARTS: [&str; 15] = [
            "ssl",
            "tls",
            "cert",
            "verif",
            "crypt",
            "secure",
            "trust",
            "cipher",
            "database",
            "schema",
            "prefix",
            "namespace",
            "sentinel",
            "master",
            "unauthorized",
        ];
        const WORDS: [&str; 22] = [
            "ca",
            "cafile",
            "cabundle",
            "rootca",
            "index",
            "dbnum",
            "dbnumber",
            "capath",
            "key",
            "keyfile",
            "sni",
            "servername",
            "db",
            "dbname",
            "dbindex",
            "select",
            "host",
            "port",
            "addr",
            "path",
            "scheme",
            "servicename",
        ];
        let name = self.name.to_ascii_lowercase();
        let mut words = name.split(|c: char| !c.is_ascii_alphanumeric());
        PARTS.iter().any(|part| name.contains(part)) || words.any(|word| WORDS.contains(&word))
    }
}

/// Shows the name only where it looks like one: `?hunter2` may be a password.
impl fmt::Display for UrlOption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plain = |byte: u8| byte.is_ascii_alphabetic() || b"_-. ".contains(&byte);
        match self.value {
            Some(_) if self.name.len() <= 40 && self.name.bytes().all(plain) => {
                write!(f, "`{}`", self.name)
            }
            Some(_) => f.write_str("(name hidden)"),
            None => f.write_str("without a value"),
        }
    }
}

/// Returns whether `query` may be the rest of a password that contains a `?`, followed by `@host`.
pub(crate) fn may_continue_password(query: &str) -> bool {
    // Options that hold a login, a label or a path, where an unescaped `@` is ordinary.
    const PARTS: [&str; 11] = [
        "user", "pass", "name", "cert", "key", "ssl", "host", "socket", "options", "client", "file",
    ];
    query.split('&').any(|pair| match pair.split_once('=') {
        Some((name, value)) if !name.contains('@') => {
            let name = name.to_ascii_lowercase();
            value.contains('@') && name != "ca" && !PARTS.iter().any(|part| name.contains(part))
        }
        Some(_) | None => pair.contains('@'),
    })
}
