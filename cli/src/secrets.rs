//! Keeps secrets that were typed in the wrong place out of messages, file names and stores.
//!
//! The rules for refusing an argument match little, so that ordinary names work. The rules for
//! hiding an argument in a message match much more.

use std::ffi::{OsStr, OsString};

use tenure::{StoreAddress, Ticket};

use crate::{calendar::Cron, exit::Failure};

const ADVICE: &str = "give the store's URL with --store or in TENURE_STORE";
const TICKET_START: &str = "tenure1_";

/// Refuses a lock's or election's name that is a store's URL or contains credentials.
pub(crate) fn check_name(name: &OsStr) -> Result<(), Failure> {
    check(name, "the name", "choose a name such as `nightly`")
}

/// Like [`check_name`], for the program to run. Its arguments are never printed, and may be
/// anything.
pub(crate) fn check_command(command: &[OsString]) -> Result<(), Failure> {
    let instead = "put a program after the name, with its arguments as separate words";
    match command.first() {
        Some(program) => check(program, "the command", instead),
        None => Ok(()),
    }
}

/// Refuses a shell command line that is a store's URL. Like arguments, it may contain anything else.
pub(crate) fn check_script(script: &OsStr) -> Result<(), Failure> {
    if is_store_url(&script.to_string_lossy()) {
        check_command(&[script.to_owned()])
    } else {
        Ok(())
    }
}

/// Like [`check_name`], for a fence's resource. It may be named by a store's URL if
/// `store_is_named`, because then the URL was not meant to select the store.
pub(crate) fn check_resource(resource: &OsStr, store_is_named: bool) -> Result<(), Failure> {
    let text = resource.to_string_lossy();
    if store_is_named && !has_credentials(&text) {
        return refuse_ticket("the resource", &text);
    }
    check(resource, "the resource", "choose a name such as `orders`")
}

/// Refuses a leader's value that contains credentials. An address without them is ordinary.
pub(crate) fn check_value(value: &OsStr) -> Result<(), Failure> {
    check_published("--value", &value.to_string_lossy())
}

/// Refuses a holder's label that contains credentials.
pub(crate) fn check_label(label: &str) -> Result<(), Failure> {
    check_published("--label", label)
}

fn check_published(option: &str, text: &str) -> Result<(), Failure> {
    refuse_ticket(option, text)?;
    if has_credentials(text) {
        return Err(Failure::usage(format_args!(
            "{option} contains credentials, which every client of the store could read: leave them \
             out, and {ADVICE}"
        )));
    }
    Ok(())
}

/// Refuses a file store's folder that is a URL or contains credentials.
pub(crate) fn check_folder(folder: &OsStr) -> Result<(), Failure> {
    let text = folder.to_string_lossy();
    if text.contains("://") || has_credentials(&text) {
        return Err(Failure::usage(format_args!(
            "a file store needs a folder's path, not a URL or connection string: {ADVICE}"
        )));
    }
    Ok(())
}

/// Returns `text`, or a placeholder if it could be a URL, a login, a connection string or a ticket.
pub(crate) fn redact(text: &OsStr) -> OsString {
    let lossy = text.to_string_lossy();
    match lossy.split_once("://") {
        None if lossy.contains(TICKET_START) => "(hidden)".into(),
        Some((scheme, _)) if scheme.chars().all(is_scheme_char) => format!("{scheme}://…").into(),
        None if !lossy.contains(['@', '=']) => text.to_owned(),
        None if is_time_or_schedule(&lossy) => text.to_owned(),
        // The prefix stays, so that the parser can advise --tz.
        None if Cron::names_zone(&lossy) => {
            format!("{}=…", lossy.split('=').next().unwrap_or_default()).into()
        }
        Some(_) | None => "(hidden)".into(),
    }
}

/// Like [`redact`], but keeps the flag of `--flag=VALUE` and `-fVALUE`.
pub(crate) fn redact_argument(argument: &OsStr) -> OsString {
    let text = argument.to_string_lossy();
    let is_flag = |flag: &str| flag.chars().all(|c| c.is_ascii_lowercase() || c == '-');
    let flag_len = match text.split_once('=') {
        _ if !text.starts_with('-') || redact(argument) == argument => return redact(argument),
        Some((flag, _)) if flag.starts_with("--") && is_flag(flag) => flag.len() + 1,
        Some(_) | None => text.chars().take(2).map(char::len_utf8).sum(),
    };
    let (flag, value) = text.split_at(flag_len);
    let mut redacted = OsString::from(flag);
    redacted.push(redact(OsStr::new(value)));
    redacted
}

/// Recognises `@1896058800` and `@daily`. A placeholder for one would be reported as the invalid value.
fn is_time_or_schedule(text: &str) -> bool {
    let is_number = |rest: &str| rest.bytes().all(|byte| byte.is_ascii_digit());
    text.trim().strip_prefix('@').is_some_and(|rest| is_number(rest) || rest == "reboot")
        || Cron::parse(text).is_ok()
}

