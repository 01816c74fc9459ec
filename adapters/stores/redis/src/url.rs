//! Reads a Redis, Sentinel or RedLock URL.

use std::fmt;

use tenure_store::{
    ConnectError, Finding, Rotating, Secret, StoreAddress, StoreUrl, UrlError, UrlOptions,
};
use tenure_support::connecting;

use crate::{
    address::{Address, Endpoint, Login},
    key_options::KeyOptions,
    url_options,
};

const FORMS: &str = "redis://host, redis://user:password@host:6379/0, rediss://host for TLS, \
                     redis+sentinel://host,host/NAME, or unix:///path/to/socket";
const SENTINEL_FORM: &str = "redis+sentinel://host:26379,host:26379/NAME[/DATABASE]";
const REDLOCK_FORM: &str = "redlock://HOST,HOST,HOST";

const DEFAULT_PORT: u16 = 6379;
const DEFAULT_SENTINEL_PORT: u16 = 26379;

/// A parsed URL.
pub(crate) struct Url {
    /// The hosts, or the one primary that the `sentinels` know.
    pub(crate) servers: Vec<Address>,
    pub(crate) sentinels: Vec<Address>,
    pub(crate) keys: KeyOptions,
    /// Whether `queue=fair` is set.
    pub(crate) fair: bool,
    pub(crate) findings: Vec<Finding>,
}

/// The kind of URL, which its scheme selects.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Tcp,
    Unix,
    Sentinel,
    Redlock,
}

impl Url {
    pub(crate) fn parse(text: &str) -> Result<Self, ConnectError> {
        Self::parse_resolved(StoreAddress::resolve_rotating("redis", text)?, false)
    }

    pub(crate) fn parse_redlock(text: &str) -> Result<Self, ConnectError> {
        Self::parse_resolved(StoreAddress::resolve_rotating("redlock", text)?, true)
    }

    fn parse_resolved(
        (text, password_file): (Secret, Option<Rotating<Secret>>),
        redlock: bool,
    ) -> Result<Self, ConnectError> {
        let (text, fragment) = split_fragment(text.expose());
        let (scheme, rest) = text.split_once(':').unwrap_or_default();
        let (form, tls) = Form::from_scheme(scheme, redlock)?;
        let url = if form == Form::Unix {
            StoreUrl::parse(&socket_url(rest))
        } else {
            StoreUrl::parse(text)
        };
        let mut url = url.map_err(|error| form.invalid(error))?;
        let mut options = url.options().clone();
        let options = &mut options;
        let mut findings = Vec::new();

        let (endpoints, database) = match form {
            Form::Tcp | Form::Redlock => {
                (hosts(&url, form, DEFAULT_PORT)?, tcp_database(&url, form, options)?)
            }
            Form::Unix => socket(&url, options)?,
            Form::Sentinel => primary(&url, options)?,
        };
        let (login, second_login) = url_options::logins(options, url.user(), url.password())?;
        let login = Login { file: password_file, ..login };

        let tls = url_options::uses_tls(options, tls)?;
        if tls && form == Form::Unix {
            return Err(form.invalid("a Unix socket has no TLS: remove the option `ssl` or `tls`"));
        }
        let sentinel_tls =
            form == Form::Sentinel && url_options::flag(options, "sentinel_tls")?.unwrap_or(tls);
        let config = url_options::tls_config(options, tls || sentinel_tls, &mut findings)?;

        // Build the addresses of the Sentinels, if any, and of the servers.
        let connect_timeout = connecting::take_timeout(options)?;
        let allows_eviction = url_options::flag(options, "allow_eviction")?.unwrap_or(false);
        let mut sentinels = Vec::new();
        if form == Form::Sentinel {
            let (login, second_login) = url_options::sentinel_logins(options, &login)?;
            for endpoint in hosts(&url, form, DEFAULT_SENTINEL_PORT)? {
                sentinels.push(Address {
                    endpoint,
                    tls: if sentinel_tls { config.clone() } else { None },
                    seed_host: None,
                    login: login.clone(),
                    second_login: second_login.clone(),
                    database: 0,
                    connect_timeout,
                    allows_eviction,
                });
            }
        }
        let server = |endpoint| Address {
            endpoint,
            tls: if tls { config.clone() } else { None },
            seed_host: None,
            login: login.clone(),
            second_login: second_login.clone(),
            database,
            connect_timeout,
            allows_eviction,
        };
        let servers = endpoints.into_iter().map(server).collect();

        let keys = url_options::keys(options)?;
        let fair = url_options::fair_queue(options)?;
        url_options::skip_irrelevant(options)?;
        findings.extend(options.ignore_rest(url_options::SUPPORTED)?);
        match fragment {
            None => {}
            Some("insecure") => {
                return Err(form.invalid(
                    "#insecure is not supported; name the server's CA with rediss://…?cacert=FILE",
                ));
            }
            Some(text) if tls || text.contains('=') || !keys.prefix().is_empty() => {
                return Err(form.invalid("a # follows the host; options start with ?"));
            }
            Some(_) => {
                findings.push(Finding::about_address("the text after # in the URL has no effect"));
            }
        }
        Ok(Self { servers, sentinels, keys, fair, findings })
    }
}

