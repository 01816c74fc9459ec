//! The configuration strings of StackExchange.Redis: `host:6380,password=…,ssl=True`.

use super::{
    parts::{Parts, encode, fold, host_and_port, invalid, shown},
    scheme::{Family, Scheme, lists},
};
use crate::ConnectError;

/// The options that affect the URL.
const HONOURED: &str = "password user ssl sslhost defaultdatabase servicename";
/// The options that are accepted and ignored.
const IGNORED: &str = "abortconnect allowadmin asynctimeout synctimeout connecttimeout \
    connectretry responsetimeout keepalive name channelprefix configchannel configcheckseconds \
    resolvedns tiebreaker version writebuffer setlib protocol highintegrity sslprotocols \
    preserveasyncorder highprioritythreads";
/// Tenure's own options, which mean the same here as in a URL.
const OWN: &str = "prefix queue tokens cacert cert key";

/// Returns whether `text` looks like a StackExchange.Redis configuration string.
pub(super) fn matches(text: &str) -> bool {
    let mut items = text.split(',').map(str::trim);
    let first = items.next().unwrap_or_default();
    match first.split_once('=') {
        None => is_endpoint(first) && items.any(|item| item.contains('=')),
        Some((key, _)) => {
            let key = fold(key);
            (lists(HONOURED, &key) || lists(IGNORED, &key))
                && !text.contains([';', ' '])
                && items.any(|item| item.contains(':') && is_endpoint(item))
        }
    }
}

/// Converts the string to a Redis URL.
pub(super) fn normalise(text: &str) -> Result<String, ConnectError> {
    let mut parts = Parts::new(Scheme { name: "redis", family: Family::Redis });
    let mut endpoints = Vec::new();
    let mut tls = false;
    let mut tls_host = None;
    let mut service = None;
    let mut database = None;
    let mut after_password = false;
    for item in text.split(',').map(str::trim).filter(|item| !item.is_empty()) {
        let Some((key, value)) = item.split_once('=') else {
            // An item without a port just after the password may be the rest of that password.
            if !is_endpoint(item) || (after_password && !item.contains(':')) {
                return invalid(
                    "a part of the StackExchange.Redis string is neither HOST:PORT nor key=value; if \
                     the password contains a comma, write redis://:PASSWORD@HOST:PORT",
                );
            }
            endpoints.push(item);
            continue;
        };
        let (key, value) = (key.trim(), value.trim());
        let given = Some(value).filter(|value| !value.is_empty());
        let folded = fold(key);
        after_password = folded == "password";
        match (&*folded, &*value.to_ascii_lowercase()) {
            ("password", _) => parts.password = given.map(encode),
            ("user", _) => parts.user = given.map(encode),
            ("ssl", "true") => tls = true,
            ("ssl", "false") => tls = false,
            ("ssl", _) => return invalid("the option `ssl` is true or false"),
            ("sslhost", _) => tls_host = given,
            ("defaultdatabase", _) => database = given.map(encode),
            ("servicename", _) => service = given.map(encode),
            ("passwordfile", _) => parts.add_option("password_file", value),
            // StackExchange.Redis's own `connectTimeout` is in milliseconds, and is ignored.
            _ if matches!(key, "connect_timeout" | "allow_eviction") => {
                parts.add_option(key, value)
            }
            ("checkcertificaterevocation", "false") | ("proxy", "none") => {}
            (name, _) if lists(OWN, name) => parts.add_option(name, value),
            (name, _) if lists(IGNORED, name) || name.starts_with('$') => {}
            _ => {
                return invalid(format!(
                    "the option {} of the StackExchange.Redis string is not supported: remove it, or \
                     write redis://:PASSWORD@HOST:PORT/DB",
                    shown(key)
                ));
            }
        }
    }

    let is_tls_host = |endpoint: &&str| {
        let host = endpoint.split(':').next().unwrap_or_default();
        tls_host.is_none_or(|name| name.eq_ignore_ascii_case(host))
    };
    if tls && !endpoints.iter().all(is_tls_host) {
        return invalid("the option `sslHost` must equal the host: connect to that name instead");
    }

    // StackExchange.Redis uses port 6380 for TLS by default.
    let port = (tls && service.is_none()).then_some("6380");
    let hosts: Vec<_> = endpoints.iter().map(|endpoint| host_and_port(endpoint, port)).collect();
    parts.hosts = hosts.join(",");
    parts.scheme.name = match (service.is_some(), tls) {
        (false, false) => "redis",
        (false, true) => "rediss",
        (true, false) => "redis+sentinel",
        (true, true) => "rediss+sentinel",
    };
    parts.path = service.into_iter().chain(database).map(|part| format!("/{part}")).collect();
    Ok(parts.to_string())
}

fn is_endpoint(text: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte);
    // The colons of a bracketed IPv6 address do not start a port.
    let port = if text.ends_with(']') { None } else { text.rsplit_once(':') };
    !text.is_empty()
        && text.bytes().all(allowed)
        && port.is_none_or(|(_, port)| port.parse::<u16>().is_ok())
}
