//! Parses a `zookeeper://` or `zookeepers://` URL, and opens sessions with its settings.

use std::{fmt, net::SocketAddr, time::Duration};

use tenure_dialects::zookeeper::Layout;
use tenure_store::{ConnectError, Rotating, Secret, StoreAddress, StoreUrl, TlsFiles, UrlError};
use tenure_support::{connecting, tls};
use zookeeper_client::{Acls, Client, Connector, Error, SaslOptions};

use crate::{certificates::Certificates, spawner::on_tokio};

/// How long a server may be silent before the client tries another. It is short enough to connect
/// there in time to keep a lease. For a session timeout below 10/3 s, the client uses 2/5 of that.
const SILENCE: Duration = Duration::from_secs(2);

const DEFAULT_PORT: u16 = 2181;

/// A parsed URL: the servers, the login and the node layout. Formatting it reveals no secret.
#[derive(Clone)]
pub(crate) struct Address {
    /// The servers, separated by commas.
    servers: String,
    /// The path below which the locks are, or `/` if the URL has none.
    pub(crate) chroot: String,
    login: Option<Login>,
    tls: Option<Certificates>,
    pub(crate) layout: Layout,
    pub(crate) acls: Acls<'static>,
    /// The servers' `tickTime`, if the URL gives it.
    pub(crate) tick: Option<Duration>,
    pub(crate) connect_timeout: Duration,
    /// The client library's limit for a connection and for any later silence.
    silence: Duration,
}

#[derive(Clone)]
struct Login {
    user: String,
    password: Rotating<Secret>,
    sasl: bool,
}

impl Address {
    pub(crate) fn parse(url: &str) -> Result<Self, ConnectError> {
        let (url, password_file) = StoreAddress::resolve_rotating("zookeeper", url)?;
        let mut url = StoreUrl::parse(url.expose()).map_err(invalid)?;
        let tls = match url.scheme() {
            "zookeeper" => false,
            "zookeepers" => true,
            _ => return Err(invalid(UrlError::Scheme)),
        };

        let servers: Vec<_> = url.hosts().iter().map(ToString::to_string).collect();
        if servers.is_empty() || !servers.iter().all(|server| is_server(server)) {
            return Err(invalid("a host name or port is missing or invalid"));
        }

        // Not percent-decoded, as in ZooKeeper's own connection strings.
        let chroot = if url.raw_path().is_empty() { "/" } else { url.raw_path() }.to_owned();
        if !is_chroot(&chroot) {
            return Err(invalid("the chroot has an empty part, a . or .., or a control character"));
        }

        let layouts = [
            ("curator", Layout::Curator),
            ("kazoo", Layout::Kazoo),
            ("latch", Layout::Latch),
            ("curator-rw", Layout::CuratorReadWrite),
        ];

        let layout = choice(&mut url, "layout", &layouts)?.unwrap_or_default();
        let sasl = choice(&mut url, "auth", &[("digest", false), ("sasl", true)])?.unwrap_or(false);
        let login = Login::of(&url, password_file, sasl)?;
        let private = choice(&mut url, "acl", &[("open", false), ("creator", true)])?;
        let acls = if private.unwrap_or_else(|| login.is_some()) {
            Acls::creator_all()
        } else {
            Acls::anyone_all()
        };
        let tick = take_tick(&mut url)?;
        let files = TlsFiles::take(url.options(), ["ca", "cert", "key"]);
        let connect_timeout = connecting::take_timeout(url.options())?;
        url.options()
            .refuse_rest(
                "layout, auth, acl, tickTime, ca, cert, key, password_file, connect_timeout",
            )
            .map_err(invalid)?;

        let tls = if tls {
            Some(Certificates::load(&files)?)
        } else {
            files.refuse_without_tls("write zookeepers:// instead of zookeeper://")?;
            None
        };

        Ok(Self {
            servers: servers.join(","),
            chroot,
            login,
            tls,
            layout,
            acls,
            tick,
            connect_timeout,
            silence: SILENCE,
        })
    }

    /// Returns one address for each server.
    pub(crate) fn each_server(&self) -> impl Iterator<Item = Self> {
        self.servers.split(',').map(|server| Self { servers: server.to_owned(), ..self.clone() })
    }

    /// Returns this address with `ips` added before its servers.
    pub(crate) fn with_ips(&self, ips: &[SocketAddr]) -> Self {
        let ips: String = ips.iter().map(|ip| format!("{ip},")).collect();
        Self { servers: ips + &self.servers, ..self.clone() }
    }

    /// Returns this address with the client library's own limit on silence, which is 2/5 of the
    /// session's timeout.
    pub(crate) fn for_slow_link(&self) -> Self {
        Self { silence: Duration::ZERO, ..self.clone() }
    }

