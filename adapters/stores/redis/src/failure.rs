//! Turns error replies and the client library's errors into [`StoreError`]s.

use std::time::Duration;

use redis::{Arg, Cmd, RedisError, ServerError, Value};
use tenure_core::Failure;
use tenure_dialects::redis::{DialectError, ErrorReply};
use tenure_store::{ConnectError, ErrorKind, Excerpt, StoreError};
use tenure_support::server_text;

use crate::address::Address;

/// Describes an error reply: the remedy, then the server's own code and text.
pub(crate) fn server_error(address: &Address, line: &str) -> StoreError {
    server_error_with(address, line, None)
}

/// Like [`server_error`], with a remedy that fits the situation better than the usual one.
pub(crate) fn server_error_with(address: &Address, line: &str, advice: Option<&str>) -> StoreError {
    let reply = ErrorReply::read(line.as_bytes());
    // Drop the rest of the line: it echoes the command's arguments, which may include a part of the
    // password.
    let quoted = line.split(", with args beginning with").next().unwrap_or(line);
    let quoted = server_text(quoted, address.passwords());
    let text = match advice.or_else(|| reply.advice()) {
        Some(advice) => format!("{address}: {advice} (the server replied: {quoted})"),
        None => format!("{address}: the server replied: {quoted}"),
    };

    let error = StoreError::new(reply.failure(), text).with_kind(kind(reply.code(), line));
    // Prefer the code that the dialect has recognised to the reply's first word.
    let is_code = |word: &&str| !word.is_empty() && word.bytes().all(|b| b.is_ascii_uppercase());
    match [reply.code()].into_iter().chain(quoted.split(' ').next()).find(is_code) {
        Some(code) => error.with_code(code),
        None => error,
    }
}

fn kind(code: &str, line: &str) -> ErrorKind {
    let mentions = |texts: &[&str]| texts.iter().any(|text| line.contains(text));
    match code {
        "NOAUTH" | "WRONGPASS" | "DENIED" => ErrorKind::Authentication,
        "NOPERM" | "TENURETIME" => ErrorKind::Permission,
        "OOM" | "BUSY" => ErrorKind::Overloaded,
        "LOADING" | "READONLY" | "MASTERDOWN" | "CLUSTERDOWN" | "NOREPLICAS" | "MOVED" | "ASK"
        | "TRYAGAIN" => ErrorKind::Unreachable,
        // Matches both "unknown" and "Unknown".
        "ERR" if mentions(&["nknown "]) => ErrorKind::Other,
        "ERR" if mentions(&["max number of clients"]) => ErrorKind::Overloaded,
        "ERR" if mentions(&["password configured"]) => ErrorKind::Authentication,
        "ERR" if mentions(&["ACL failure", "user executing"]) => ErrorKind::Permission,
        "ERR" if mentions(&["DB index", "SELECT is not allowed"]) => ErrorKind::InvalidAddress,
        _ => ErrorKind::Other,
    }
}

/// Describes why a conversation failed. `reply` is the last one that the server sent.
pub(crate) fn dialect_error(
    address: &Address,
    cause: DialectError,
    reply: Option<&Value>,
) -> StoreError {
    if let (DialectError::Answered(_), Some(Value::ServerError(error))) = (cause, reply) {
        return server_error(address, &error_line(error));
    }
    let is_invalid = cause == DialectError::ReservedName;
    let kind = if is_invalid { ErrorKind::InvalidArgument } else { ErrorKind::Other };
    StoreError::new(cause.failure(), format!("{address}: {cause}")).with_kind(kind)
}

/// Names the lock's key if `reply` says that a key of the script `command` has another type.
pub(crate) fn wrong_type(address: &Address, command: &Cmd, reply: &Value) -> Option<StoreError> {
    let line = error_in(reply).filter(|line| line.starts_with("WRONGTYPE"))?;
    // The first key follows the command's name, the script and the number of keys.
    let Some(Arg::Simple(key)) = command.args_iter().nth(3) else { return None };
    let is_fence = key.escape_ascii().to_string().contains("__tenure:1:fence:");
    let key = Excerpt::of(key);
    let advice = format!(
        "the key \"{key}\" holds a value of another type, and may be application data: give the lock \
         another name"
    );
    // A fence's script may fail on the caller's own key.
    (!is_fence).then(|| server_error_with(address, &line, Some(&advice)))
}

