//! Reads a Redis URL. Each option is honoured, refused by name, or reported as having no effect.

use redis::ConnectionAddr;
use tenure_store::{ConnectError, Finding, Secret, StoreUrl, TlsFiles, UrlError, UrlOptions};

const FORMS: &str = "redis://host, redis://user:password@host:6379/0, rediss://host for TLS, or \
                     unix:///path/to/socket";
const OPTIONS: &str = "queue=fair; cacert, cert and key with rediss://; db, user and pass with \
                       unix://";

/// Everything that a URL says.
pub(crate) struct Url {
    pub(crate) addr: ConnectionAddr,
    pub(crate) database: i64,
    pub(crate) user: Option<Secret>,
    pub(crate) password: Option<Secret>,
    pub(crate) files: TlsFiles,
    pub(crate) fair: bool,
    pub(crate) findings: Vec<Finding>,
}

impl Url {
    pub(crate) fn parse(text: &str) -> Result<Self, ConnectError> {
        let (text, fragment) = split_fragment(text.trim());
        let (scheme, rest) = text.split_once(':').ok_or_else(|| invalid(UrlError::Scheme))?;
        let (tls, socket) = match scheme.to_ascii_lowercase().as_str() {
            "redis" | "valkey" => (false, false),
            "rediss" | "valkeys" => (true, false),
            "unix" | "redis+unix" | "valkey+unix" => (false, true),
            _ => return Err(invalid(UrlError::Scheme)),
        };
        let url = if socket { StoreUrl::parse(&socket_url(rest)) } else { StoreUrl::parse(text) };
        let mut url = url.map_err(invalid)?;
        let (addr, database) = if socket { unix(&mut url)? } else { tcp(&mut url, tls)? };
        let (user, password) = (url.user().map(Secret::new), url.password().cloned());

        let options = url.options();
        let user = login(options, user, ["user", "username"])?;
        let password = login(options, password, ["pass", "password"])?;
        let files = TlsFiles::take(options, ["cacert", "cert", "key"]);
        if !tls {
            files.refuse_without_tls("write rediss://")?;
        }
        confirm_tls(options, tls)?;
        let protocols = options.take_all("protocol");
        if !protocols.iter().all(|name| ["2", "3", "resp2", "resp3"].contains(&name.as_str())) {
            return Err(invalid("the option `protocol` is neither 2 nor 3"));
        }
        let queues = options.take_all("queue");
        if queues.iter().any(|queue| queue != "fair") {
            let text = "there is one kind of queue: write ?queue=fair";
            return Err(ConnectError::Invalid(text.into()));
        }
        let mut findings = options.ignore_rest(OPTIONS)?;
        match fragment {
            None => {}
            Some("insecure") => {
                return Err(invalid(
                    "#insecure is not supported; name the server's CA with rediss://…?cacert=FILE",
                ));
            }
            Some(text) if tls || text.contains('=') => {
                return Err(invalid("a # follows the host; options start with ?"));
            }
            Some(_) => {
                findings.push(Finding::about_address("the text after # in the URL has no effect"))
            }
        }
        Ok(Self { addr, database, user, password, files, fair: !queues.is_empty(), findings })
    }
}

/// Returns a Redis URL for each host of `redlock://user:password@one,two,three/0`.
pub(crate) fn redlock_servers(text: &str) -> Result<Vec<String>, ConnectError> {
    let invalid = |error: UrlError| error.for_store("RedLock", "redlock://HOST,HOST,HOST");
    let url = StoreUrl::parse(text).map_err(invalid)?;
    if url.hosts().is_empty() {
        return Err(invalid(UrlError::Host));
    }
    let scheme = match url.scheme().to_ascii_lowercase().as_str() {
        "redlock" => "redis",
        "redlocks" => "rediss",
        _ => return Err(invalid(UrlError::Scheme)),
    };
    let encode = |text: &str| text.bytes().map(|byte| format!("%{byte:02X}")).collect::<String>();
    let user = encode(url.user().unwrap_or_default());
    let password = encode(url.password().map_or("", Secret::expose));
    let (path, query) = (url.raw_path(), url.raw_query().expose());
    let server = |host| format!("{scheme}://{user}:{password}@{host}{path}?{query}");
    Ok(url.hosts().iter().map(server).collect())
}