    pub(crate) fn scope(&self) -> String {
        format!("chroot {} on {}", self.chroot, self.servers)
    }

    /// Opens a session with this timeout, or the nearest that the servers allow. Dropping the
    /// client leaves the session to expire, because the work under its locks may still be running.
    pub(crate) async fn open(&self, timeout: Duration) -> Result<Client, Error> {
        self.connect(Client::connector().with_session_timeout(timeout).with_detached()).await
    }

    /// Opens a session that holds no locks, and ends with its client.
    pub(crate) async fn open_probe(&self, timeout: Duration) -> Result<Client, Error> {
        self.connect(Client::connector().with_session_timeout(timeout)).await
    }

    /// Connects to the session of `client` with the current password, after `client` has stopped
    /// reconnecting.
    pub(crate) async fn resume(&self, client: &Client) -> Result<Client, Error> {
        let connector = Client::connector().with_session_timeout(client.session_timeout());
        self.connect(connector.with_session(client.session().clone()).with_detached()).await
    }

    async fn connect(&self, connector: Connector) -> Result<Client, Error> {
        let mut connector = connector.with_connection_timeout(self.silence);
        connector = match &self.login {
            Some(Login { user, password, sasl: true }) => connector.with_sasl(
                SaslOptions::digest_md5(user.clone(), password.current().expose().to_owned()),
            ),
            Some(Login { user, password, sasl: false }) => connector
                .with_auth("digest", format!("{user}:{}", password.current().expose()).as_bytes()),
            None => connector,
        };
        let cluster = format!("{}{}", self.servers, self.chroot);
        match &self.tls {
            Some(tls) => on_tokio(tls.connect(connector, &cluster)).await,
            None => on_tokio(connector.connect(&cluster)).await,
        }
    }

    pub(crate) fn tls_settings(&self) -> Option<tls::Settings> {
        self.tls.as_ref().map(Certificates::settings)
    }

    pub(crate) const fn is_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// Returns each server's host and port.
    pub(crate) fn hosts(&self) -> impl Iterator<Item = (String, u16)> {
        self.servers.split(',').filter_map(|server| {
            let (host, port) = host_and_port(server)?;
            Some((host.to_owned(), port))
        })
    }
}

impl Login {
    fn of(
        url: &StoreUrl,
        file: Option<Rotating<Secret>>,
        sasl: bool,
    ) -> Result<Option<Self>, ConnectError> {
        match (url.user(), url.password()) {
            (Some(user), Some(password)) if !user.contains(':') => {
                let password = file.unwrap_or_else(|| Rotating::fixed(password.clone()));
                Ok(Some(Self { user: user.to_owned(), password, sasl }))
            }
            (None, None) if sasl => Err(invalid("auth=sasl needs a user and a password")),
            (None, None) => Ok(None),
            _ => Err(invalid("a login needs a user name without a colon, and a password")),
        }
    }
}

/// Takes the option `tickTime`, which is in milliseconds.
fn take_tick(url: &mut StoreUrl) -> Result<Option<Duration>, ConnectError> {
    let Some(value) = url.options().take("tickTime") else { return Ok(None) };
    match value.parse::<u64>() {
        Ok(millis) if millis > 0 => Ok(Some(Duration::from_millis(millis))),
        _ => Err(invalid("`tickTime` is not a positive number")),
    }
}

/// Takes the option `name`, whose value must be one of `choices`.
fn choice<T: Copy>(
    url: &mut StoreUrl,
    name: &str,
    choices: &[(&str, T)],
) -> Result<Option<T>, ConnectError> {
    let Some(value) = url.options().take(name) else { return Ok(None) };
    let chosen = choices.iter().find(|(word, _)| *word == value);
    chosen.map(|&(_, meaning)| Some(meaning)).ok_or_else(|| {
        let words: Vec<_> = choices.iter().map(|&(word, _)| word).collect();
        invalid(format!("`{name}` must be one of {}", words.join(", ")))
    })
}

/// Returns the error for an invalid URL. `cause` must not repeat the URL, which may hold a
/// password.
fn invalid(cause: impl fmt::Display) -> ConnectError {
    let expected = "zookeeper://host:2181,host2:2181/chroot, zookeeper://user:password@host for a \
                    login, or zookeepers://host:2281?ca=/path/ca.pem for TLS";
    ConnectError::invalid_url("ZooKeeper", cause, expected)
}

fn is_server(server: &str) -> bool {
    host_and_port(server).is_some()
}