/// Lists the keys of the script `command`, if `reply` refuses one. The server may not say which.
pub(crate) fn refused_keys(command: &Cmd, reply: &Value) -> Option<Box<str>> {
    let line = error_in(reply)?;
    let code = ErrorReply::read(line.as_bytes()).code();
    if kind(code, &line) != ErrorKind::Permission || !line.contains("key") {
        return None;
    }
    // After the command's name and the script come the number of keys, and then the keys.
    let mut words = command.args_iter().skip(2).map(|word| match word {
        Arg::Simple(word) => word,
        Arg::Cursor | _ => b"",
    });
    let count = str::from_utf8(words.next()?).ok()?.parse().ok()?;
    let keys: Vec<_> = words.take(count).map(|key| format!("\"{}\"", Excerpt::of(key))).collect();
    (!keys.is_empty()).then(|| keys.join(", ").into())
}

/// Adds the result of [`refused_keys`] to `error`.
pub(crate) fn with_keys(error: StoreError, keys: Option<Box<str>>) -> StoreError {
    let Some(keys) = keys else { return error };
    with_kind_of(&error, error.failure(), format!("{error}; the request's keys are {keys}"))
}

/// Returns the error for a connection that ended after the request was written.
pub(crate) fn connection_lost(address: &Address, error: &RedisError) -> StoreError {
    let cause = server_text(&error.to_string(), address.passwords());
    StoreError::unknown(format!("{address}: the connection ended before the reply: {cause}"))
}

/// Returns the error for a request that timed out, and may have been sent.
pub(crate) fn timed_out(address: &Address, limit: Duration) -> StoreError {
    StoreError::unknown(format!("{address}: no reply within {limit:?}"))
}

/// Reclassifies an error that occurred while preparing for the caller's request, which was not
/// sent.
pub(crate) fn before_request(error: StoreError) -> StoreError {
    if error.failure() == Failure::Unknown { error.with_failure(Failure::NotSent) } else { error }
}

/// Combines the errors of several hosts. The kind is that of the most specific one, and the result
/// is permanent only if every error is.
pub(crate) fn combine(errors: &[StoreError]) -> StoreError {
    let text = errors.iter().map(StoreError::to_string).collect::<Vec<_>>().join("; ");
    let specific = errors.iter().find(|error| error.kind() != ErrorKind::Unreachable);
    match specific.or_else(|| errors.first()) {
        Some(error) if errors.len() == 1 || errors.iter().all(is_permanent) => {
            before_request(with_kind_of(error, error.failure(), text))
        }
        Some(error) => with_kind_of(error, Failure::NotSent, text),
        None => StoreError::not_sent(text),
    }
}

/// Returns a new error with the kind and the code of `error`.
fn with_kind_of(error: &StoreError, failure: Failure, text: String) -> StoreError {
    let new = StoreError::new(failure, text).with_kind(error.kind());
    match error.code() {
        Some(code) => new.with_code(code),
        None => new,
    }
}

pub(crate) const fn is_permanent(error: &StoreError) -> bool {
    matches!(error.failure(), Failure::Refused { permanent: true, .. })
}

/// Converts the error of a first connection.
pub(crate) fn connect_error(error: StoreError) -> ConnectError {
    if error.kind() == ErrorKind::UnsafeSettings {
        ConnectError::Unsafe(error.to_string())
    } else {
        ConnectError::Unreachable(error)
    }
}

/// Returns an error reply as the server sent it, without the `-`.
pub(crate) fn error_line(error: &ServerError) -> String {
    join(error.code(), error.details())
}

/// Returns the error reply in `value`, if it is one.
pub(crate) fn error_in(value: &Value) -> Option<String> {
    if let Value::ServerError(error) = value { Some(error_line(error)) } else { None }
}

/// Returns the error reply that the client library turned into `error`, if there was one.
pub(crate) fn reply_of(error: &RedisError) -> Option<String> {
    Some(join(error.code()?, error.detail()))
}

fn join(code: &str, details: Option<&str>) -> String {
    details.map_or_else(|| code.to_owned(), |details| format!("{code} {details}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::address::{Endpoint, Login};

    #[test]
    fn the_server_is_quoted_without_secrets() {
        let login =
            Login { password: Some(tenure_store::Secret::new("hunter2")), ..Login::default() };
        let endpoint = Endpoint::Tcp { host: "::1".into(), port: 1 };
        let address = Address {
            endpoint,
            tls: None,
            seed_host: None,
            login,
            second_login: None,
            database: 0,
            connect_timeout: Duration::MAX,
            allows_eviction: false,
        };
        let error = server_error(&address, "QUOTA \u{1b}[0m exceeded for hunter2");
        assert_eq!(
            error.to_string(),
            "[::1]:1: the server replied: QUOTA \\u{1b}[0m exceeded for ***"
        );
        assert_eq!((error.code(), error.failure()), (Some("QUOTA"), Failure::Unknown));
        let cut = "ERR unknown command 'AUTH', with args beginning with: 'hunt";
        assert!(!server_error(&address, cut).to_string().contains("hunt"));
    }
}
