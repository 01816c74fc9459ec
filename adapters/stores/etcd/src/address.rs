//! Parses an `etcd://` or `etcds://` URL into gRPC endpoints, a login and TLS settings.

use std::{env, fmt, time::Duration};

use tenure_store::{
    AtAfterSlash, ConnectError, Host, Rotating, Secret, StoreAddress, StoreUrl, TlsFile, TlsFiles,
    UrlError,
};
use tenure_support::{connecting, tls};
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint, Identity};

/// etcd's default client port.
const DEFAULT_PORT: u16 = 2379;

/// The interval of keep-alive pings while a request is in flight. etcd closes connections that ping
/// more often than every 5 s (`--grpc-keepalive-min-time`).
const PING_INTERVAL: Duration = Duration::from_secs(10);

/// A parsed URL: the members, the login and the TLS settings. Formatting it reveals no secret.
#[derive(Clone)]
pub(crate) struct Address {
    members: Vec<Member>,
    pub(crate) connect_timeout: Duration,
    pub(crate) credentials: Option<Credentials>,
    /// Whether the URL has no login. Credentials from the environment are optional, because the
    /// cluster may not have authentication enabled.
    pub(crate) login_is_optional: bool,
    pub(crate) tls: Option<Rotating<Tls>>,
}

/// The TLS configuration, which is rebuilt when its files change.
#[derive(Clone)]
pub(crate) struct Tls {
    /// The endpoint of each member. Building one is slow if it loads the system's CAs.
    endpoints: Vec<Endpoint>,
    /// The same certificates, for diagnosing a failed connection.
    pub(crate) settings: tls::Settings,
}

/// One server that the URL names.
#[derive(Clone)]
pub(crate) struct Member {
    /// The host and port.
    name: String,
    /// The endpoint without TLS settings. [`Address::endpoint`] adds them.
    pub(crate) endpoint: Endpoint,
}

#[derive(Clone)]
pub(crate) struct Credentials {
    pub(crate) user: String,
    pub(crate) password: Rotating<Secret>,
}

impl Address {
    /// Parses `url`.
    ///
    /// # Errors
    ///
    /// Returns [`ConnectError::Invalid`]. Its text does not repeat the URL, which may hold a
    /// password.
    pub(crate) fn parse(url: &str) -> Result<Self, ConnectError> {
        let (url, password_file) = StoreAddress::resolve_rotating("etcd", url)?;
        let mut url =
            StoreUrl::parse_with(url.expose(), AtAfterSlash::EndsLogin).map_err(invalid)?;
        let uses_tls = match url.scheme() {
            "etcd" => false,
            "etcds" => true,
            _ => return Err(invalid(UrlError::Scheme)),
        };
        if !matches!(url.raw_path(), "" | "/") {
            return Err(invalid("it has a path; put a prefix into the lock's name instead"));
        }
        if url.hosts().is_empty() {
            return Err(invalid(UrlError::Host));
        }

        let mut credentials = Credentials::from_url_or_env(&url, |name| env::var(name).ok())?;
        if let Some(credentials) = &mut credentials
            && let Some(password) = password_file
        {
            credentials.password = password;
        }

        let mut files = TlsFiles::take(url.options(), ["cacert", "cert", "key"]);
        let connect_timeout = connecting::take_timeout(url.options())?;
        url.options()
            .refuse_rest("cacert, cert, key, password_file, connect_timeout")
            .map_err(invalid)?;
        if !uses_tls {
            files.refuse_without_tls("write etcds:// instead of etcd://")?;
        } else if url.password().is_none() {
            files = files.or(files_of_etcdctl());
        }

        let members = url.hosts().iter().map(|host| Member::new(host, uses_tls));
        let members = members.collect::<Result<Vec<_>, _>>()?;
        let tls = if uses_tls { Some(rotating_tls(&files, members.clone())?) } else { None };
        Ok(Self { members, connect_timeout, credentials, login_is_optional: !has_login(&url), tls })
    }

