//! Parses a MySQL URL into the client library's options.

mod option_files;

use std::{env, fmt, time::Duration};

use mysql_async::{ClientIdentity, Conn, DriverError, Error, Opts, OptsBuilder, SslOpts};
use percent_encoding::percent_decode_str;
use tenure_store::{
    ConnectError, Rotating, Secret, StoreAddress, StoreUrl, TlsFiles, UrlError, expand_home,
};
use tenure_support::{
    connecting,
    tls::{self, install_default_provider},
};

use self::option_files::{Environment, OptionFiles};

const PORT: u16 = 3306;
const ACCESS_DENIED: u16 = 1045;

/// The server's location and the login. Its `Debug` and `Display` texts contain no secret.
#[derive(Clone)]
pub(crate) struct Address {
    opts: Opts,
    password: Rotating<Option<String>>,
    tls: Option<Rotating<SslOpts>>,
    scheme: Scheme,
    pub(crate) connect_timeout: Duration,
    /// Whether a connection may fall back to plain text (`ssl-mode=preferred`).
    tls_is_optional: bool,
    /// The login that the URL gives, if the environment or an option file has added to it.
    own_login: Option<OwnLogin>,
    /// The `mysql` client's option files. They are used only if the URL has no password.
    option_files: Option<OptionFiles>,
}

/// A login without a password.
#[derive(Clone)]
struct OwnLogin {
    user: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scheme {
    Lease,
    GetLock,
}

impl Address {
    /// Parses a URL, and completes its login from option files and the environment.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`], which does not repeat the address: it may hold the password.
    pub(crate) fn parse(url: &str) -> Result<Self, ConnectError> {
        Self::parse_with(url, &|name| env::var(name).ok().filter(|value| !value.is_empty()))
    }

    fn parse_with(url: &str, env: Environment<'_>) -> Result<Self, ConnectError> {
        let (url, password_file) = StoreAddress::resolve_rotating("mysql", url)?;
        let mut url = StoreUrl::parse(url.expose()).map_err(invalid)?;
        let scheme = match url.scheme() {
            "mysql" => Scheme::Lease,
            "mysql+getlock" => Scheme::GetLock,
            _ => return Err(invalid(UrlError::Scheme)),
        };

        // Take the URL's options, and refuse any others.
        let mode = url.options().take("ssl-mode");
        let files = TlsFiles::take(url.options(), ["ssl-ca", "ssl-cert", "ssl-key"]);
        let socket =
            url.options().take("socket").map(|path| expand_home(path).display().to_string());
        let cleartext = url.options().take("enable-cleartext-plugin");
        let connect_timeout = connecting::take_timeout(url.options())?;
        url.options().refuse_rest(
            "ssl-mode, ssl-ca, ssl-cert, ssl-key, enable-cleartext-plugin, socket, connect_timeout \
             and password_file",
        )?;

        let (host, port) = match url.hosts() {
            [host] if !host.name().is_empty() => (host.name(), host.port()),
            [] if socket.is_some() => ("localhost", None),
            _ => return Err(invalid("it must name exactly one host")),
        };
        let other_port = env("MYSQL_TCP_PORT").is_some_and(|port| port != "3306");
        if other_port && port.is_none() && socket.is_none() {
            return Err(ConnectError::Invalid(
                "MYSQL_TCP_PORT is set, but Tenure does not read it: write the port in the URL"
                    .into(),
            ));
        }

        // Decide on TLS, which a Unix socket does not use.
        let tls_is_optional = mode.as_deref() == Some("preferred") && files.first_given().is_none();
        let mut tls = tls(mode.as_deref(), &files)?;
        if tls_is_optional && socket.is_some() {
            tls = None;
        }
        if tls.is_some() && socket.is_some() {
            return Err(ConnectError::Invalid(
                "the URL option `socket` cannot be combined with TLS: remove it or the ssl- options"
                    .into(),
            ));
        }
        if tls.is_some() {
            // The client library panics if the process has several crypto providers and no default.
            install_default_provider();
        }

        // Complete the login, and build the client library's options.
        let (user, password) = login(&url, password_file, env)?;
        let own_user = url.user().map(str::to_owned);
        let is_completed =
            url.password().is_none() && (password.current().is_some() || user != own_user);
        let opts = OptsBuilder::default()
            .ip_or_hostname(host)
            .tcp_port(port.unwrap_or(PORT))
            .user(user)
            .db_name(Some(database(url.raw_path())?))
            .socket(socket)
            .enable_cleartext_plugin(allows_cleartext(
                cleartext.as_deref(),
                mode.as_deref(),
                tls.as_ref(),
            )?)
            // Switching to the server's Unix socket would bypass a proxy or TLS.
            .prefer_socket(false)
            // Detects a dead server.
            .tcp_keepalive(Some(Duration::from_secs(15)))
            // Setting these two stops the client library from querying the server for them.
            .max_allowed_packet(Some(1 << 20))
            .wait_timeout(Some(0))
            .connect_attribute("program_name", concat!("tenure/", env!("CARGO_PKG_VERSION")));

        let own_login = is_completed.then_some(OwnLogin { user: own_user });
        let address = Self {
            opts: opts.into(),
            password,
            tls,
            scheme,
            connect_timeout,
            tls_is_optional,
            own_login,
            option_files: url.password().is_none().then(|| OptionFiles::new(env)),
        };
        Ok(address.with_current_credentials())
    }