/// Splits `host`, `host:port` or `[ipv6]:port`. Returns `None` if a part is invalid.
fn host_and_port(server: &str) -> Option<(&str, u16)> {
    let (host, port) = match server.strip_prefix('[') {
        Some(rest) => rest.split_once(']')?,
        None => server.split_at(server.find(':').unwrap_or(server.len())),
    };
    let is_valid_host = !host.is_empty()
        && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:%".contains(&byte));
    let port = match port {
        "" => DEFAULT_PORT,
        port => port.strip_prefix(':')?.parse().ok().filter(|&port| port > 0)?,
    };
    is_valid_host.then_some((host, port))
}

/// Returns whether `path` is `/`, or has no control character and no empty, `.` or `..` part.
fn is_chroot(path: &str) -> bool {
    let is_node = |part| !matches!(part, "" | "." | "..");
    path == "/" || !path.contains(char::is_control) && path.split('/').skip(1).all(is_node)
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.servers)?;
        if self.chroot == "/" { Ok(()) } else { f.write_str(&self.chroot) }
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Address({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_valid_urls() {
        for (url, expected, layout, tick) in [
            ("zookeeper://u:se#cret@a/x%20y", "a/x%20y", Layout::Curator, None),
            ("zookeeper://localhost", "localhost", Layout::Curator, None),
            (
                "zookeeper://a:2181,b:2182,[::1]:2183/x/y",
                "a:2181,b:2182,[::1]:2183/x/y",
                Layout::Curator,
                None,
            ),
            (
                "zookeeper://user:s%40cret@10.0.0.1:2181/?layout=kazoo",
                "10.0.0.1:2181",
                Layout::Kazoo,
                None,
            ),
            (
                "zookeeper://user:secret@a/locks?auth=sasl&acl=open&tickTime=2000",
                "a/locks",
                Layout::Curator,
                Some(Duration::from_secs(2)),
            ),
        ] {
            let address = Address::parse(url).unwrap();
            assert_eq!(address.to_string(), expected);
            assert_eq!((address.layout, address.tick), (layout, tick));
            assert!(!format!("{address:?}").contains("cret"));
        }
        let hosts: Vec<_> = Address::parse("zookeeper://a,[::1]:7").unwrap().hosts().collect();
        assert_eq!(hosts, [("a".to_owned(), 2181), ("::1".to_owned(), 7)]);
    }

    #[test]
    fn login_defaults_to_creator_acl() {
        let acls = |url| format!("{:?}", Address::parse(url).unwrap().acls);
        let anyone = acls("zookeeper://a");
        let creator = acls("zookeeper://u:p@a");
        assert_ne!(anyone, creator);
        assert_eq!(acls("zookeeper://u:p@a?acl=open"), anyone);
        assert_eq!(acls("zookeeper://a?acl=creator"), creator);
    }

    #[test]
    fn invalid_url_error_shows_format_and_hides_secrets() {
        for url in [
            "",
            "localhost:2181",
            "http://user:secret@host",
            "zookeeper://",
            "zookeeper://a,,b",
            "zookeeper://user:secret@host:0",
            "zookeeper://user:secret@host:secret",
            "zookeeper://user:sec/ret@host",
            "zookeeper://user:1/secret@host",
            "zookeeper://secret@host",
            "zookeeper://:secret@host",
            "zookeeper://user:secret%ff@host",
            "zookeeper://us%3aer:secret@host",
            "zookeeper://user:secret@host//x",
            "zookeeper://user:secret@host/x/../secret",
            "zookeeper://user:secret@host?layout=secret",
            "zookeeper://user:secret@host?secret",
            "zookeeper://user:secret@host?tickTime=0",
        ] {
            let Err(ConnectError::Invalid(text)) = Address::parse(url) else { panic!("{url}") };
            assert!(text.contains("zookeeper://host") && !text.contains("secret"), "{text}");
        }
    }

    #[test]
    fn option_errors_name_the_problem() {
        for (url, word) in [
            ("zookeepers://a", "?ca=/path/to/ca.pem"),
            ("zookeepers://a?ca=/nowhere/ca.pem", "cannot read /nowhere/ca.pem"),
            ("zookeeper://a?ca=/ca.pem", "`ca` needs TLS"),
            ("zookeeper://a?cert=/cert.pem", "`cert` needs TLS"),
            ("zookeeper://a?key=/key.pem", "`key` needs TLS"),
            ("zookeeper://a?layot=kazoo", "`layot`"),
            ("zookeepers://a?ca=PASTED-KEY", "cannot read the file"),
            ("zookeeper://a?auth=sasl", "user:password@"),
        ] {
            let Err(ConnectError::Invalid(text)) = Address::parse(url) else { panic!("{url}") };
            assert!(text.contains(word), "{text}");
        }
    }
}
