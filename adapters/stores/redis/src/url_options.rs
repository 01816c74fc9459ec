//! The options of a Redis URL, under Tenure's names and those of other clients. Most names are
//! matched without regard to case, `_`, `-` and `.`.

use std::{env, sync::Arc};

use rustls::ClientConfig;
use tenure_store::{ConnectError, Finding, Rotating, Secret, TlsFiles, UrlOptions};
use tenure_support::tls::{self, Settings, Verify};

use crate::{
    address::Login,
    key_options::{KeyOptions, Tokens},
};

pub(crate) const SUPPORTED: &str = "prefix, tokens=counter, queue=fair, allow_eviction, \
    connect_timeout, password_file; cacert, cert and key with TLS; sentinel_username, sentinel_password and \
    sentinel_tls with Sentinel; db, user and pass with unix://";

/// Options of redis-py, go-redis, ioredis, Lettuce, Jedis and StackExchange.Redis that tune the
/// client and cannot affect a lock.
const IRRELEVANT: &str = "timeout socket_timeout socket_connect_timeout connect_timeout \
    connection_timeout dial_timeout read_timeout write_timeout command_timeout sync_timeout \
    async_timeout response_timeout idle_timeout pool_timeout pool_size pool_fifo pool max_connections \
    min_idle_conns max_idle_conns max_active_conns conn_max_idle_time conn_max_lifetime max_conn_age \
    idle_check_frequency max_retries max_retries_per_request min_retry_backoff max_retry_backoff \
    max_redirects retry_on_timeout retry_on_error connect_retry reconnect_attempts socket_keepalive \
    keepalive no_delay tcp_nodelay health_check_interval socket_read_size decode_responses encoding \
    encoding_errors charset client_name connection_name name lib_name lib_version library_name \
    library_version disable_identity lazy_connect enable_ready_check enable_offline_queue \
    enable_auto_pipelining family abort_connect allow_admin persistent";

/// Removes the options that need no action.
pub(crate) fn skip_irrelevant(options: &mut UrlOptions) -> Result<(), ConnectError> {
    for name in IRRELEVANT.split_whitespace() {
        drop(options.take_like(name));
    }

    let protocols = options.take_like("protocol");
    if protocols.iter().all(|name| ["2", "3", "resp2", "resp3"].contains(&&*name.to_lowercase())) {
        return Ok(());
    }
    Err(invalid("protocol", "is 2 or 3"))
}

/// Returns whether `queue=fair` is given.
pub(crate) fn fair_queue(options: &mut UrlOptions) -> Result<bool, ConnectError> {
    match one(options, &["queue"])?.as_deref() {
        None => Ok(false),
        Some("fair") => Ok(true),
        Some(_) => {
            Err(ConnectError::Invalid("there is one kind of queue: write ?queue=fair".into()))
        }
    }
}

pub(crate) fn keys(options: &mut UrlOptions) -> Result<KeyOptions, ConnectError> {
    let tokens = match one(options, &["tokens"])?.map(|kind| kind.to_lowercase()).as_deref() {
        None => None,
        Some("clock") => Some(Tokens::Clock),
        Some("counter") => Some(Tokens::Counter),
        Some(_) => return Err(invalid("tokens", "is `clock` or `counter`")),
    };
    KeyOptions::new(one(options, &["prefix", "key_prefix"])?.unwrap_or_default(), tokens)
}

