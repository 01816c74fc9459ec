//! Applies the [rules](super::rules) to the options of an address.

use std::mem;

use super::{
    parts::{Parts, decode, encode, fold, invalid, shown},
    rules::{self, Rule, TlsMode},
    scheme::{Family, lists},
};
use crate::{ConnectError, url::mentions_secret};

/// Translates the options in `parts`, and returns the normalised URL. `jdbc` says that the address
/// was written for a JDBC driver.
pub(super) fn translate(mut parts: Parts, jdbc: bool) -> Result<String, ConnectError> {
    let family = parts.scheme.family;
    let mut tls = TlsRequests::default();
    let mut search_path = None;
    for (written, raw) in mem::take(&mut parts.options) {
        // `&amp;` separates options in a URL that was copied from XML.
        let name = decode(written.strip_prefix("amp;").unwrap_or(&written));
        let (Some(rule), Some(raw)) = (rules::find(family, &fold(&name)), raw.clone()) else {
            parts.options.push((written, raw));
            continue;
        };
        let value = decode(&raw);
        let word = fold(&value);
        match rule {
            Rule::Keep(own) => parts.options.push((own.to_owned(), Some(raw))),
            Rule::Word(own, words) => {
                let listed = words.iter().find(|(words, _)| lists(words, &word));
                let value = listed.map_or(raw, |(_, meaning)| (*meaning).to_owned());
                parts.options.push((own.to_owned(), Some(value)));
            }
            // Only this exact spelling is kept, because other spellings have other units.
            Rule::Skip if name == "connect_timeout" => parts.options.push((name, Some(raw))),
            Rule::Skip => {}
            Rule::SkipIf(words) if lists(words, &word) => tls.note_skipped(&word),
            Rule::SkipIf(_) => {
                return invalid(format!(
                    "the option {} is not supported with this value: remove it",
                    shown(&name)
                ));
            }
            Rule::Tls(modes) => match modes.iter().find(|(words, _)| lists(words, &word)) {
                Some((_, mode)) => tls.add(name, *mode, parts.options.len()),
                None => return invalid(unknown_mode(family, &name)),
            },
            Rule::Schema { exact } => {
                let path = if exact { quote_identifier(&value) } else { value };
                set(&mut search_path, path, &name, "schema")?;
            }
            Rule::User => set(&mut parts.user, reencode(&raw), &name, "user")?,
            Rule::Password => set(&mut parts.password, reencode(&raw), &name, "password")?,
            Rule::Database => {
                let mut database = Some(parts.path.trim_matches('/').to_owned());
                set(&mut database, reencode(&raw), &name, "database")?;
                parts.path = format!("/{}", database.unwrap_or_default());
            }
            Rule::Port => {
                let (host, port) = match parts.hosts.rsplit_once(':') {
                    // The colons of a bracketed IPv6 address do not start a port.
                    Some(split) if !parts.hosts.ends_with(']') => split,
                    _ => (parts.hosts.as_str(), ""),
                };
                let mut port = Some(port.to_owned());
                set(&mut port, reencode(&raw), &name, "port")?;
                parts.hosts = format!("{host}:{}", port.unwrap_or_default());
            }
        }
    }

    if matches!(family, Family::Postgres | Family::MySql | Family::SqlServer) {
        refuse_misplaced_password(&parts)?;
    }
    tls.write(&mut parts, jdbc)?;
    if let Some(path) = search_path.filter(|path| !path.is_empty()) {
        add_search_path(&mut parts, &path)?;
    }
    Ok(parts.to_string())
}

/// Refuses a password that has become part of another value, as in `user=me;password=…`. Servers
/// quote user and database names in their errors, which would reveal it.
fn refuse_misplaced_password(parts: &Parts) -> Result<(), ConnectError> {
    let is_quoted = |name: &str| lists("user dbname host", name);
    let options = parts.options.iter().filter(|(name, _)| is_quoted(name));
    let mut values = options.filter_map(|(_, value)| value.as_ref()).chain(&parts.user);
    if values.any(|value| mentions_secret(&decode(value))) {
        return invalid(
            "a user, database or host name is followed by a password with the wrong separator: in a \
             URL, options start with ? and are separated by &",
        );
    }
    Ok(())
}