fn invalid(cause: impl std::fmt::Display) -> ConnectError {
    ConnectError::invalid_url("Redis", cause, FORMS)
}

/// Splits at the first `#` that cannot be part of a password.
fn split_fragment(text: &str) -> (&str, Option<&str>) {
    let after_login = text.rsplit('@').next().unwrap_or(text);
    let fragment = after_login.split_once('#').map(|(_, fragment)| fragment);
    (fragment.map_or(text, |fragment| &text[..text.len() - fragment.len() - 1]), fragment)
}

/// A socket's URL may be `unix:/path`, and a `+` in its options is a space.
fn socket_url(rest: &str) -> String {
    let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
    let place = place.strip_prefix("//").unwrap_or(place);
    format!("unix://{place}?{}", query.replace('+', "%20"))
}

fn unix(url: &mut StoreUrl) -> Result<(ConnectionAddr, i64), ConnectError> {
    if url.path().is_empty() || url.hosts().iter().any(|host| host.name() != "localhost") {
        return Err(invalid("the socket's path is not absolute"));
    }
    let database = url.options().take("db").map_or(Ok(0), |number| database(&number))?;
    Ok((ConnectionAddr::Unix(url.path().into()), database))
}

fn tcp(url: &mut StoreUrl, tls: bool) -> Result<(ConnectionAddr, i64), ConnectError> {
    let (host, port) = match url.hosts() {
        [_, _, ..] => return Err(invalid("it names several hosts; name one, or use a RedLock")),
        [host] if ["0.0.0.0", "::"].contains(&host.name()) => {
            return Err(invalid("the host is a wildcard address"));
        }
        [host] if !host.name().is_empty() => (host.name().to_owned(), host.port().unwrap_or(6379)),
        _ => return Err(invalid(UrlError::Host)),
    };
    let in_path = match url.path().trim_matches('/') {
        "" => 0,
        number => database(number)?,
    };
    for name in ["db", "database"] {
        for value in url.options().take_all(name) {
            let number = database(&value)?;
            if number != in_path {
                return Err(ConnectError::Invalid(format!(
                    "the URL option `{name}` names database {number}, but the path selects \
                     database {in_path}, which is what older clients with this URL use: remove \
                     the option and write the number as the path, as in redis://host/{number}"
                )));
            }
        }
    }
    let addr = if tls {
        ConnectionAddr::TcpTls { host, port, insecure: false, tls_params: None }
    } else {
        ConnectionAddr::Tcp(host, port)
    };
    Ok((addr, in_path))
}

fn database(number: &str) -> Result<i64, ConnectError> {
    number.parse().map_err(|_| invalid("the database (the path, or `db`) is not a number"))
}

/// Returns the user or password that was given before the `@`, or under one of `names`.
fn login(
    options: &mut UrlOptions,
    given: Option<Secret>,
    names: [&str; 2],
) -> Result<Option<Secret>, ConnectError> {
    let mut given = given.filter(|given| !given.expose().is_empty());
    for name in names {
        let Some(value) = options.take_secret(name) else { continue };
        if given.is_some_and(|given| given != value) {
            return Err(invalid(format_args!("the option `{name}` contradicts the login")));
        }
        given = Some(value);
    }
    Ok(given)
}

/// Accepts other clients' TLS options only where they say what the scheme does anyway.
fn confirm_tls(options: &mut UrlOptions, tls: bool) -> Result<(), ConnectError> {
    let (agreeing, fact): (&[&str], _) = if tls {
        (
            &["true", "1", "yes", "required", "cert_required"],
            "rediss:// always encrypts and verifies the server; name a private CA with cacert=FILE",
        )
    } else {
        (&["false", "0", "no"], "this URL would connect unencrypted; write rediss:// for TLS")
    };
    for name in ["ssl", "tls", "ssl_cert_reqs", "ssl_check_hostname"] {
        let agrees = |value: &String| agreeing.contains(&value.to_ascii_lowercase().as_str());
        if !options.take_all(name).iter().all(agrees) {
            let text = format!("the URL option `{name}` is not supported with this value: {fact}");
            return Err(ConnectError::Invalid(text));
        }
    }
    Ok(())
}