/// Combines the login before the `@` with the options, and returns it with a second login to try.
/// If the URL has no password, the first login has the one from `redis-cli`'s environment variable.
/// The second then has none, because the variable may be meant for another server.
pub(crate) fn logins(
    options: &mut UrlOptions,
    user: Option<&str>,
    password: Option<&Secret>,
) -> Result<(Login, Option<Login>), ConnectError> {
    let mut merge = |given: Option<&str>, names: &[&str; 2]| match (
        given.filter(|given| !given.is_empty()),
        one(options, names)?,
    ) {
        (Some(given), Some(option)) if given != option => {
            Err(invalid(names[0], "contradicts the login before the @"))
        }
        (given, option) => Ok(given.map(Secret::new).or_else(|| option.map(Secret::new))),
    };
    let user = merge(user, &["username", "user"])?;
    let password = merge(password.map(Secret::expose), &["password", "pass"])?;
    let login = Login { user, password, ..Login::default() };

    let from_environment = ["REDISCLI_AUTH", "VALKEYCLI_AUTH"].into_iter().find_map(|variable| {
        let password = env::var(variable).ok().filter(|password| !password.is_empty())?;
        let password = Some(Secret::new(password));
        Some(Login { password, variable: Some(variable), ..login.clone() })
    });
    Ok(match from_environment {
        Some(from_environment) if login.password.is_none() => (from_environment, Some(login)),
        _ => (login, None),
    })
}

/// Returns the Sentinels' login, and a second one to try. Without a password of their own, the
/// second is the primary's.
pub(crate) fn sentinel_logins(
    options: &mut UrlOptions,
    primary: &Login,
) -> Result<(Login, Option<Login>), ConnectError> {
    let user = one(options, &["sentinel_username", "sentinel_user"])?.map(Secret::new);
    let password = one(options, &["sentinel_password", "sentinel_pass"])?.map(Secret::new);
    let file = match (&password, one(options, &["sentinel_password_file"])?) {
        (Some(_), Some(_)) => {
            return Err(invalid("sentinel_password_file", "contradicts `sentinel_password`"));
        }
        (None, Some(path)) => Some(Rotating::from_file("sentinel_password_file", &path)?),
        (_, None) => None,
    };
    let password = password.or_else(|| file.as_ref().map(Rotating::current));
    if user.is_some() && password.is_none() {
        return Err(invalid("sentinel_username", "needs `sentinel_password`"));
    }
    let second = (password.is_none() && primary.password.is_some())
        .then(|| Login { for_sentinel: true, ..primary.clone() });
    Ok((Login { user, password, file, variable: None, for_sentinel: true }, second))
}

/// Returns whether the connection uses TLS, which an option may turn on but not off.
pub(crate) fn uses_tls(options: &mut UrlOptions, by_scheme: bool) -> Result<bool, ConnectError> {
    let mut by_option = None;
    for name in ["ssl", "tls", "use_ssl", "use_tls"] {
        let Some(on) = flag(options, name)? else { continue };
        let contradicts_scheme = by_scheme && !on;
        let contradicts_option = by_option == Some(!on);
        if contradicts_scheme || contradicts_option {
            return Err(invalid(name, "contradicts the scheme or another option: remove it"));
        }
        by_option = Some(on);
    }
    Ok(by_scheme || by_option == Some(true))
}

/// Returns the TLS configuration if it is `needed`, and warns if it does not verify the server.
pub(crate) fn tls_config(
    options: &mut UrlOptions,
    needed: bool,
    findings: &mut Vec<Finding>,
) -> Result<Option<Rotating<Arc<ClientConfig>>>, ConnectError> {
    const FILES: [&str; 3] = [
        "cacert ca cafile ca_file ssl_ca ssl_ca_certs ssl_ca_file sslrootcert tls_ca_cert_file",
        "cert certfile cert_file ssl_cert ssl_certfile sslcert tls_cert_file",
        "key keyfile key_file ssl_key ssl_keyfile sslkey tls_key_file",
    ];
    // For each file, use the spelling that the URL has, or else Tenure's own.
    let names = FILES.map(|names| {
        let given = names.split(' ').find(|name| options.clone().take(name).is_some());
        given.or_else(|| names.split(' ').next()).unwrap_or_default()
    });
    let files = TlsFiles::take(options, names);
    let (verify, strict_option) = verification(options)?;
    if !needed {
        files.refuse_without_tls("write rediss://")?;
        let remedy = "needs TLS, but this URL would connect unencrypted: write rediss://";
        return strict_option.map_or(Ok(None), |name| Err(invalid(name, remedy)));
    }

    let unchecked = match verify {
        Verify::ChainAndName => None,
        Verify::Chain => Some("the host name in the server's certificate"),
        Verify::Nothing => Some("the server's certificate"),
    };
    if let Some(what) = unchecked {
        findings.push(Finding::new(format!(
            "the URL turns off the check of {what}, so another host could pose as the server and \
             read the password; remove that option, and name a private CA with cacert=FILE"
        )));
    }

    // A CA file must exist, but its contents matter only if the server is verified.
    files.ca()?;
    let ca = files.ca_file().filter(|_| verify != Verify::Nothing);
    let config = tls::rotating_files(ca, files.identity_files()?, move |ca, identity| {
        let settings =
            Settings::default().with_ca(ca.map(Vec::from)).with_identity(identity.cloned());
        settings.with_verify(verify).client_config().map(Arc::new)
    });
    config.map(Some)
}

