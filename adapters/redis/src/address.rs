use std::{fmt, time::Duration};

use redis::{
    Client, ClientTlsConfig, ConnectionAddr, ConnectionInfo, IntoConnectionInfo as _,
    ProtocolVersion, RedisConnectionInfo, TlsCertificates,
    io::tcp::{TcpSettings, socket2},
};
use rustls::crypto::{CryptoProvider, ring};
use tenure_store::{ConnectError, TlsFiles};

use crate::url::Url;

/// Where the server is and who we are there. Shows no secret.
#[derive(Clone)]
pub(crate) struct Address(ConnectionInfo);

impl Address {
    pub(crate) fn parse(url: &str) -> Result<Self, ConnectError> {
        Self::new(&Url::parse(url)?)
    }

    pub(crate) fn new(url: &Url) -> Result<Self, ConnectError> {
        let mut settings = RedisConnectionInfo::default()
            .set_db(url.database)
            .set_protocol(ProtocolVersion::RESP3)
            .set_lib_name("tenure", env!("CARGO_PKG_VERSION"));
        if let Some(user) = &url.user {
            settings = settings.set_username(user.expose());
        }
        if let Some(password) = &url.password {
            settings = settings.set_password(password.expose());
        }
        let info = url.addr.clone().into_connection_info();
        let info = info.map_err(|_| ConnectError::Invalid("invalid Redis address".into()))?;
        let info = with_certificates(info, &url.files)?;
        let tcp = watched(info.tcp_settings().clone().set_nodelay(true));
        let address = Self(info.set_redis_settings(settings).set_tcp_settings(tcp));
        if address.is_tls() && CryptoProvider::get_default().is_none() {
            // Another thread may have been faster; then its choice counts.
            let _ = ring::default_provider().install_default();
        }
        Ok(address)
    }

    /// Names the database and the server.
    pub(crate) fn scope(&self) -> String {
        format!("database {} on {self}", self.0.redis_settings().db())
    }

    /// The same way in, at another node of the cluster; `None`: the same host.
    pub(crate) fn of_node(&self, host: Option<&str>, port: u16) -> Self {
        let node = |own: &str| host.unwrap_or(own).to_owned();
        let addr = match self.0.addr().clone() {
            ConnectionAddr::Tcp(own, _) => ConnectionAddr::Tcp(node(&own), port),
            ConnectionAddr::TcpTls { host: own, insecure, tls_params, .. } => {
                ConnectionAddr::TcpTls { host: node(&own), port, insecure, tls_params }
            }
            ConnectionAddr::Unix(_) | _ => ConnectionAddr::Tcp(node("localhost"), port),
        };
        Self(self.0.clone().set_addr(addr))
    }

    pub(crate) fn is_tls(&self) -> bool {
        matches!(self.0.addr(), ConnectionAddr::TcpTls { .. })
    }

    pub(crate) fn connection_info(&self) -> &ConnectionInfo {
        &self.0
    }
}

/// A connection whose other end is gone breaks, though nothing is said in it: one that only listens, for example.
fn watched(tcp: TcpSettings) -> TcpSettings {
    let keepalive = socket2::TcpKeepalive::new();
    let (idle, interval) = (Duration::from_secs(15), Duration::from_secs(5));
    let tcp = tcp.set_keepalive(keepalive.with_time(idle).with_interval(interval));
    #[cfg(any(target_os = "android", target_os = "linux"))]
    let tcp = tcp.set_user_timeout(Duration::from_secs(30));
    tcp
}

