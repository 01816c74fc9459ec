//! A URL taken apart for rewriting. Every part stays percent-encoded, so that what is not rewritten
//! keeps its meaning.

use std::fmt;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};

use super::scheme::Scheme;
pub(super) use crate::url::fold;
use crate::{ConnectError, url::may_continue_password};

pub(super) const RESERVED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
pub(super) const RESERVED_IN_PATH: &AsciiSet = &RESERVED.remove(b'/');

pub(super) struct Parts {
    pub(super) scheme: Scheme,
    pub(super) user: Option<String>,
    pub(super) password: Option<String>,
    pub(super) hosts: String,
    /// Empty, or starts with `/`.
    pub(super) path: String,
    /// The names and values of the options. A value is `None` if there is no `=`.
    pub(super) options: Vec<(String, Option<String>)>,
}

impl Parts {
    pub(super) fn new(scheme: Scheme) -> Self {
        Self {
            scheme,
            user: None,
            password: None,
            hosts: String::new(),
            path: String::new(),
            options: Vec::new(),
        }
    }

    /// Splits what follows `scheme://`. Returns `None` if the password may contain a `?`.
    pub(super) fn split(scheme: Scheme, rest: &str) -> Option<Self> {
        let (before_query, query) = rest.split_once('?').unwrap_or((rest, ""));
        if before_query.contains(':') && may_continue_password(query) {
            return None;
        }
        let mut parts = Self::new(scheme);
        // An `@` in a bare path, such as a socket's, does not end a login.
        let location = match before_query.rsplit_once('@') {
            Some((login, location)) if !before_query.starts_with('/') => {
                let (user, password) = login.split_once(':').unzip();
                parts.user = Some(user.unwrap_or(login).to_owned());
                parts.password = password.map(str::to_owned);
                location
            }
            _ => before_query,
        };
        parts.set_location(location);
        parts.add_query(query);
        Some(parts)
    }

    pub(super) fn set_location(&mut self, location: &str) {
        let (hosts, path) = location.split_at(location.find('/').unwrap_or(location.len()));
        self.hosts = hosts.to_owned();
        self.path = path.to_owned();
    }

    pub(super) fn add_query(&mut self, query: &str) {
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unzip();
            self.options.push((name.unwrap_or(pair).to_owned(), value.map(str::to_owned)));
        }
    }

    /// Adds an option whose name and value are not encoded yet.
    pub(super) fn add_option(&mut self, name: &str, value: &str) {
        let value = percent_encode(value.as_bytes(), RESERVED_IN_PATH).to_string();
        self.options.push((encode(name), Some(value)));
    }
}

impl fmt::Display for Parts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://", self.scheme.name)?;
        match (&self.user, &self.password) {
            (user, Some(password)) => write!(f, "{}:{password}@", user.as_deref().unwrap_or(""))?,
            (Some(user), None) => write!(f, "{user}@")?,
            (None, None) => {}
        }
        write!(f, "{}{}", self.hosts, self.path)?;
        for (index, (name, value)) in self.options.iter().enumerate() {
            write!(f, "{}{name}", if index == 0 { '?' } else { '&' })?;
            if let Some(value) = value {
                write!(f, "={value}")?;
            }
        }
        Ok(())
    }
}

pub(super) fn encode(text: &str) -> String {
    percent_encode(text.as_bytes(), RESERVED).to_string()
}

pub(super) fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// Returns `host` or `host:port` as a URL has it. `host` may have a port of its own, which wins.
pub(super) fn host_and_port(host: &str, port: Option<&str>) -> String {
    let host = host.trim();
    let (name, own_port) = match host.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((name, rest)) => (name, rest.strip_prefix(':')),
        None if host.starts_with('/') || host.matches(':').count() > 1 => (host, None),
        None => host.split_once(':').map_or((host, None), |(name, port)| (name, Some(port))),
    };
    let is_ipv6 = name.contains(':') && !name.starts_with('/');
    let name =
        if is_ipv6 { format!("[{}]", encode(name).replace("%3A", ":")) } else { encode(name) };
    match own_port.or(port).map(str::trim).filter(|port| !port.is_empty()) {
        Some(port) => format!("{name}:{}", encode(port)),
        None => name,
    }
}

/// Returns an option's name for a message, unless it may be a part of a secret.
pub(super) fn shown(name: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphabetic() || b"_-. ".contains(&byte);
    if name.len() <= 40 && name.bytes().all(plain) {
        format!("`{name}`")
    } else {
        "(name hidden)".to_owned()
    }
}

pub(super) fn invalid<T>(text: impl Into<String>) -> Result<T, ConnectError> {
    Err(ConnectError::Invalid(text.into()))
}
