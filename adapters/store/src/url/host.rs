use std::fmt;

use super::{error::UrlError, text::decode};

/// One host of an address. It is displayed as it was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    name: String,
    port: Option<u16>,
    written: String,
}

impl Host {
    /// Returns the decoded name, without the brackets of an IPv6 address. It is empty in `:5432`.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the port, if the address gives one.
    #[must_use]
    pub const fn port(&self) -> Option<u16> {
        self.port
    }

    /// Returns `name:port`, with brackets around an IPv6 address.
    #[must_use]
    pub fn with_default_port(&self, default: u16) -> String {
        let name = &self.name;
        let port = self.port.unwrap_or(default);
        if name.contains(':') { format!("[{name}]:{port}") } else { format!("{name}:{port}") }
    }

    pub(super) fn parse_list(text: &str) -> Result<Vec<Self>, UrlError> {
        if text.is_empty() {
            return Ok(Vec::new());
        }
        text.split(',').map(Self::parse).collect()
    }

    fn parse(text: &str) -> Result<Self, UrlError> {
        let (name, port) = match text.strip_prefix('[') {
            Some(rest) => rest.split_once(']').ok_or(UrlError::Host)?,
            None => text.split_at(text.find(':').unwrap_or(text.len())),
        };
        let allowed = |c: char| c.is_alphanumeric() || "-._~%:".contains(c);
        if text.is_empty() || !name.chars().all(allowed) {
            return Err(UrlError::Host);
        }
        let port = match port.strip_prefix(':') {
            Some("") => None,
            Some(port) => Some(port.parse().map_err(|_| UrlError::Port)?),
            None if port.is_empty() => None,
            None => return Err(UrlError::Host),
        };
        let name = decode(name)?;
        if name.contains(char::is_control) {
            return Err(UrlError::Host);
        }
        Ok(Self { name, port, written: text.to_owned() })
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.written)
    }
}