fn with_certificates(
    info: ConnectionInfo,
    files: &TlsFiles,
) -> Result<ConnectionInfo, ConnectError> {
    if files.first_given().is_none() {
        return Ok(info);
    }
    let client_tls = files
        .identity()?
        .map(|[client_cert, client_key]| ClientTlsConfig { client_cert, client_key });
    let certificates = TlsCertificates { client_tls, root_cert: files.ca()? };
    let client = Client::build_with_tls(info, certificates).map_err(|_| {
        ConnectError::Invalid("the files for TLS hold no certificate and key in PEM".into())
    })?;
    Ok(client.get_connection_info().clone())
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.addr().fmt(f)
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

    fn is_fair(url: &str) -> Result<bool, ConnectError> {
        Ok(Url::parse(url)?.fair)
    }

    #[test]
    fn urls_keep_the_meaning_that_the_redis_crate_gives_them() {
        for url in [
            "redis://host/\r\n",
            "REDIS://host:1/3/",
            "valkey://u:a@b:c%40%PW@host/3?db=3&ssl=false&protocol=resp3",
            "valkeys://:pw@[::1]:1?ssl=true&ssl_cert_reqs=required",
            "redis://user:@host#note",
            "unix:/run/r.sock",
            "redis+unix://localhost/run/r%20.sock?db=3&user=u&pass=a+b%2B@c",
            "valkey+unix:///run/r@1.sock",
        ] {
            let meaning = |info: &ConnectionInfo| {
                let login = info.redis_settings();
                let (user, password) = (login.username(), login.password());
                format!("{:?} {} {user:?} {password:?}", info.addr(), login.db())
            };
            let ours = Address::parse(url).unwrap();
            assert_eq!(meaning(&ours.0), meaning(&url.into_connection_info().unwrap()));
        }
    }

    #[test]
    fn options_that_select_a_lock_or_encryption_are_refused_by_name() {
        for (url, word) in [
            ("redis://:secret@host?db=3", "/3"),
            ("redis://:secret@host/2?db=3&db=2", "/3"),
            ("redis://:secret@host?DB=3", "`DB`"),
            ("redis://:secret@host?ssl=true", "`ssl`"),
            ("redis://:secret@host?cacert=/ca.pem", "`cacert`"),
            ("unix:///r.sock?tls=1&pass=secret", "`tls`"),
            ("rediss://:secret@host?ssl_cert_reqs=none", "`ssl_cert_reqs`"),
            ("rediss://:secret@host?ssl_ca_certs=/ca.pem", "`ssl_ca_certs`"),
            ("rediss://:secret@host/#insecure", "#insecure"),
            ("redis://:secret@host?prefix=app:", "`prefix`"),
            ("redis://:secret@host?password=secret2", "`password`"),
        ] {
            let Err(ConnectError::Invalid(text)) = Address::parse(url) else { panic!("{url}") };
            assert!(text.contains(word) && !text.contains("secret"), "{text}");
        }
    }

    #[test]
    fn a_password_option_is_used_and_an_unknown_option_is_reported() {
        let url = Url::parse("redis://host/3?password=p%23w&queu=fair").unwrap();
        let address = Address::new(&url).unwrap();
        assert_eq!(address.0.redis_settings().password(), Some("p#w"));
        assert_eq!(address.scope(), "database 3 on host:6379");
        assert!(matches!(&url.findings[..], [finding] if finding.text.contains("`queu`")));
    }

    #[test]
    fn a_fair_queue_is_asked_for() {
        for (url, fair) in [
            ("redis://host/0", false),
            ("redis://host?queue=fair", true),
            ("unix:///run/redis.sock?db=1&queue=fair", true),
        ] {
            assert!(Address::parse(url).is_ok());
            assert_eq!(is_fair(url).unwrap(), fair, "{url}");
        }
        assert!(
            is_fair("redis://host?queue=secret")
                .is_err_and(|error| !error.to_string().contains("secret"))
        );
    }

    #[test]
    fn addresses_are_read() {
        for (url, shown, tls) in [
            ("redis://localhost", "localhost:6379", false),
            ("redis://user:secret@10.0.0.1:7000/3", "10.0.0.1:7000", false),
            ("redis://:secret@[::1]:7000", "::1:7000", false),
            ("rediss://user:s%40cret@example.org", "example.org:6379", true),
            ("unix:///run/redis.sock?db=1&pass=secret", "/run/redis.sock", false),
        ] {
            let address = Address::parse(url).unwrap();
            assert_eq!(address.to_string(), shown);
            assert_eq!(address.is_tls(), tls);
            assert!(!format!("{address:?}").contains("secret"));
        }
    }

    #[test]
    fn what_tls_needs_is_asked_for() {
        for (url, word) in [
            ("rediss://user:secret@host?cert=/a.pem", "needs both cert=FILE and key=FILE"),
            ("rediss://user:secret@host?cacert=/nowhere/ca.pem", "cannot read /nowhere/ca.pem"),
            ("rediss://user:secret@host?cert=/dev/null&key=/dev/null", "PEM"),
        ] {
            let Err(ConnectError::Invalid(text)) = Address::parse(url) else { panic!("{url}") };
            assert!(text.contains(word) && !text.contains("secret"), "{text}");
        }
    }

    #[test]
    fn another_node_is_reached_as_the_first() {
        for (url, of_host, of_port) in [
            ("redis://localhost", "10.0.0.7:7001", "localhost:7001"),
            ("rediss://example.org", "10.0.0.7:7001", "example.org:7001"),
            ("unix:///run/redis.sock", "10.0.0.7:7001", "localhost:7001"),
        ] {
            let address = Address::parse(url).unwrap();
            let node = address.of_node(Some("10.0.0.7"), 7001);
            assert_eq!((node.to_string().as_str(), node.is_tls()), (of_host, address.is_tls()));
            assert_eq!(address.of_node(None, 7001).to_string(), of_port);
        }
    }

    #[test]
    fn a_bad_address_says_what_to_write_and_not_what_was_written() {
        for url in [
            "",
            "localhost:6379",
            "http://user:secret@host",
            "redis://",
            "redis://user:secret@host/secret",
            "redis://user:secret@host:secret",
            "redis://user:sec/ret@host",
            "redis://user:secret@host?protocol=secret",
            "rediss://user:secret@host#insecure-secret",
        ] {
            let Err(ConnectError::Invalid(text)) = Address::parse(url) else { panic!("{url}") };
            assert!(text.contains("redis://host") && !text.contains("secret"), "{text}");
        }
    }
}