impl Form {
    /// Returns the form that `scheme` selects, and whether it uses TLS.
    fn from_scheme(scheme: &str, redlock: bool) -> Result<(Self, bool), ConnectError> {
        match (scheme, redlock) {
            ("redis" | "rediss", false) => Ok((Self::Tcp, scheme == "rediss")),
            ("redis+sentinel", false) => Ok((Self::Sentinel, false)),
            ("rediss+sentinel", false) => Ok((Self::Sentinel, true)),
            ("unix", false) => Ok((Self::Unix, false)),
            ("redlock" | "redlocks", true) => Ok((Self::Redlock, scheme == "redlocks")),
            (_, false) => Err(Self::Tcp.invalid(UrlError::Scheme)),
            (_, true) => Err(Self::Redlock.invalid(UrlError::Scheme)),
        }
    }

    fn invalid(self, cause: impl fmt::Display) -> ConnectError {
        match self {
            Self::Tcp | Self::Unix => ConnectError::invalid_url("Redis", cause, FORMS),
            Self::Sentinel => ConnectError::invalid_url("Redis Sentinel", cause, SENTINEL_FORM),
            Self::Redlock => ConnectError::invalid_url("RedLock", cause, REDLOCK_FORM),
        }
    }

    fn database(self, number: &str) -> Result<i64, ConnectError> {
        number.parse().map_err(|_| self.invalid("the database (the path, or `db`) is not a number"))
    }
}

/// Splits at the first `#` that cannot be part of a password.
fn split_fragment(text: &str) -> (&str, Option<&str>) {
    let after_login = text.rsplit('@').next().unwrap_or(text);
    match after_login.split_once('#') {
        Some((_, fragment)) => (&text[..text.len() - fragment.len() - 1], Some(fragment)),
        None => (text, None),
    }
}

/// Normalises a socket's URL, which may be `unix:/path`, and in whose options a `+` is a space.
fn socket_url(rest: &str) -> String {
    let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
    let place = place.strip_prefix("//").unwrap_or(place);
    format!("unix://{place}?{}", query.replace('+', "%20"))
}

/// Returns the endpoint and the database of a `unix://` URL.
fn socket(url: &StoreUrl, options: &mut UrlOptions) -> Result<(Vec<Endpoint>, i64), ConnectError> {
    if url.path().is_empty() || url.hosts().iter().any(|host| host.name() != "localhost") {
        return Err(Form::Unix.invalid("the socket's path is not absolute"));
    }
    let database = options.take("db").map_or(Ok(0), |number| Form::Unix.database(&number))?;
    Ok((vec![Endpoint::Unix(url.path().into())], database))
}

fn hosts(url: &StoreUrl, form: Form, default_port: u16) -> Result<Vec<Endpoint>, ConnectError> {
    if url.hosts().is_empty() {
        return Err(form.invalid(UrlError::Host));
    }
    let endpoints = url.hosts().iter().map(|host| match host.name() {
        "" => Err(form.invalid(UrlError::Host)),
        "0.0.0.0" | "::" => Err(form.invalid("the host is a wildcard address")),
        name => Ok(Endpoint::Tcp { host: name.into(), port: host.port().unwrap_or(default_port) }),
    });
    endpoints.collect()
}

/// Returns the database in the path, and rejects options that name another one.
fn tcp_database(url: &StoreUrl, form: Form, options: &mut UrlOptions) -> Result<i64, ConnectError> {
    let in_path = match url.path().trim_matches('/') {
        "" => 0,
        number => form.database(number)?,
    };
    for name in ["db", "database", "default_database"] {
        for value in options.take_like(name).into_iter().filter(|value| !value.is_empty()) {
            let number = form.database(&value)?;
            if number != in_path {
                return Err(ConnectError::Invalid(format!(
                    "the URL option `{name}` names database {number}, but the path selects \
                     database {in_path}, which is what older clients with this URL use: remove \
                     the option and write the number as the path, as in redis://host/{number}"
                )));
            }
        }
    }
    Ok(in_path)
}