    /// Returns this address with the password and certificates that its files have now.
    pub(crate) fn with_current_credentials(&self) -> Self {
        let opts = OptsBuilder::from_opts(self.opts.clone())
            .pass(self.password.current())
            .ssl_opts(self.tls.as_ref().map(Rotating::current));
        Self { opts: opts.into(), ..self.clone() }
    }

    /// Calls `connect`, and again if `ssl-mode` allows a handshake that the first attempt did not.
    ///
    /// A password from the environment may be meant for another account. If it is rejected, the
    /// URL's own login is tried, so that an account without a password works.
    pub(crate) async fn log_in<F: Future<Output = Result<Conn, Error>>>(
        &self,
        connect: impl Fn(Opts) -> F,
    ) -> Result<Conn, Error> {
        let mut opts = self.opts.clone();
        let mut outcome = connect(opts.clone()).await;
        if let Some(other) = outcome.as_ref().err().and_then(|error| self.tls_fallback(error)) {
            opts = other;
            outcome = connect(opts.clone()).await;
        }
        match (outcome, &self.own_login) {
            (Err(denied), Some(own)) if is_denied(&denied) => {
                let opts = OptsBuilder::from_opts(opts).user(own.user.clone()).pass(None::<String>);
                connect(opts.into()).await.map_err(|_| denied)
            }
            (outcome, _) => outcome,
        }
    }

    pub(crate) fn password(&self) -> Option<&str> {
        self.opts.pass()
    }

    fn tls_fallback(&self, error: &Error) -> Option<Opts> {
        let tls = self.opts.ssl_opts()?;
        let tls = if matches!(error, Error::Driver(DriverError::NoClientSslFlagFromServer)) {
            if !self.tls_is_optional {
                return None;
            }
            None
        } else if tls.skip_domain_validation() && error.to_string().contains("not valid for name") {
            // For `verify-ca`, mysql_async 0.37 accepts a mismatch only if the error's text contains
            // this word. Current rustls prints the expected name in its place. The chain is still
            // verified, and the first attempt keeps the real name for servers that route by it.
            Some(tls.clone().with_danger_tls_hostname_override(Some("NotValidForName")))
        } else {
            return None;
        };
        Some(OptsBuilder::from_opts(self.opts.clone()).ssl_opts(tls).into())
    }

    pub(crate) fn database(&self) -> &str {
        self.opts.db_name().unwrap_or_default()
    }