    /// Returns the endpoint of `member`, with the certificates that the files currently hold.
    pub(crate) fn endpoint(&self, member: &Member) -> Endpoint {
        let Some(tls) = &self.tls else { return member.endpoint.clone() };
        let mut endpoints = tls.current().endpoints.into_iter();
        let with_tls = endpoints.find(|endpoint| endpoint.uri() == member.endpoint.uri());
        with_tls.unwrap_or_else(|| member.endpoint.clone())
    }

    pub(crate) fn members(&self) -> &[Member] {
        &self.members
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for member in &self.members {
            write!(f, "{separator}{member}")?;
            separator = ",";
        }
        Ok(())
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Address({self})")
    }
}

impl Credentials {
    /// Returns the URL's login, with missing parts taken from the environment variables of
    /// `etcdctl`.
    fn from_url_or_env(
        url: &StoreUrl,
        env: impl Fn(&str) -> Option<String>,
    ) -> Result<Option<Self>, ConnectError> {
        let env = |name| env(name).filter(|value| !value.is_empty());

        // Without `ETCDCTL_PASSWORD`, `ETCDCTL_USER` may have the form `user:password`.
        let env_login = env("ETCDCTL_USER");
        let (env_user, env_password) = match (env_login.as_deref(), env("ETCDCTL_PASSWORD")) {
            (user, Some(password)) => (user, Some(password)),
            (Some(login), None) => match login.split_once(':') {
                Some((user, password)) => (Some(user), Some(password.to_owned())),
                None => (Some(login), None),
            },
            (None, None) => (None, None),
        };

        // The URL takes precedence. Another user's password from the environment is never used.
        let user = url.user().or(env_user);
        let is_same_user = env_user.is_none() || env_user == user;
        let password = match url.password() {
            Some(password) => Some(password.clone()),
            None if is_same_user => env_password.map(Secret::new),
            None => None,
        };

        match (user, password) {
            (Some(user), Some(password)) => {
                Ok(Some(Self { user: user.to_owned(), password: Rotating::fixed(password) }))
            }
            _ if !has_login(url) => Ok(None),
            _ => Err(invalid(
                "a login needs both a user and a password, which may also be in ETCDCTL_PASSWORD or \
                 in the file of the option `password_file`",
            )),
        }
    }
}