/// What the options say about TLS. The strictest wins, so that none is weakened.
#[derive(Default)]
struct TlsRequests {
    /// The name of each TLS option, and the mode that it asks for.
    modes: Vec<(String, TlsMode)>,
    /// The index of the first TLS option among all options.
    position: Option<usize>,
    /// Whether a JDBC option turns the verification of the server off.
    unverified: bool,
}

impl TlsRequests {
    fn add(&mut self, name: String, mode: Option<TlsMode>, position: usize) {
        self.position.get_or_insert(position);
        self.modes.retain(|(earlier, _)| fold(earlier) != fold(&name));
        if let Some(mode) = mode {
            self.modes.push((name, mode));
        }
    }

    fn note_skipped(&mut self, word: &str) {
        if word.ends_with("nonvalidatingfactory") {
            self.unverified = true;
        }
    }

    /// Adds the store's own option for the strictest mode to `parts`.
    fn write(self, parts: &mut Parts, jdbc: bool) -> Result<(), ConnectError> {
        let Some((name, mode)) = self.modes.iter().max_by_key(|(_, mode)| *mode) else {
            return Ok(());
        };
        if let Some((off, _)) = self.modes.iter().find(|(_, mode)| *mode == TlsMode::Off)
            && *mode >= TlsMode::Require
        {
            return invalid(format!(
                "the option {} asks for TLS, but {} turns it off: remove one of them",
                shown(name),
                shown(off)
            ));
        }
        let postgres = parts.scheme.family == Family::Postgres;
        // To PostgreSQL's JDBC driver, `ssl=true` alone means that the server is verified.
        let verifies =
            postgres && jdbc && !self.unverified && self.modes.len() == 1 && name == "ssl";
        let (libpq, mysql) = match mode {
            TlsMode::Off => ("disable", "disabled"),
            TlsMode::Prefer => ("prefer", "preferred"),
            TlsMode::Require if !verifies => ("require", "required"),
            TlsMode::VerifyCa => ("verify-ca", "verify-ca"),
            TlsMode::Require | TlsMode::VerifyFull => ("verify-full", "verify-identity"),
        };
        let (name, value) = if postgres { ("sslmode", libpq) } else { ("ssl-mode", mysql) };
        let option = (name.to_owned(), Some(value.to_owned()));
        parts.options.insert(self.position.unwrap_or_default(), option);
        Ok(())
    }
}

fn unknown_mode(family: Family, name: &str) -> String {
    let modes = if family == Family::Postgres {
        "sslmode is one of disable, allow, prefer, require, verify-ca and verify-full"
    } else {
        "ssl-mode is one of disabled, preferred, required, verify-ca and verify-identity"
    };
    format!("the option {} has an unsupported value; {modes}", shown(name))
}

/// Fills `slot`, unless it already holds something else.
fn set(
    slot: &mut Option<String>,
    value: String,
    name: &str,
    what: &str,
) -> Result<(), ConnectError> {
    match slot.as_deref().filter(|held| !held.is_empty()) {
        Some(held) if !value.is_empty() && decode(held) != decode(&value) => invalid(format!(
            "the option {} contradicts the {what} that the address already has: remove one of them",
            shown(name)
        )),
        Some(_) => Ok(()),
        None => {
            *slot = Some(value);
            Ok(())
        }
    }
}

/// Encodes an option's value for a place where more characters are reserved.
fn reencode(raw: &str) -> String {
    encode(&decode(raw))
}

fn quote_identifier(name: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    if name.bytes().all(plain) {
        name.to_owned()
    } else {
        format!("\"{}\"", name.replace('"', "\"\""))
    }
}

/// Adds the search path to libpq's `options`, of which only the last counts.
fn add_search_path(parts: &mut Parts, path: &str) -> Result<(), ConnectError> {
    let mut setting = "-c search_path=".to_owned();
    for c in path.chars() {
        if c == '\\' || c.is_whitespace() {
            setting.push('\\');
        }
        setting.push(c);
    }
    let given = parts.options.iter_mut().rev().find(|(name, _)| name == "options");
    match given.and_then(|(_, value)| value.as_mut()) {
        Some(given) if decode(given) == setting => {}
        Some(given) if fold(&decode(given)).contains("searchpath") => {
            return invalid("the address sets the schema twice, once in `options`: remove one");
        }
        Some(given) => given.push_str(&encode(&format!(" {setting}"))),
        None => parts.options.push(("options".to_owned(), Some(encode(&setting)))),
    }
    Ok(())
}
