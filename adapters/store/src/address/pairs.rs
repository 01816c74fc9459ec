//! The two syntaxes of `key=value` connection strings.

use super::{
    parts::{fold, invalid},
    scheme::lists,
};
use crate::ConnectError;

/// The pairs of a connection string, with keys as written and values unquoted.
pub(super) struct Pairs(pub(super) Vec<(String, String)>);

impl Pairs {
    /// Parses libpq's `host=a password='b c'`. Returns `None` if `text` has another syntax.
    pub(super) fn with_spaces(text: &str) -> Option<Self> {
        let mut pairs = Vec::new();
        let mut rest = text.trim_start();
        while !rest.is_empty() {
            let (key, after) = rest.split_once('=')?;
            let key = key.trim_end();
            if !is_key(key) || key.contains(' ') {
                return None;
            }

            let after = after.trim_start();
            let quoted = after.starts_with('\'');
            let mut chars = after.strip_prefix('\'').unwrap_or(after).chars();
            let mut value = String::new();
            loop {
                match chars.next() {
                    None if quoted => return None,
                    Some('\'') if quoted => break,
                    Some(c) if !quoted && c.is_whitespace() => break,
                    Some('\\') => value.extend(chars.next()),
                    Some(c) => value.push(c),
                    None => break,
                }
            }
            rest = chars.as_str().trim_start();

            // An unquoted `;` suggests the other syntax, except in a password beside other pairs.
            let is_alone = pairs.is_empty() && rest.is_empty();
            if !quoted && value.contains(';') && (key != "password" || is_alone) {
                return None;
            }
            pairs.push((key.to_owned(), value));
        }
        Some(Self(pairs))
    }

    /// Parses ADO.NET's `Host=a;Password="b;c"`. With `braces`, `{…}` quotes too, as in ODBC and
    /// JDBC.
    pub(super) fn with_semicolons(text: &str, braces: bool) -> Result<Self, ConnectError> {
        const MALFORMED: &str = "a part of the connection string is not key=value: put a value that \
                                 contains a ; or a space in quotes, and close each quote";
        let is_separator = |c: char| c == ';' || c.is_whitespace();
        let mut pairs = Vec::new();
        let mut rest = text.trim_start_matches(is_separator);
        while !rest.is_empty() {
            let Some((key, after)) = rest.split_once('=').filter(|(key, _)| is_key(key.trim()))
            else {
                return invalid(MALFORMED);
            };
            let after = after.trim_start();
            let quoted = match after.chars().next() {
                Some(quote @ ('"' | '\'')) => Some(unquote(&after[1..], quote)),
                Some('{') if braces => Some(unquote(&after[1..], '}')),
                Some(_) | None => None,
            };
            let (value, after) = match quoted {
                Some(Some(quoted)) => quoted,
                Some(None) => return invalid(MALFORMED),
                None => {
                    let (value, after) = after.split_once(';').unwrap_or((after, ""));
                    (value.trim_end().to_owned(), after)
                }
            };
            pairs.push((key.trim().to_owned(), value));
            rest = after.trim_start_matches(is_separator);
        }
        Ok(Self(pairs))
    }

    /// Returns the last value of any of the space-separated `keys`. They must be folded: in lower
    /// case and without separators.
    pub(super) fn get(&self, keys: &str) -> Option<&str> {
        self.0.iter().rev().find(|(key, _)| lists(keys, &fold(key))).map(|(_, value)| &**value)
    }

    pub(super) fn has(&self, keys: &str) -> bool {
        self.get(keys).is_some()
    }

    /// Removes the `keys`, and returns the last value unless it is empty.
    pub(super) fn take(&mut self, keys: &str) -> Option<String> {
        let value = self.get(keys).filter(|value| !value.is_empty()).map(str::to_owned);
        self.0.retain(|(key, _)| !lists(keys, &fold(key)));
        value
    }
}

pub(super) fn starts_with_key(text: &str) -> bool {
    text.split_once('=').is_some_and(|(key, _)| is_key(key.trim()))
}

fn is_key(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" _-.".contains(&byte))
}

/// Reads up to the closing quote, and returns the value and the rest. A doubled quote is literal.
fn unquote(mut text: &str, close: char) -> Option<(String, &str)> {
    let mut value = String::new();
    loop {
        let (part, rest) = text.split_once(close)?;
        value.push_str(part);
        let Some(rest) = rest.strip_prefix(close) else {
            let rest = rest.trim_start();
            return (rest.is_empty() || rest.starts_with(';')).then_some((value, rest));
        };
        value.push(close);
        text = rest;
    }
}