    /// Returns what to append to the error of a refused login.
    pub(crate) fn login_hint(&self) -> String {
        self.option_files.iter().map(|files| files.explain(self.opts.user())).collect()
    }

    pub(crate) fn is_get_lock(&self) -> bool {
        self.scheme == Scheme::GetLock
    }
}

/// Completes the URL's login as the `mysql` client does: from option files, then from `MYSQL_PWD`.
fn login(
    url: &StoreUrl,
    password_file: Option<Rotating<Secret>>,
    env: Environment<'_>,
) -> Result<(Option<String>, Rotating<Option<String>>), ConnectError> {
    let user = url.user().map(str::to_owned);
    if let Some(file) = password_file {
        let password =
            Rotating::new(move || Ok(file.current()), |text| Ok(Some(text.expose().into())));
        return Ok((user, password?));
    }
    if let Some(password) = url.password().map(Secret::expose) {
        return Ok((user, Rotating::fixed((!password.is_empty()).then(|| password.to_owned()))));
    }
    let files = OptionFiles::new(env);
    let user = user.or_else(|| files.read().user);
    let wanted = user.clone();
    let mut last = env("MYSQL_PWD");
    let password = Rotating::new(
        move || {
            let listed = files.read();
            let is_for_user = listed.is_for(wanted.as_deref());
            Ok(listed.password.filter(|password| is_for_user && !password.is_empty()))
        },
        // The line may be missing while a file is rewritten.
        move |found| {
            last = found.clone().or_else(|| last.take());
            Ok(last.clone())
        },
    );
    Ok((user, password?))
}

fn database(raw_path: &str) -> Result<String, ConnectError> {
    let (path, fragment) = raw_path.split_once('#').unwrap_or((raw_path, ""));
    let name = path.trim_matches('/');
    if name.is_empty() {
        return Err(invalid("the database is missing"));
    }
    if name.contains('/') || fragment.contains('=') {
        return Err(invalid("text follows the database; options start with ?"));
    }
    Ok(percent_decode_str(name).decode_utf8_lossy().into_owned())
}

/// Returns the TLS options. A certificate option turns TLS on, and a given CA is always checked.
fn tls(mode: Option<&str>, files: &TlsFiles) -> Result<Option<Rotating<SslOpts>>, ConnectError> {
    let [ca, ..] = files.paths();
    let verifies = match mode {
        None if files.first_given().is_none() => return Ok(None),
        Some("disabled") => {
            return files.refuse_without_tls("remove it or ssl-mode=disabled").map(|()| None);
        }
        None | Some("preferred" | "required") => ca.is_some(),
        Some("verify-ca" | "verify-identity") => true,
        Some(_) => {
            return Err(ConnectError::Invalid(
                "ssl-mode is one of disabled, preferred, required, verify-ca and verify-identity"
                    .into(),
            ));
        }
    };
    let common = SslOpts::default()
        .with_danger_accept_invalid_certs(!verifies)
        // Anyone can get a certificate from a public CA, so only the name tells servers apart.
        .with_danger_skip_domain_validation(mode == Some("verify-ca") && ca.is_some())
        .with_disable_built_in_roots(ca.is_some());
    let options = tls::rotating(files, move |ca, identity| {
        let identity =
            identity.cloned().map(|[cert, key]| ClientIdentity::new(cert.into(), key.into()));
        let roots = ca.into_iter().map(|ca| ca.to_vec().into()).collect();
        Ok(common.clone().with_root_certs(roots).with_client_identity(identity))
    });
    options.map(Some)
}

/// The plugin sends the password itself, so the server must prove its identity first. A cloud's CA signs
/// for all its customers, so that includes the name.
fn allows_cleartext(
    option: Option<&str>,
    mode: Option<&str>,
    tls: Option<&Rotating<SslOpts>>,
) -> Result<bool, ConnectError> {
    let verifies = |tls: SslOpts| !tls.accept_invalid_certs() && mode != Some("verify-ca");
    let cause = match option.map(str::to_ascii_lowercase).as_deref() {
        None | Some("false") => return Ok(false),
        Some("true") if tls.map(Rotating::current).is_some_and(verifies) => return Ok(true),
        Some("true") => {
            "needs a verified certificate: use ssl-mode=verify-identity, with ssl-ca=FILE for a \
             private CA"
        }
        Some(_) => "is true or false",
    };
    Err(ConnectError::Invalid(format!("the URL option `enable-cleartext-plugin` {cause}")))
}

fn invalid(cause: impl fmt::Display) -> ConnectError {
    let expected = "mysql://user:password@host:3306/database, with ?ssl-mode=verify-identity for \
                    TLS, or mysql+getlock://... for GET_LOCK locks";
    ConnectError::invalid_url("MySQL", cause, expected)
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.opts.socket() {
            Some(path) => f.write_str(path),
            None if self.opts.ip_or_hostname().contains(':') => {
                write!(f, "[{}]:{}", self.opts.ip_or_hostname(), self.opts.tcp_port())
            }
            None => write!(f, "{}:{}", self.opts.ip_or_hostname(), self.opts.tcp_port()),
        }
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Address({self})")
    }
}

