//! Parses a PostgreSQL URL into the client library's settings, following libpq's rules.

mod pgpass;

use std::{
    fmt,
    ops::Range,
    path::PathBuf,
    str::FromStr as _,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use tenure_store::{AtAfterSlash, ConnectError, Rotating, StoreAddress, StoreUrl, UrlError};
use tenure_support::{connecting, timeouts};
use tokio::sync::OnceCell;
use tokio_postgres::config::{Config, Host, TargetSessionAttrs};

use self::pgpass::PasswordFile;
use crate::{
    environment::{self, Environment},
    tls::Tls,
    tls_options,
};

const DEFAULT_PORT: u16 = 5432;

const EXPECTED: &str = "postgres://user:password@host:5432/database, with ?sslmode=verify-full \
                        for TLS, or postgres+advisory://... for advisory locks";

/// The options whose values the client library parses.
const LIBRARY_OPTIONS: [&str; 14] = [
    "user",
    "dbname",
    "options",
    "application_name",
    "hostaddr",
    "tcp_user_timeout",
    "keepalives",
    "keepalives_idle",
    "keepalives_interval",
    "keepalives_retries",
    "target_session_attrs",
    "load_balance_hosts",
    "channel_binding",
    "sslnegotiation",
];

/// The server's location and the login. Its `Debug` and `Display` texts contain no secret.
#[derive(Clone)]
pub(crate) struct Address {
    config: Config,
    /// A copy of `config` for each single host.
    hosts: Vec<Config>,
    /// The password for each of `hosts`.
    passwords: Vec<Rotating<Option<Vec<u8>>>>,
    /// The index of the host that answered last.
    answered: Arc<AtomicUsize>,
    /// Whether the address leads to Pgpool-II. It is set once a connection has asked.
    pub(crate) is_pgpool: Arc<OnceCell<bool>>,
    pub(crate) tls: Tls,
    /// The timeout for each host's DNS lookup and login, as in libpq.
    pub(crate) connect_timeout: Duration,
    /// Whether the scheme ends in `+advisory`.
    pub(crate) advisory: bool,
}

impl Address {
    /// Parses a URL, and completes it from libpq's environment variables and files.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`], which does not repeat the address: it may hold the password.
    pub(crate) fn parse(url: &str) -> Result<Self, ConnectError> {
        Self::resolve(url, &environment::of_process)
    }

    fn resolve(url: &str, env: Environment<'_>) -> Result<Self, ConnectError> {
        let (url, password_file) = StoreAddress::resolve_rotating("postgres", url)?;
        let (mut url, password) =
            StoreUrl::parse_apart(url.expose(), AtAfterSlash::Refuse).map_err(malformed)?;
        let advisory = match url.scheme() {
            "postgres" => false,
            "postgres+advisory" => true,
            _ => return Err(malformed(UrlError::Scheme)),
        };

        // Collect the hosts and their ports.
        let mut names: Vec<_> = url.hosts().iter().map(|host| host.name().to_owned()).collect();
        names.extend(url.options().take_all("host"));
        if names.is_empty() {
            return Err(malformed(UrlError::Host));
        }
        let has_ports = url.hosts().iter().all(|host| host.port().is_some());
        let ports = ports(&mut url, names.len())?;

        let password = url.options().take("password").map(String::into_bytes).or(password);
        let password = password.filter(|password| !password.is_empty());

        // As in libpq, the TLS variables and files do not apply to Unix sockets.
        let sockets = names.iter().filter(|name| name.starts_with('/')).count();
        let uses_tcp = sockets < names.len();
        let tls_env = |name: &str| if uses_tcp { env(name) } else { None };
        environment::refuse_unsupported_security(&tls_env)?;
        if sockets > 0 {
            environment::refuse_unless("PGREQUIREPEER", &[], env)?;
            environment::refuse_unless("PGREQUIREAUTH", &[], env)?;
        }
        let (mode, tls) = tls_options::resolve(url.options(), password.is_some(), &tls_env)?;

        // Build the settings that all hosts share, with and without the `hostaddr` list.
        let connect_timeout = connecting::take_timeout(url.options())?;
        let mut without_ips = url.clone();
        without_ips.options().take_all("hostaddr");
        let mut one_host = common_config(&mut without_ips, &tls_env)?;
        one_host.ssl_mode(mode);
        let mut common = common_config(&mut url, &tls_env)?;
        common.ssl_mode(mode);

        // The password comes from the URL, from `PGPASSWORD`, or else from the password file.
        let password = password.or_else(|| env("PGPASSWORD").map(String::into_bytes));
        let passfile = url.options().take("passfile");
        let passfile = if password.is_none() { PasswordFile::path(passfile, env) } else { None };
        let user = common.get_user().map(str::to_owned).or_else(|| whoami::username().ok());
        let user = user.unwrap_or_default();

        let all = LIBRARY_OPTIONS.join(", ");
        url.options().refuse_rest(&format!(
            "host, port, password, password_file, passfile, schema, sslmode, sslrootcert, sslcert, \
             sslkey, connect_timeout, {all}"
        ))?;
        environment::refuse_redirection(&common, has_ports && !ports.is_empty(), env)?;

        // Build one configuration with all hosts, and one for each single host.
        let port = |index: usize| ports.get(index).or_else(|| ports.first()).copied();
        let with_hosts = |base: &Config, indices: Range<usize>| {
            let mut config = base.clone();
            for (index, name) in names.iter().enumerate().take(indices.end).skip(indices.start) {
                config.host(name);
                if let Some(port) = port(index) {
                    config.port(port);
                }
            }
            if names.len() > 1 {
                // Only the primary can take locks, and a failover changes which host that is.
                config.target_session_attrs(TargetSessionAttrs::ReadWrite);
            }
            config
        };
        let config = with_hosts(&common, 0..names.len());
        let ips = common.get_hostaddrs();
        let single_host = |index: usize| {
            let mut config = with_hosts(&one_host, index..index + 1);
            if let Some(ip) = ips.get(index) {
                config.hostaddr(*ip);
            }
            config
        };
        let hosts = if ips.is_empty() || ips.len() == names.len() {
            (0..names.len()).map(single_host).collect()
        } else {
            // Connecting reports the mismatch.
            vec![config.clone()]
        };

        let database = common.get_dbname().unwrap_or(&user);
        let password_for = |(index, name): (usize, &String)| {
            if let Some(file) = password_file.clone() {
                Rotating::new(move || Ok(file.current()), |text| Ok(Some(text.expose().into())))
            } else if let Some(path) = passfile.clone() {
                let port = port(index).unwrap_or(DEFAULT_PORT);
                password_from_passfile(path, name, port, database, &user)
            } else {
                Ok(Rotating::fixed(password.clone()))
            }
        };
        let passwords = names.iter().enumerate().map(password_for).collect::<Result<_, _>>()?;

        Ok(Self {
            config,
            hosts,
            passwords,
            answered: Arc::default(),
            is_pgpool: Arc::default(),
            tls,
            connect_timeout,
            advisory,
        })
    }

    /// Returns the timeout of a whole connect. A short `connect_timeout` is chosen for libpq's one
    /// login, and must leave time for the other hosts and the self-check.
    pub(crate) fn total_timeout(&self) -> Duration {
        self.connect_timeout.max(timeouts::DEFAULT)
    }

    /// Returns this address with the passwords that its files have now.
    pub(crate) fn with_current_passwords(&self) -> Self {
        let mut address = self.clone();
        for (host, password) in address.hosts.iter_mut().zip(&self.passwords) {
            if let Some(password) = password.current() {
                host.password(password);
            }
        }
        address
    }

    /// Returns this address as it is shown in an error that concerns only `host`.
    pub(crate) fn shown_as(&self, host: &Config) -> Self {
        Self { config: host.clone(), ..self.clone() }
    }

    /// Returns the hosts with their indices, starting with the one that answered last.
    pub(crate) fn hosts(&self) -> impl Iterator<Item = (usize, &Config)> {
        let first = self.answered.load(Ordering::Relaxed);
        self.hosts.iter().enumerate().cycle().skip(first).take(self.hosts.len())
    }

    /// Records that the host with this index has answered.
    pub(crate) fn answered(&self, index: usize) {
        self.answered.store(index, Ordering::Relaxed);
    }
}

/// Returns a password that follows the matching line of libpq's password file.
fn password_from_passfile(
    path: PathBuf,
    host: &str,
    port: u16,
    database: &str,
    user: &str,
) -> Result<Rotating<Option<Vec<u8>>>, ConnectError> {
    let [host, database, user] = [host, database, user].map(str::to_owned);
    let mut last = None;
    Rotating::new(
        move || Ok(PasswordFile::read(&path).find(&host, port, &database, &user)),
        // The line may be missing while the file is rewritten.
        move |found| {
            last = found.clone().or_else(|| last.take());
            Ok(last.clone())
        },
    )
}

/// Returns the ports of the hosts, followed by those of the option `port`.
fn ports(url: &mut StoreUrl, hosts: usize) -> Result<Vec<u16>, ConnectError> {
    let mut ports: Vec<_> =
        url.hosts().iter().map(|host| host.port().unwrap_or(DEFAULT_PORT)).collect();
    let lists = url.options().take_all("port");
    for port in lists.iter().flat_map(|list| list.split(',')) {
        let port = if port.is_empty() { Ok(DEFAULT_PORT) } else { port.parse() };
        ports.push(port.map_err(|_| malformed(UrlError::Port))?);
    }
    if !lists.is_empty() && ports.len() > 1 && ports.len() != hosts {
        let text = "the URL option `port` belongs to the option `host`: write host:port instead";
        return Err(ConnectError::Invalid(text.into()));
    }
    Ok(ports)
}

/// Returns the settings that all hosts share.
fn common_config(url: &mut StoreUrl, env: Environment<'_>) -> Result<Config, ConnectError> {
    let mut pairs = String::new();
    for name in LIBRARY_OPTIONS {
        let mut source = name;
        let mut values = url.options().take_all(name);
        let variable = match name {
            "channel_binding" => Some("PGCHANNELBINDING"),
            "sslnegotiation" => Some("PGSSLNEGOTIATION"),
            _ => None,
        };
        if values.is_empty()
            && let Some(variable) = variable
        {
            source = variable;
            values.extend(env(variable));
        }
        for value in values {
            let pair = format!("{name}='{}' ", value.replace('\\', r"\\").replace('\'', r"\'"));
            if Config::from_str(&pair).is_err() {
                return Err(ConnectError::Invalid(format!("`{source}` has an unsupported value")));
            }
            pairs.push_str(&pair);
        }
    }

    let mut config = Config::from_str(&pairs).map_err(|_| malformed(UrlError::Encoding))?;
    if let (None, Some(user)) = (config.get_user(), url.user()) {
        config.user(user);
    }
    let database = url.path().strip_prefix('/').filter(|name| !name.is_empty());
    if let (None, Some(database)) = (config.get_dbname(), database) {
        config.dbname(database);
    }

    // Detects a dead server within half a minute. Keepalives are not sent while data is
    // unacknowledged, so that case has its own timeout.
    config
        .keepalives_idle(Duration::from_secs(15))
        .keepalives_interval(Duration::from_secs(5))
        .keepalives_retries(3);
    if config.get_tcp_user_timeout().is_none() {
        config.tcp_user_timeout(Duration::from_secs(30));
    }
    if config.get_application_name().is_none() {
        config.application_name(concat!("tenure/", env!("CARGO_PKG_VERSION")));
    }
    Ok(config)
}

fn malformed(error: UrlError) -> ConnectError {
    error.for_store("PostgreSQL", EXPECTED)
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ports = self.config.get_ports();
        for (index, host) in self.config.get_hosts().iter().enumerate() {
            if index > 0 {
                f.write_str(",")?;
            }
            match host {
                Host::Tcp(host) if host.contains(':') => write!(f, "[{host}]")?,
                Host::Tcp(host) => f.write_str(host)?,
                #[cfg(unix)]
                Host::Unix(path) => path.display().fmt(f)?,
            }
            let port = ports.get(index).or_else(|| ports.first()).copied().unwrap_or(DEFAULT_PORT);
            write!(f, ":{port}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Address({self})")
    }
}

#[cfg(test)]
mod tests {
    use tokio_postgres::config::{ChannelBinding, SslMode};

    use super::*;
    use crate::tls::Verify;

    /// Resolves `url` in an environment of `NAME=value` or nothing.
    fn with(variable: &str, url: &str) -> Result<Address, ConnectError> {
        let env = |name: &str| Some(variable.strip_prefix(name)?.strip_prefix('=')?.to_owned());
        Address::resolve(url, &env)
    }

    #[test]
    fn urls_mean_what_they_mean_to_the_client_library() {
        for url in [
            "postgresql://app:pw@h:1/app?channel_binding=require&application_name=it's%5C",
            "postgres://app:pw@h:1/app?options=-c%20search_path%3Dlocks&connect_timeout=10",
            "postgres://app:pw@h:1/app?options=-c search_path=locks&keepalives=1",
            "postgres://h:1/other?user=app&password=p+w&dbname=app",
            "postgresql:///app?host=/run/pg&port=1&user=app",
            "postgresql://app@/app?host=/run/pg&port=1",
            "postgresql://app@%2Frun%2Fpg:1/app",
            "postgres://app:p:w#%zz%40%2F%3F@[::ffff:127.0.0.1]:1",
            "postgres://app:caf%E9@h:1/app",
            "postgres://app@a,b:2/app?target_session_attrs=read-write",
        ] {
            let address = with("", url).unwrap().with_current_passwords();
            let ours = address.config;
            let theirs = Config::from_str(url).unwrap();
            assert_eq!(address.hosts[0].get_password(), theirs.get_password(), "{url}");
            let parts = |c: &Config| {
                let login = (c.get_user(), c.get_channel_binding());
                let target = (c.get_hosts(), c.get_ports(), c.get_dbname(), c.get_options());
                format!("{login:?} {target:?}")
            };
            assert_eq!(parts(&ours), parts(&theirs), "{url}");
        }
    }

    #[test]
    fn tls_variables_and_files_are_honoured() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("root.pem").display().to_string();
        let certificate = rcgen::generate_simple_self_signed(["h".to_owned()]).unwrap().cert;
        std::fs::write(&root, certificate.pem()).unwrap();
        let variable = format!("PGSSLROOTCERT={root}");
        let option = format!("h/d?sslrootcert={root}");
        for (variable, url, mode, verify) in [
            ("PGSSLMODE=verify-full", "h/d", SslMode::Require, Verify::ChainAndName),
            ("PGSSLMODE=verify-full", "h/d?sslmode=disable", SslMode::Disable, Verify::Nothing),
            ("PGSSLMODE=verify-full", "/d?host=/run/pg", SslMode::Prefer, Verify::Nothing),
            ("PGREQUIRESSL=1", "h/d", SslMode::Require, Verify::Nothing),
            (&variable, "h/d?sslmode=require", SslMode::Require, Verify::Chain),
            ("", &option, SslMode::Require, Verify::Chain),
            ("PGSSLMODE=prefer", &option, SslMode::Prefer, Verify::Chain),
            ("", "h/d?sslrootcert=system", SslMode::Require, Verify::ChainAndName),
        ] {
            let address = with(variable, &format!("postgres://{url}")).unwrap();
            let resolved = (address.config.get_ssl_mode(), address.tls.verify());
            assert_eq!(resolved, (mode, verify), "{variable} {url}");
        }
        let bound = with("PGCHANNELBINDING=require", "postgres://h/d").unwrap();
        assert_eq!(bound.config.get_channel_binding(), ChannelBinding::Require);
    }

    #[cfg(unix)]
    #[test]
    fn the_default_root_verifies_where_libpq_would_refuse_another() {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join(".postgresql");
        let certificate = rcgen::generate_simple_self_signed(["h".to_owned()]).unwrap().cert;
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("root.crt"), certificate.pem()).unwrap();
        let variable = format!("HOME={}", home.path().display());
        for (url, mode, verify) in [
            ("u@h/d", SslMode::Prefer, Verify::Chain),
            ("u@h/d?sslmode=require", SslMode::Require, Verify::Chain),
            ("u:own@h/d?sslmode=require", SslMode::Require, Verify::Chain),
            ("u:own@h/d?sslmode=verify-ca", SslMode::Require, Verify::Chain),
            ("u:own@h/d", SslMode::Prefer, Verify::Nothing),
            ("u@h/d?sslrootcert=system", SslMode::Require, Verify::ChainAndName),
            ("u@h/d?sslmode=disable", SslMode::Disable, Verify::Nothing),
            ("u@/d?host=/run/pg", SslMode::Prefer, Verify::Nothing),
        ] {
            let address = with(&variable, &format!("postgres://{url}")).unwrap();
            let resolved = (address.config.get_ssl_mode(), address.tls.verify());
            assert_eq!(resolved, (mode, verify), "{url}");
        }

        std::fs::write(folder.join("root.crl"), "").unwrap();
        let error = with(&variable, "postgres://u@h/d").unwrap_err().to_string();
        assert!(error.contains("root.crl lists revoked certificates"), "{error}");
        with(&variable, "postgres://u@h/d?sslrootcert=system").unwrap();
    }

    #[test]
    fn variables_and_options_that_are_not_honoured_are_refused_by_name() {
        for variable in [
            "PGSERVICE=secret",
            "PGHOSTADDR=127.0.0.2",
            "PGPORT=6432",
            "PGUSER=secret",
            "PGDATABASE=secret",
            "PGOPTIONS=--search-path=secret",
            "PGSSLMODE=secret",
            "PGSSLROOTCERT=secret",
            "PGSSLCERT=secret",
            "PGSSLKEY=secret",
            "PGSSLCRL=secret",
            "PGGSSENCMODE=require",
            "PGCHANNELBINDING=secret",
            "PGSSLMINPROTOCOLVERSION=TLSv1.3",
            "PGREQUIREAUTH=scram-sha-256",
        ] {
            let text = with(variable, "postgres://h").unwrap_err().to_string();
            let (name, _) = variable.split_once('=').unwrap();
            assert!(text.contains(name) && !text.contains("secret"), "{text}");
        }
        for name in ["sslcrl", "queue", "sslmod", "port", "target_session_attrs"] {
            let text = with("", &format!("postgres://h/d?{name}=1")).unwrap_err().to_string();
            assert!(text.contains(&format!("`{name}`")), "{text}");
        }
    }

    #[cfg(unix)]
    #[test]
    fn passwords_come_from_where_libpq_reads_them() {
        use std::{fs, os::unix::fs::PermissionsExt as _};

        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join(".pgpass");
        let lines = "#a:*:*:*:comment\na:1:d:u:first\r\nb:*:*:u:x\\:y\\\\z:rest\n\
                     localhost:5432:u:u:socket\n\\:\\:1:*:*:*:six\n\\*:*:*:*:star\na:*:*:*:later";
        fs::write(&file, lines).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        let home = format!("HOME={}", folder.path().display());
        let named = format!("PGPASSFILE={}", file.display());
        let option = format!("u@a:1/d?passfile={}", file.display());
        let passwords = |variable: &str, url: &str| {
            let hosts = with(variable, &format!("postgres://{url}"))
                .unwrap()
                .with_current_passwords()
                .hosts;
            let each = hosts.iter().map(|host| host.get_password().unwrap_or(b"-").escape_ascii());
            each.map(|password| password.to_string()).collect::<Vec<_>>().join(" ")
        };
        for (variable, url, expected) in [
            ("PGPASSWORD=env", "u@a/d", "env"),
            ("PGPASSWORD=env", "u:own@a/d", "own"),
            (&home, "u@a:1,b:2,c:3,a:2/d", r"first x:y\\z - later"),
            (&home, "u:own@a:1/d", "own"),
            (&home, "u@%2Frun%2Fpg", "socket"),
            (&home, "u@[::1]/d", "six"),
            (&named, "u@a:1/d", "first"),
            ("PGPASSFILE=/nowhere", &option, "first"),
        ] {
            assert_eq!(passwords(variable, url), expected, "{variable} {url}");
        }
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
        assert_eq!(passwords(&home, "u@a:1/d"), "-");
    }

    #[test]
    fn variables_that_do_not_move_the_lock_are_accepted() {
        for variable in ["PGPORT=1", "PGUSER=x", "PGDATABASE=x", "PGHOST=x", "PGOPTIONS=-c role=x"]
        {
            let address = with(variable, "postgres://u@h:2/d?options=-c%20jit%3Doff").unwrap();
            assert_eq!(address.to_string(), "h:2");
        }
        for variable in ["PGPORT=5432", "PGDATABASE=u", "PGOPTIONS=-c jit=off"] {
            assert_eq!(with(variable, "postgres://u@h").unwrap().to_string(), "h:5432");
        }
    }

    #[test]
    fn valid_addresses_are_parsed() {
        for (url, shown) in [
            ("postgres://u:secret@localhost/d", "localhost:5432"),
            ("postgresql://u:secret@10.0.0.1:7000/d", "10.0.0.1:7000"),
            ("postgres+advisory://u:s%40cret@h/d?options=-c%20search_path%3Dlocks", "h:5432"),
            ("postgres://u:secret@a:1,b:2/d?target_session_attrs=read-write", "a:1,b:2"),
            ("postgres://u@h/d?password=secret&sslmode=require", "h:5432"),
        ] {
            let address = with("", url).unwrap();
            assert_eq!(address.to_string(), shown);
            assert!(!format!("{address:?}").contains("secret"));
        }
    }

    #[test]
    fn each_host_gets_its_own_config() {
        let hosts = |url| {
            let hosts = with("", url).unwrap().hosts;
            hosts.iter().map(|host| (host.get_hosts().len(), host.get_ports().to_vec())).collect()
        };
        let each: Vec<_> = hosts("postgres://u:secret@a:1,b/d?connect_timeout=3");
        assert_eq!(each, [(1, vec![1]), (1, vec![5432])]);
        assert_eq!(hosts("postgres://a,b"), [(1, vec![5432]), (1, vec![5432])]);
        assert_eq!(hosts("postgres:///d?host=/run/postgresql"), [(1, vec![])]);
        let with_ips = hosts("postgres://a:1,b:2/d?hostaddr=127.0.0.1,127.0.0.2");
        assert_eq!(with_ips, [(1, vec![1]), (1, vec![2])]);
    }

    #[test]
    fn tcp_user_timeout_has_a_default() {
        let limit = |url| with("", url).unwrap().hosts[0].get_tcp_user_timeout().copied();
        assert_eq!(limit("postgres://h/d"), Some(Duration::from_secs(30)));
        assert_eq!(limit("postgres://h/d?tcp_user_timeout=5000"), Some(Duration::from_secs(5)));
    }

    #[test]
    fn ssl_modes_match_libpq() {
        let mode = |query: &str| {
            let address = with("", &format!("postgres://h/d{query}")).unwrap();
            (address.config.get_ssl_mode(), address.tls.verify())
        };
        assert_eq!(mode(""), (SslMode::Prefer, Verify::Nothing));
        assert_eq!(mode("?sslmode=disable"), (SslMode::Disable, Verify::Nothing));
        assert_eq!(mode("?sslmode=require"), (SslMode::Require, Verify::Nothing));
        assert_eq!(mode("?sslmode=verify-full"), (SslMode::Require, Verify::ChainAndName));
    }

    #[test]
    fn invalid_address_error_hides_the_input() {
        for url in [
            "",
            "localhost:5432",
            "http://user:secret@host",
            "postgres://",
            "postgres://user:secret@host:secret/d",
            "postgres://user:secret@host/d?secret",
            "postgres://user:secret@host/d?unknown=secret",
            "postgres://user:secret?secret@host/d?sslmode=disable",
            "postgres://user:secret@host/d?sslmode=secret",
            "postgres://user:secret@host/d?sslcert=secret",
            "postgres://user:secret@host/d?sslmode=verify-full&sslrootcert=/secret",
        ] {
            match with("", url) {
                Err(ConnectError::Invalid(text)) => {
                    assert!(!text.contains("secret") || text.contains("/secret"), "{text}");
                }
                other => panic!("{url}: {other:?}"),
            }
        }
    }
}