/// Reads `/NAME[/DATABASE]`. Other clients give the name as an option, and the database as the
/// path.
fn primary(url: &StoreUrl, options: &mut UrlOptions) -> Result<(Vec<Endpoint>, i64), ConnectError> {
    let form = Form::Sentinel;
    let names = ["master_name", "master", "service_name", "sentinel_service", "sentinel_master"];
    let option = url_options::one(options, &names)?;
    let path: Vec<_> = url.path().split('/').filter(|part| !part.is_empty()).collect();
    let (name, in_path) = match (option.as_deref(), &path[..]) {
        (None | Some(""), []) => return Err(form.invalid("the name of the primary is missing")),
        (Some(name), []) | (None, &[name]) => (name, None),
        (Some(name), &[same]) if name == same => (name, None),
        (Some(name), &[database]) | (None, &[name, database]) => (name, Some(database)),
        _ => return Err(form.invalid("the path is not /NAME or /NAME/DATABASE")),
    };

    let in_option = url_options::one(options, &["db", "database"])?;
    let [in_path, in_option] =
        [in_path, in_option.as_deref()].map(|number| number.map(|number| form.database(number)));
    let database = match (in_path.transpose()?, in_option.transpose()?) {
        (Some(one), Some(other)) if one != other => {
            return Err(form.invalid("the option `db` contradicts the path"));
        }
        (one, other) => one.or(other).unwrap_or(0),
    };
    Ok((vec![Endpoint::Primary(name.to_owned())], database))
}

#[cfg(test)]
mod tests {
    use redis::IntoConnectionInfo as _;
    use tenure_store::Secret;

    use super::*;
    use crate::key_options::Tokens;

    fn describe(address: &Address) -> String {
        let [user, password] = [&address.login.user, &address.login.password]
            .map(|secret| secret.as_ref().map_or("", Secret::expose));
        let tls = if address.tls.is_some() { " tls" } else { "" };
        format!("{user}:{password}@{address}/{}{tls}", address.database)
    }

    fn meaning(url: &str) -> String {
        let url = Url::parse(url).unwrap_or_else(|error| panic!("{url}: {error}"));
        url.servers.iter().chain(&url.sentinels).map(describe).collect::<Vec<_>>().join(", ")
    }

    fn refusal(url: &str) -> String {
        let Err(ConnectError::Invalid(text)) = Url::parse(url) else { panic!("{url}") };
        assert!(!text.contains("secret"), "{text}");
        text
    }

    #[test]
    fn urls_keep_the_meaning_that_the_redis_crate_gives_them() {
        for url in [
            "redis://host/\r\n",
            "REDIS://host:1/3/",
            "valkey://u:a@b:c%40%PW@host/3?db=3&ssl=false&protocol=resp3",
            "redis://user:@host#note",
            "unix:/run/r.sock",
            "redis+unix://localhost/run/r%20.sock?db=3&user=u&pass=a+b%2B@c",
            "valkey+unix:///run/r@1.sock",
        ] {
            let info = url.into_connection_info().unwrap();
            let login = info.redis_settings();
            let [user, password] =
                [login.username(), login.password()].map(Option::unwrap_or_default);
            assert_eq!(meaning(url), format!("{user}:{password}@{}/{}", info.addr(), login.db()));
        }
    }