/// Returns whether the server may have rejected the user or password. For a user that does not exist,
/// MySQL asks for a random plugin, and the client library may give up before the server says so.
fn is_denied(error: &Error) -> bool {
    matches!(error, Error::Server(denied) if denied.code == ACCESS_DENIED)
        || matches!(error, Error::Driver(DriverError::UnknownAuthPlugin { .. }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_addresses_are_parsed() {
        for (url, shown) in [
            ("mysql://u:secret@localhost/d", "localhost:3306"),
            ("mariadb://u:secret@10.0.0.1:7000/d", "10.0.0.1:7000"),
            ("mysql://u:secret@[::1]/d", "[::1]:3306"),
            ("mysql+getlock://u:s%40cret@h/d?ssl-mode=REQUIRED", "h:3306"),
            ("mariadb+getlock://u@h/d?socket=/run/mysqld/mysqld.sock", "/run/mysqld/mysqld.sock"),
        ] {
            let address = Address::parse(url).unwrap();
            assert_eq!(address.to_string(), shown);
            assert!(!format!("{address:?}").contains("cret"));
        }
        let address = Address::parse("mysql://u:s%40cret@h/d").unwrap();
        assert_eq!(address.opts.pass(), Some("s@cret"));
        assert!(!address.opts.prefer_socket());
    }

    #[test]
    fn released_spellings_keep_their_meaning() {
        for (url, password, database) in [
            ("mysql://u:a@b@h/app", "a@b", "app"),
            ("mysql://u:a:b@h:1/app/", "a:b", "app"),
            ("mysql://u:a%zb@h/app#note", "a%zb", "app"),
            ("mysql://u:a%2541@[::ffff:127.0.0.1]:1/a%2Fb \r\n", "a%41", "a/b"),
            ("mysql://u:a%23%3F%2F@h/app?ssl-mode=DISABLED&socket=/s", "a#?/", "app"),
        ] {
            let address = Address::parse(url).unwrap();
            assert_eq!((address.opts.pass(), address.database()), (Some(password), database));
        }
    }

    #[test]
    fn nothing_that_selects_a_server_or_encryption_is_ignored() {
        for (rest, env_port, word) in [
            ("h/d?ssl-mode=disabled&ssl-ca=ca.pem", None, "`ssl-ca`"),
            ("h/d?ssl-ca=/nowhere.pem", None, "`ssl-ca`"),
            ("h/d?ssl-key=key.pem", None, "ssl-cert"),
            ("h/d?ssl-mode=required&socket=/s", None, "`socket`"),
            ("h/d?sslcipher=x", None, "`sslcipher`"),
            ("h/d#ssl-mode=required", None, "options start with ?"),
            ("h/d/e", None, "follows the database"),
            ("h/d", Some("3307"), "MYSQL_TCP_PORT"),
            ("u:a?b@h/d", None, "? as %3F"),
        ] {
            let env = |name: &str| {
                if name == "MYSQL_TCP_PORT" { env_port.map(String::from) } else { None }
            };
            let error = Address::parse_with(&format!("mysql://{rest}"), &env).unwrap_err();
            assert!(error.to_string().contains(word), "{rest}: {error}");
        }
        Address::parse_with("mysql://h:3306/d", &|_| Some("3307".into())).unwrap();
    }

    #[test]
    fn passwords_come_from_where_the_mysql_client_reads_them() {
        let folder = tempfile::tempdir().unwrap();
        let home = folder.path().display().to_string();
        let included = format!("!includedir {home}/conf.d\n!include {home}/.my.cnf");
        std::fs::create_dir(folder.path().join("conf.d")).unwrap();
        std::fs::write(folder.path().join("conf.d/a.cnf"), "[mysql]\npassword=deep").unwrap();
        for (file, login, expected) in [
            ("", "u@", "u env"),
            ("[client]\npassword = plain # note\n", "u@", "u plain"),
            ("[client]\r\nuser=me\r\npassword=\"a#b \\\"c\"\r\n", "", "me a#b \"c"),
            ("[client]\nuser=me\npassword=mine", "u@", "u env"),
            ("[client]\npassword=file", "u:own@", "u own"),
            ("[client]\npassword=file", "u:@", "u -"),
            ("[mysqld]\npassword=server\n[client]\n#password=x", "u@", "u env"),
            (&included, "u@", "u deep"),
        ] {
            std::fs::write(folder.path().join(".my.cnf"), file).unwrap();
            let env = |name: &str| match name {
                "HOME" => Some(home.clone()),
                "MYSQL_PWD" => Some("env".to_owned()),
                _ => None,
            };
            let opts = Address::parse_with(&format!("mysql://{login}h/d"), &env).unwrap().opts;
            let login = format!("{} {}", opts.user().unwrap(), opts.pass().unwrap_or("-"));
            assert_eq!(login, expected, "{file}");
        }
    }

    #[test]
    fn the_certificate_is_verified_only_in_a_verify_mode() {
        let accepts_invalid_certs = |mode: &str| {
            let address = Address::parse(&format!("mysql://h/d?ssl-mode={mode}")).unwrap();
            address.opts.ssl_opts().map(SslOpts::accept_invalid_certs)
        };
        assert_eq!(accepts_invalid_certs("disabled"), None);
        assert_eq!(accepts_invalid_certs("REQUIRED"), Some(true));
        assert_eq!(accepts_invalid_certs("VERIFY_IDENTITY"), Some(false));
        assert_eq!(accepts_invalid_certs("verify-identity"), Some(false));
    }

    #[test]
    fn verify_ca_checks_the_name_if_the_roots_are_public() {
        let address = Address::parse("mysql://u:p@h:1/d?ssl-mode=verify-ca").unwrap();
        let tls = address.opts.ssl_opts().unwrap();
        assert!(!tls.accept_invalid_certs() && !tls.skip_domain_validation());
    }

    #[test]
    fn invalid_address_error_hides_the_input() {
        for url in [
            "",
            "localhost:3306/d",
            "http://user:secret@host/d",
            "mysql://",
            "mysql://user:secret@host",
            "mysql://user:secret@host/",
            "mysql://user:secret@host:secret/d",
            "mysql://user:12/secret@host/d",
            "mysql://user:secret@host/d?secret",
            "mysql://user:secret@host/d?unknown=secret",
            "mysql://user:secret@host/d?ssl-mode=secret",
            "mysql://user:secret@host/d?ssl-mode=required&ssl-cert=secret",
            "mysql://user:secret@host/d?ssl-mode=required&ssl-ca=/nowhere",
        ] {
            match Address::parse(url) {
                Err(ConnectError::Invalid(text)) => assert!(!text.contains("secret"), "{text}"),
                other => panic!("{url}: {other:?}"),
            }
        }
    }
}