fn check(text: &OsStr, what: &str, instead: &str) -> Result<(), Failure> {
    let text = text.to_string_lossy();
    refuse_ticket(what, &text)?;
    let problem = if is_store_url(&text) {
        "is a store's URL"
    } else if has_credentials(&text) {
        "contains credentials"
    } else {
        return Ok(());
    };
    Err(Failure::usage(format_args!("{what} {problem}: {ADVICE}, and {instead}")))
}

fn refuse_ticket(what: &str, text: &str) -> Result<(), Failure> {
    let mut candidates = text.match_indices(TICKET_START).filter_map(|(at, _)| {
        text.split_at(at).1.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c)).next()
    });
    if candidates.any(|word| Ticket::parse(word).is_ok()) {
        return Err(Failure::usage(format_args!(
            "{what} contains a ticket, which is a secret: only `tenure extend` and `tenure release` take \
             one, from TENURE_TICKET or standard input"
        )));
    }
    Ok(())
}

/// Returns whether `text` is a store's URL, even in quotes or as JDBC or SQLAlchemy spell it.
fn is_store_url(text: &str) -> bool {
    let Some((scheme, _)) = text.split_once("://") else { return false };
    let scheme = scheme.trim_start_matches([' ', '"', '\'']).to_ascii_lowercase();
    let scheme = scheme.trim_start_matches("jdbc:").trim_start_matches("r2dbc:");
    let base = scheme.split('+').next().unwrap_or_default();
    base == "file" || is_server_scheme(base)
}

/// `tcp://` and `tls://` mean Redis as a store, but are ordinary in a name.
fn is_server_scheme(scheme: &str) -> bool {
    StoreAddress::is_server_scheme(scheme) && !["tcp", "tls"].contains(&scheme)
}

pub(crate) fn has_credentials(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let url_login = text.match_indices("://").any(|(at, mark)| {
        let (before, after) = text.split_at(at);
        let scheme = before.rsplit(|c| !is_scheme_char(c)).next().unwrap_or_default();
        has_login(scheme, after.trim_start_matches(mark))
    });
    // `user:password@tcp(host)/db`, as Go's MySQL driver writes it.
    let dsn_login = ["@tcp(", "@tcp4(", "@tcp6(", "@unix("].iter().any(|mark| text.contains(mark))
        || ["@(", "@/"].iter().filter_map(|mark| text.rsplit_once(mark)).any(|(login, _)| {
            login.split_once(':').is_some_and(|(_, password)| !password.starts_with("//"))
        });
    // A URL whose `://` is mistyped, or that lacks its scheme and user.
    let mistyped = text
        .split_once(":/")
        .is_some_and(|(scheme, rest)| is_server_scheme(scheme) && !rest.starts_with('/'));
    url_login
        || dsn_login
        || ((mistyped || text.starts_with(':')) && text.contains('@'))
        || text.match_indices('=').any(|(at, _)| is_secret_key(text.split_at(at).0))
}

/// Returns whether `rest`, which follows `scheme://`, starts with a login that may have a secret.
fn has_login(scheme: &str, rest: &str) -> bool {
    // Elsewhere a user without a password is often a token, or a password without its colon.
    const PLAIN_USER: [&str; 7] =
        ["ssh", "sftp", "postgres", "mysql", "mariadb", "sqlserver", "mssql"];
    let Some((login, _)) = rest.rsplit_once('@') else { return false };
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    if authority.contains('@') {
        let plain_user = scheme == "git" || PLAIN_USER.iter().any(|name| scheme.contains(name));
        return login.contains(':') || !plain_user;
    }
    // The `@` is in the path, or the password has an unescaped `/`, `?` or `#`.
    let is_store = is_server_scheme(scheme);
    let is_host_and_port = |(host, port): (&str, &str)| {
        (host.contains(['.', '[']) || host == "localhost" || scheme == "http")
            && port.parse::<u16>().is_ok()
    };
    is_store || authority.rsplit_once(':').is_some_and(|pair| !is_host_and_port(pair))
}

/// Returns whether `before`, the text before an `=`, ends with the name of a secret.
fn is_secret_key(before: &str) -> bool {
    const ANYWHERE: [&str; 8] = [
        "password",
        "passwd",
        "pwd",
        "pgpassword",
        "sslpassword",
        "accountkey",
        "sharedaccesskey",
        "sharedaccesssignature",
    ];
    // Too common in names to count outside a query.
    const IN_QUERY: [&str; 9] = [
        "token",
        "pass",
        "sig",
        "signature",
        "secret",
        "client_secret",
        "access_token",
        "api_key",
        "apikey",
    ];
    let before = before.trim_end();
    let prefix = before.trim_end_matches(|c: char| c.is_ascii_alphanumeric() || "_-".contains(c));
    let key = before.split_at(prefix.len()).1.trim_start_matches('-');
    ANYWHERE.contains(&key)
        || key.ends_with("_password")
        || (prefix.ends_with(['?', '&']) && IN_QUERY.contains(&key))
}

fn is_scheme_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || "+-".contains(c)
}