/// The first option that turns a certificate check on, and the first that turns it off.
#[derive(Default)]
struct Check {
    enabled_by: Option<&'static str>,
    disabled_by: Option<&'static str>,
}

impl Check {
    fn set(&mut self, option: &'static str, is_on: bool) {
        let first = if is_on { &mut self.enabled_by } else { &mut self.disabled_by };
        first.get_or_insert(option);
    }
}

/// Returns what to verify, and the name of an option that explicitly asks for verification.
fn verification(options: &mut UrlOptions) -> Result<(Verify, Option<&'static str>), ConnectError> {
    let mut chain = Check::default();
    let mut host_name = Check::default();
    for option in ["ssl_cert_reqs", "verify_peer"] {
        let Some(value) = one(options, &[option])? else { continue };
        match value.to_lowercase().trim_start_matches("ssl.").trim_start_matches("cert_") {
            "none" | "false" | "no" | "0" => chain.set(option, false),
            "required" | "optional" | "full" | "true" | "yes" | "1" | "2" => {
                chain.set(option, true)
            }
            "ca" => {
                chain.set(option, true);
                host_name.set(option, false);
            }
            _ => return Err(invalid(option, "is `required` or `none`")),
        }
    }
    if let Some(rejects) = flag(options, "reject_unauthorized")? {
        chain.set("reject_unauthorized", rejects);
    }
    for option in ["skip_verify", "insecure_skip_verify"] {
        if let Some(skips) = flag(options, option)? {
            chain.set(option, !skips);
        }
    }
    if let Some(checks) = flag(options, "ssl_check_hostname")? {
        host_name.set("ssl_check_hostname", checks);
    }

    let strict = chain.enabled_by.or(host_name.enabled_by);
    let verify = match (chain.disabled_by, strict) {
        (Some(lax), Some(strict)) => return Err(invalid(lax, &format!("contradicts `{strict}`"))),
        (Some(_), None) => Verify::Nothing,
        (None, _) if host_name.disabled_by.is_some() => Verify::Chain,
        (None, _) => Verify::ChainAndName,
    };
    Ok((verify, strict))
}

/// Takes a boolean option.
pub(crate) fn flag(options: &mut UrlOptions, name: &str) -> Result<Option<bool>, ConnectError> {
    match one(options, &[name])?.map(|value| value.to_lowercase()).as_deref() {
        None => Ok(None),
        Some("true" | "1" | "yes" | "on") => Ok(Some(true)),
        Some("false" | "0" | "no" | "off") => Ok(Some(false)),
        Some(_) => Err(invalid(name, "is `true` or `false`")),
    }
}

/// Takes the option that has these `names`. It may be repeated only with the same value. An empty
/// value, as from an unset variable in a template, counts as none.
pub(crate) fn one(
    options: &mut UrlOptions,
    names: &[&str],
) -> Result<Option<String>, ConnectError> {
    let mut values: Vec<_> = names.iter().flat_map(|name| options.take_like(name)).collect();
    values.retain(|value| !value.is_empty());
    values.dedup();
    if values.len() > 1
        && let Some(name) = names.first()
    {
        return Err(invalid(name, "is given twice, with different values"));
    }
    Ok(values.pop())
}

fn invalid(name: &str, problem: &str) -> ConnectError {
    ConnectError::Invalid(format!("the URL option `{name}` {problem}"))
}