    #[test]
    fn parses_valid_urls() {
        for (url, expected) in [
            ("valkeys://:pw@[::1]:1?ssl=true&ssl_cert_reqs=required", ":pw@[::1]:1/0 tls"),
            ("redis://host?ssl=True", ":@host:6379/0 tls"),
            ("redis://host/3?password=p%23w&userName=u", "u:p#w@host:6379/3"),
            ("redis://:pw@host?ssl=&password=&db=", ":pw@host:6379/0"),
            ("redis://a,b:1", ":@a:6379/0, :@b:1/0"),
            ("redis+sentinel://a/m", ":@the Sentinels' primary \"m\"/0, :@a:26379/0"),
            (
                "rediss+sentinel://u:p@a:1,b/m/2?sentinel_username=s&sentinelPassword=q",
                "u:p@the Sentinels' primary \"m\"/2 tls, s:q@a:1/0 tls, s:q@b:26379/0 tls",
            ),
            (
                "rediss+sentinel://a/3?master_name=m&sentinel_tls=false",
                ":@the Sentinels' primary \"m\"/3 tls, :@a:26379/0",
            ),
            ("sentinel://a?serviceName=m&db=4", ":@the Sentinels' primary \"m\"/4, :@a:26379/0"),
        ] {
            assert_eq!(meaning(url), expected);
        }
        let redlock = Url::parse_redlock("redlocks://u:a,b%40@one, two:1/3").unwrap();
        let servers: Vec<_> = redlock.servers.iter().map(describe).collect();
        assert_eq!(servers, ["u:a,b@@one:6379/3 tls", "u:a,b@@two:1/3 tls"]);
    }

    #[test]
    fn options_that_cannot_be_honoured_are_refused_by_name() {
        for (url, word) in [
            ("redis://:secret@host?db=3", "/3"),
            ("redis://:secret@host/2?db=3&db=2", "/3"),
            ("redis://:secret@host?DB=3", "/3"),
            ("rediss://:secret@host?ssl=false", "`ssl`"),
            ("redis://:secret@host?ssl=true&tls=false", "`tls`"),
            ("redis://:secret@host?ssl=secret", "`ssl`"),
            ("redis://:secret@host?cacert=/ca.pem", "`cacert`"),
            ("redis://:secret@host?ssl_cert_reqs=required", "rediss://"),
            ("unix:///r.sock?tls=1&pass=secret", "`tls`"),
            ("rediss://:secret@host?ssl_cert_reqs=none&ssl_check_hostname=1", "contradicts"),
            ("rediss://:secret@host?ssl_ca_certs=/nowhere/ca.pem", "`ssl_ca_certs`"),
            ("rediss://:secret@host?ssl_ciphers=x", "`ssl_ciphers`"),
            ("rediss://:secret@host?cert=/a.pem", "needs both cert=FILE and key=FILE"),
            ("rediss://:secret@host?cert=/dev/null&key=/dev/null", "PEM"),
            ("rediss://:secret@host/#insecure", "#insecure"),
            ("redis://:secret@host?namespace=app", "`namespace`"),
            ("redis://:secret@host?prefix=a&keyPrefix=b", "`prefix`"),
            ("redis://:secret@host?prefix=a%7Bb", "hash tag"),
            ("redis://:secret@host?prefix=a#b", "a # follows"),
            ("redis://:secret@host?tokens=secret", "`clock`"),
            ("redis://:secret@host?queue=secret", "queue=fair"),
            ("redis://:secret@host?protocol=secret", "`protocol`"),
            ("redis://:secret@host?password=secret2", "`password`"),
            ("redis://:secret@host?sentinel_password=secret", "`sentinel_password`"),
            ("sentinel://:secret@host", "name of the primary is missing"),
            ("redis+sentinel://:secret@host/m/1?db=2", "`db`"),
            ("redis+sentinel://:secret@host/m/1/2", "/NAME/DATABASE"),
            ("redis+sentinel://:secret@host/m?sentinel_username=u", "`sentinel_password`"),
        ] {
            let text = refusal(url);
            assert!(text.contains(word), "{url}: {text}");
        }
    }

    #[test]
    fn unknown_options_are_reported_and_irrelevant_ones_are_not() {
        let url =
            Url::parse("redis://host?queu=fair&pool_size=5&socketTimeout=1&family=0").unwrap();
        assert!(matches!(&url.findings[..], [finding] if finding.text.contains("`queu`")));
        assert!(!url.fair);
        let url = Url::parse("unix:///r.sock?queue=fair&prefix=app%3A&tokens=counter").unwrap();
        assert_eq!(
            (url.fair, url.keys.prefix(), url.keys.tokens()),
            (true, "app:", Some(Tokens::Counter))
        );
        assert_eq!(url.findings, []);
    }

    #[test]
    fn a_bad_address_shows_the_expected_form_and_not_the_input() {
        for url in [
            "http://user:secret@host",
            "redlock://user:secret@host",
            "redis://",
            "redis://user:secret@host/secret",
            "redis://user:secret@host:secret",
            "redis://user:sec/ret@host",
            "rediss://user:secret@host#insecure-secret",
        ] {
            let text = refusal(url);
            assert!(text.contains("redis://host"), "{url}: {text}");
        }
    }
}
