//! Parses a MySQL URL into the client library's options.

mod handshake;
mod listed_tls;
mod option_files;
mod tls_options;

use std::{env, fmt, time::Duration};

use mysql_async::{Conn, DriverError, Error, Opts, OptsBuilder, SslOpts};
use percent_encoding::percent_decode_str;
use tenure_store::{
    ConnectError, Rotating, Secret, StoreAddress, StoreUrl, TlsFiles, UrlError, expand_home,
};
use tenure_support::{connecting, tls::install_default_provider};

use self::{
    handshake::{ACCESS_DENIED, Handshake},
    option_files::{Environment, OptionFiles},
    tls_options::{Need, Tls},
};

const PORT: u16 = 3306;

/// The server's location and the login. Its `Debug` and `Display` texts contain no secret.
#[derive(Clone)]
pub(crate) struct Address {
    opts: Opts,
    password: Rotating<Option<String>>,
    tls: Option<Tls>,
    handshake: Handshake,
    scheme: Scheme,
    pub(crate) connect_timeout: Duration,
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
    /// Parses a URL, and completes its login and TLS settings from option files and the environment.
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

        // A login from the option files comes with their TLS settings.
        let option_files = url.password().is_none().then(|| OptionFiles::new(env));
        let listed = option_files.as_ref().map(|files| files.read().tls).unwrap_or_default();
        let tls = tls_options::resolve(mode.as_deref(), files, &listed, socket.is_some())?;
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
            handshake: Handshake::default(),
            own_login,
            option_files,
        };
        Ok(address.with_current_credentials())
    }

    /// Returns this address with the password and certificates that its files have now.
    pub(crate) fn with_current_credentials(&self) -> Self {
        let opts = OptsBuilder::from_opts(self.opts.clone())
            .pass(self.password.current())
            .ssl_opts(self.tls.as_ref().map(|tls| tls.options.current()));
        Self { opts: opts.into(), ..self.clone() }
    }

    /// Calls `connect`, and again if the TLS settings allow another handshake than the first.
    ///
    /// A password from the environment may be meant for another account. If it is rejected, the
    /// URL's own login is tried, so that an account without a password works.
    pub(crate) async fn log_in<F: Future<Output = Result<Conn, Error>>>(
        &self,
        connect: impl Fn(Opts) -> F,
    ) -> Result<Conn, Error> {
        let need = self.tls.as_ref().map_or(Need::Always, |tls| tls.need);
        let (opts, outcome) = self.handshake.connect(&self.opts, need, &connect).await;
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

    /// Returns a warning if the last login fell back to plain text after a failed handshake.
    pub(crate) fn tls_warning(&self) -> Option<String> {
        self.handshake.warning()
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

/// The plugin sends the password itself, so the server must prove its identity first. A cloud's CA signs
/// for all its customers, so that includes the name.
fn allows_cleartext(
    option: Option<&str>,
    mode: Option<&str>,
    tls: Option<&Tls>,
) -> Result<bool, ConnectError> {
    let checks_name = |tls: SslOpts| !tls.accept_invalid_certs() && !tls.skip_domain_validation();
    let is_verified = mode != Some("verify-ca")
        && tls.is_some_and(|tls| tls.need == Need::Always && checks_name(tls.options.current()));
    let cause = match option.map(str::to_ascii_lowercase).as_deref() {
        None | Some("false") => return Ok(false),
        Some("true") if is_verified => return Ok(true),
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

    /// Parses `url` without variables, and so without a home folder.
    fn parse(url: &str) -> Result<Address, ConnectError> {
        Address::parse_with(url, &|_| None)
    }

    /// Parses `mysql://{rest}` beside a `~/.my.cnf` with these options, and describes its TLS. In
    /// both, `PEM` stands for a file with a certificate and its key.
    #[expect(clippy::unwrap_in_result, reason = "the result is what the tests check")]
    fn tls_beside(options: &str, rest: &str) -> Result<String, ConnectError> {
        let home = tempfile::tempdir().unwrap();
        let pem = home.path().join("both.pem").display().to_string();
        let made = rcgen::generate_simple_self_signed(["h".to_owned()]).unwrap();
        std::fs::write(&pem, made.cert.pem() + &made.signing_key.serialize_pem()).unwrap();
        let text = format!("[client]\n{}", options.replace("PEM", &pem));
        std::fs::write(home.path().join(".my.cnf"), text).unwrap();

        let env = |name: &str| (name == "HOME").then(|| home.path().display().to_string());
        let address = Address::parse_with(&format!("mysql://{}", rest.replace("PEM", &pem)), &env)?;
        let Some(Tls { options, need }) = address.tls else { return Ok("plain".into()) };
        let options = options.current();
        let checked = match (options.accept_invalid_certs(), options.skip_domain_validation()) {
            (true, _) => "unverified",
            (false, true) => "chain",
            (false, false) => "name",
        };
        let identity = if options.client_identity().is_some() { " identity" } else { "" };
        Ok(format!("{need:?} {checked}{identity}"))
    }

    #[test]
    fn tls_options_have_the_spellings_of_the_clients() {
        for (options, expected) in [
            ("", "IfItWorks unverified"),
            ("[mysqld]\nssl-ca=PEM", "IfItWorks unverified"),
            ("ssl", "Always unverified"),
            ("enable-ssl # always", "Always unverified"),
            ("skip-ssl", "plain"),
            ("loose_disable_ssl\r\n", "plain"),
            ("SSL = Off", "plain"),
            ("ssl-mode=DISABLED\nssl-ca=PEM", "plain"),
            ("ssl-ca=PEM\nssl=0", "plain"),
            ("skip-ssl\nssl-ca=PEM", "Always chain"),
            ("skip-ssl\nskip-ssl-verify-server-cert", "plain"),
            ("ssl-ca=PEM\nssl-ca=", "IfItWorks unverified"),
            ("ssl-mode=PREFERRED", "IfOffered unverified"),
            ("ssl_mode = 'REQUIRED'", "Always unverified"),
            ("ssl-mode=VERIFY_CA\nssl_ca = \"PEM\"", "Always chain"),
            ("ssl-mode=VERIFY_IDENTITY\nssl-ca=PEM", "Always name"),
            ("ssl-verify-server-cert", "Always name"),
            ("ssl-ca=PEM\nssl-verify=TRUE", "Always name"),
            ("ssl-verify-server-cert\ndisable-ssl-verify-server-cert", "IfItWorks unverified"),
            ("ssl-ca=PEM\nssl-verify-server-cert=false", "Always chain"),
            ("ssl-cert=PEM\nssl-key=PEM", "Always unverified identity"),
            ("ssl-cert=PEM", "Always unverified identity"),
            ("ssl-ca=PEM\nssl-capath=/certs\ntls-version=TLSv1.2,TLSv1.3", "Always chain"),
        ] {
            assert_eq!(tls_beside(options, "u@h/d").unwrap(), expected, "{options}");
        }
    }

    #[test]
    fn option_files_give_only_the_tls_settings_that_the_address_lacks() {
        for (options, rest, expected) in [
            ("ssl-ca=PEM", "u:own@h/d", "IfItWorks unverified"),
            ("ssl-ca=PEM\nssl-crl=PEM", "u@h/d?ssl-mode=disabled", "plain"),
            ("ssl-mode=REQUIRED", "u@h/d?socket=/s", "plain"),
            ("ssl-ca=PEM", "u@h/d?ssl-mode=required", "Always chain"),
            ("ssl-ca=PEM\nssl-verify-server-cert", "u@h/d?ssl-mode=required", "Always name"),
            ("ssl-ca=PEM\nssl-verify-server-cert", "u@h/d?ssl-mode=verify-ca", "Always chain"),
            ("ssl-ca=/nowhere\nssl-cert=PEM", "u@h/d?ssl-ca=PEM", "Always name identity"),
            ("skip-ssl", "u@h/d?ssl-mode=required", "Always unverified"),
            ("skip-ssl", "u@h/d?ssl-ca=PEM", "Always name"),
        ] {
            assert_eq!(tls_beside(options, rest).unwrap(), expected, "{options} {rest}");
        }
    }

    #[test]
    fn a_listed_option_that_is_not_honoured_is_refused_with_its_line() {
        for option in [
            "ssl-mode=secret",
            "ssl-ca=secret",
            "ssl-capath=secret",
            "ssl-cipher=secret",
            "ssl-crl=secret",
            "ssl-fp=secret",
            "tls-version=TLSv1.3",
        ] {
            let text = tls_beside(option, "u@h/d").unwrap_err().to_string();
            let (name, _) = option.split_once('=').unwrap();
            let is_named = text.contains(name) && text.contains(".my.cnf, line 2");
            assert!(is_named && !text.contains("secret"), "{text}");
        }
    }

    #[test]
    fn the_cleartext_plugin_needs_a_verified_name_wherever_the_ca_is_from() {
        let rest = "u@h/d?enable-cleartext-plugin=true";
        tls_beside("ssl-ca=PEM\nssl-verify-server-cert", rest).unwrap();
        for options in ["", "ssl-ca=PEM", "ssl-mode=PREFERRED\nssl-ca=PEM"] {
            let text = tls_beside(options, rest).unwrap_err().to_string();
            assert!(text.contains("needs a verified certificate"), "{options}: {text}");
        }
    }

    #[test]
    fn valid_addresses_are_parsed() {
        for (url, shown) in [
            ("mysql://u:secret@localhost/d", "localhost:3306"),
            ("mariadb://u:secret@10.0.0.1:7000/d", "10.0.0.1:7000"),
            ("mysql://u:secret@[::1]/d", "[::1]:3306"),
            ("mysql+getlock://u:s%40cret@h/d?ssl-mode=REQUIRED", "h:3306"),
            ("mariadb+getlock://u@h/d?socket=/run/mysqld/mysqld.sock", "/run/mysqld/mysqld.sock"),
        ] {
            let address = parse(url).unwrap();
            assert_eq!(address.to_string(), shown);
            assert!(!format!("{address:?}").contains("cret"));
        }
        let address = parse("mysql://u:s%40cret@h/d").unwrap();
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
            let address = parse(url).unwrap();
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
            let address = parse(&format!("mysql://h/d?ssl-mode={mode}")).unwrap();
            address.opts.ssl_opts().map(SslOpts::accept_invalid_certs)
        };
        assert_eq!(accepts_invalid_certs("disabled"), None);
        assert_eq!(accepts_invalid_certs("REQUIRED"), Some(true));
        assert_eq!(accepts_invalid_certs("VERIFY_IDENTITY"), Some(false));
        assert_eq!(accepts_invalid_certs("verify-identity"), Some(false));
    }

    #[test]
    fn verify_ca_checks_the_name_if_the_roots_are_public() {
        let address = parse("mysql://u:p@h:1/d?ssl-mode=verify-ca").unwrap();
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
            match parse(url) {
                Err(ConnectError::Invalid(text)) => assert!(!text.contains("secret"), "{text}"),
                other => panic!("{url}: {other:?}"),
            }
        }
    }
}