impl Member {
    fn new(host: &Host, tls: bool) -> Result<Self, ConnectError> {
        let malformed = || invalid(UrlError::Host);
        // The decoded name must not be able to change the meaning of the endpoint's URI.
        if host.name().is_empty() || host.name().contains(['/', '@', '?', '#']) {
            return Err(malformed());
        }

        let name = host.with_default_port(DEFAULT_PORT);
        let scheme = if tls { "https" } else { "http" };
        let endpoint =
            Endpoint::from_shared(format!("{scheme}://{name}")).map_err(|_| malformed())?;
        let endpoint = endpoint
            .http2_keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_INTERVAL)
            .user_agent(concat!("tenure/", env!("CARGO_PKG_VERSION")))
            .map_err(|_| malformed())?;
        Ok(Self { name, endpoint })
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

fn has_login(url: &StoreUrl) -> bool {
    url.user().is_some() || url.password().is_some()
}

/// Returns the CA, the client certificate and its key that go with the login of `etcdctl`.
fn files_of_etcdctl() -> [Option<TlsFile>; 3] {
    ["ETCDCTL_CACERT", "ETCDCTL_CERT", "ETCDCTL_KEY"].map(|name| {
        let path = env::var_os(name).filter(|path| !path.is_empty())?;
        Some(TlsFile::new(name, path))
    })
}

/// Builds the members' TLS endpoints from `files`, and again whenever the files change.
fn rotating_tls(files: &TlsFiles, members: Vec<Member>) -> Result<Rotating<Tls>, ConnectError> {
    tls::rotating(files, move |ca, identity| {
        let mut config = match ca {
            Some(ca) => ClientTlsConfig::new().ca_certificate(Certificate::from_pem(ca)),
            None => ClientTlsConfig::new().trust_anchors(tls::root_store(None)?.roots),
        };
        if let Some([cert, key]) = identity {
            config = config.identity(Identity::from_pem(cert, key));
        }

        let with_tls = |member: &Member| member.endpoint.clone().tls_config(config.clone());
        let endpoints = members.iter().map(with_tls).collect::<Result<_, _>>();
        let settings =
            tls::Settings::default().with_ca(ca.map(Vec::from)).with_identity(identity.cloned());
        Ok(Tls { endpoints: endpoints.map_err(|_| invalid_pem())?, settings })
    })
}

fn invalid(cause: impl fmt::Display) -> ConnectError {
    let expected = "etcd://host, etcd://user:password@host:2379,host2:2379, or \
                    etcds://host?cacert=FILE&cert=FILE&key=FILE for TLS";
    ConnectError::invalid_url("etcd", cause, expected)
}

fn invalid_pem() -> ConnectError {
    ConnectError::Invalid("a file given for TLS holds no certificate, or no key, in PEM".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_valid_urls() {
        for (url, expected) in [
            ("etcd://localhost", "localhost:2379"),
            ("etcd://10.0.0.1:7000/", "10.0.0.1:7000"),
            ("etcd://app:s%40cret@a,b:7000,[::1]", "a:2379,b:7000,[::1]:2379"),
            ("etcd://[::ffff:10.0.0.1]:7000", "[::ffff:10.0.0.1]:7000"),
            ("etcd://[::1]:7000", "[::1]:7000"),
            ("etcds://app:secret@example.org", "example.org:2379"),
        ] {
            let address = Address::parse(url).unwrap();
            assert_eq!(address.to_string(), expected);
            assert!(!format!("{address:?}").contains("secret"));
        }
        let credentials = Address::parse("etcd://a%3Ap:s%40c:ret@a").unwrap().credentials.unwrap();
        assert_eq!(
            (&*credentials.user, credentials.password.current().expose()),
            ("a:p", "s@c:ret")
        );
        for password in ["p#w", "p/w", "1/w@x", ""] {
            let address = Address::parse(&format!("etcd://user:{password}@a")).unwrap();
            assert_eq!(address.to_string(), "a:2379");
            assert_eq!(address.credentials.unwrap().password.current().expose(), password);
        }
    }

    #[test]
    fn invalid_url_error_shows_format_and_hides_secrets() {
        for url in [
            "",
            "localhost:2379",
            "ftp://user:secret@host",
            "etcd://",
            "etcd://user:secret@",
            "etcd://user:secret@host:secret",
            "etcd://user:secret@host/secret",
            "etcd://secret@host",
            "etcd://:secret@host",
            "etcd://user:secret@host,,other",
            "etcds://user:secret@host?secret",
            "etcds://user:secret@host?protocol=secret",
            "etcd://user:%ff@host",
        ] {
            let Err(ConnectError::Invalid(text)) = Address::parse(url) else { panic!("{url}") };
            assert!(text.contains("etcd://host") && !text.contains("secret"), "{text}");
        }
    }

    #[test]
    fn logins_come_from_the_variables_of_etcdctl() {
        for (login, user, password, expected) in [
            ("", "me:a:b", "", Some("me a:b")),
            ("", "me", "pw", Some("me pw")),
            ("u@", "", "pw", Some("u pw")),
            ("me@", "me:pw", "", Some("me pw")),
            ("u:own@", "me:pw", "", Some("u own")),
            ("", "me", "", None),
        ] {
            let url = StoreUrl::parse(&format!("etcd://{login}h")).unwrap();
            let env =
                |name: &str| Some(if name == "ETCDCTL_USER" { user } else { password }.into());
            let found = Credentials::from_url_or_env(&url, env).unwrap();
            let found =
                found.map(|login| format!("{} {}", login.user, login.password.current().expose()));
            assert_eq!(found.as_deref(), expected, "{login} {user}");
        }
    }

    #[test]
    fn option_errors_name_the_problem() {
        for (url, word) in [
            ("etcd://host?cacert=/ca", "etcds://"),
            ("etcds://host?cacert=/nowhere/ca.pem", "/nowhere/ca.pem"),
            ("etcd://host?prefix=x", "`prefix`"),
            ("etcds://host?cacert=PASTED-KEY", "cannot read the file"),
            ("etcds://host?cert=/nowhere/cert", "cert=FILE and key=FILE"),
        ] {
            let Err(ConnectError::Invalid(text)) = Address::parse(url) else { panic!("{url}") };
            assert!(text.contains(word), "{text}");
        }
    }
}
