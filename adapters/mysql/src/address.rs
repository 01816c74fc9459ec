use std::{env, fmt, path::PathBuf, time::Duration};

use mysql_async::{ClientIdentity, Opts, OptsBuilder, SslOpts};
use percent_encoding::percent_decode_str;
use rustls::crypto::{CryptoProvider, ring};
use tenure_store::{ConnectError, Secret, StoreUrl, TlsFiles, UrlError};

const PORT: u16 = 3306;

/// Where the server is and who we are there. Shows no secret.
#[derive(Clone)]
pub(crate) struct Address(Opts, Scheme);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scheme {
    Lease,
    GetLock,
}

impl Address {
    /// # Errors
    ///
    /// [`ConnectError::Invalid`], which does not repeat the address: it may hold the password.
    pub(crate) fn parse(url: &str) -> Result<Self, ConnectError> {
        Self::parse_with(url, env::var("MYSQL_TCP_PORT").ok().as_deref())
    }

    fn parse_with(url: &str, env_port: Option<&str>) -> Result<Self, ConnectError> {
        let mut url = StoreUrl::parse(url).map_err(invalid)?;
        let scheme = match url.scheme() {
            "mysql" | "mariadb" => Scheme::Lease,
            "mysql+getlock" | "mariadb+getlock" => Scheme::GetLock,
            _ => return Err(invalid(UrlError::Scheme)),
        };
        let mode = url.options().take("ssl-mode");
        let files = TlsFiles::take(url.options(), ["ssl-ca", "ssl-cert", "ssl-key"]);
        let socket = url.options().take("socket");
        url.options().refuse_rest("ssl-mode, ssl-ca, ssl-cert, ssl-key and socket")?;
        let host = match url.hosts() {
            [host] if !host.name().is_empty() => host,
            _ => return Err(invalid("it must name exactly one host")),
        };
        let other_port = env_port.is_some_and(|port| !["", "3306"].contains(&port));
        if other_port && host.port().is_none() && socket.is_none() {
            return Err(ConnectError::Invalid(
                "MYSQL_TCP_PORT is set, but Tenure does not read it: write the port in the URL"
                    .into(),
            ));
        }
        let tls = tls(mode.as_deref(), &files)?;
        if tls.is_some() && socket.is_some() {
            return Err(ConnectError::Invalid(
                "the URL option `socket` cannot be combined with TLS: remove it or the ssl- options"
                    .into(),
            ));
        }
        if tls.is_some() && CryptoProvider::get_default().is_none() {
            // The client library would panic if this process has several and has chosen none.
            let _ = ring::default_provider().install_default();
        }
        let opts = OptsBuilder::default()
            .ip_or_hostname(host.name())
            .tcp_port(host.port().unwrap_or(PORT))
            .user(url.user())
            .pass(url.password().map(Secret::expose).filter(|password| !password.is_empty()))
            .db_name(Some(database(url.raw_path())?))
            .ssl_opts(tls)
            .socket(socket)
            // What goes through a proxy or over TLS shall go on so.
            .prefer_socket(false)
            // We then hear of a server that is gone.
            .tcp_keepalive(Some(Duration::from_secs(15)))
            // Nobody asks the server for these.
            .max_allowed_packet(Some(1 << 20))
            .wait_timeout(Some(0))
            .connect_attribute("program_name", concat!("tenure/", env!("CARGO_PKG_VERSION")));
        Ok(Self(opts.into(), scheme))
    }

    pub(crate) fn opts(&self) -> Opts {
        self.0.clone()
    }

    pub(crate) fn database(&self) -> &str {
        self.0.db_name().unwrap_or_default()
    }

    pub(crate) fn is_get_lock(&self) -> bool {
        self.1 == Scheme::GetLock
    }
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

/// A certificate option turns TLS on, and a CA is always checked. The client library reads the
/// files again for each connection.
fn tls(mode: Option<&str>, files: &TlsFiles) -> Result<Option<SslOpts>, ConnectError> {
    let [ca, cert, key] = files.paths().map(|path| path.map(PathBuf::from));
    let mode = mode.map(|mode| mode.to_ascii_lowercase().replace('_', "-"));
    let verifies = match mode.as_deref() {
        None if files.first_given().is_none() => return Ok(None),
        Some("disabled") => {
            return files.refuse_without_tls("remove it or ssl-mode=disabled").map(|()| None);
        }
        None | Some("required") => ca.is_some(),
        Some("verify-identity") => true,
        Some(_) => {
            return Err(ConnectError::Invalid(
                "ssl-mode is one of disabled, required and verify-identity".into(),
            ));
        }
    };
    files.ca()?;
    files.identity()?;
    let identity = cert.zip(key).map(|(cert, key)| ClientIdentity::new(cert.into(), key.into()));
    let tls = SslOpts::default()
        .with_danger_accept_invalid_certs(!verifies)
        .with_disable_built_in_roots(ca.is_some())
        .with_root_certs(ca.into_iter().map(Into::into).collect())
        .with_client_identity(identity);
    Ok(Some(tls))
}

fn invalid(cause: impl fmt::Display) -> ConnectError {
    let expected = "mysql://user:password@host:3306/database, with ?ssl-mode=verify-identity for \
                    TLS, or mysql+getlock://... for GET_LOCK locks";
    ConnectError::invalid_url("MySQL", cause, expected)
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.socket() {
            Some(path) => f.write_str(path),
            None => write!(f, "{}:{}", self.0.ip_or_hostname(), self.0.tcp_port()),
        }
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
    fn addresses_are_read() {
        for (url, shown) in [
            ("mysql://u:secret@localhost/d", "localhost:3306"),
            ("mariadb://u:secret@10.0.0.1:7000/d", "10.0.0.1:7000"),
            ("mysql://u:secret@[::1]/d", "::1:3306"),
            ("mysql+getlock://u:s%40cret@h/d?ssl-mode=REQUIRED", "h:3306"),
            ("mariadb+getlock://u@h/d?socket=/run/mysqld/mysqld.sock", "/run/mysqld/mysqld.sock"),
        ] {
            let address = Address::parse(url).unwrap();
            assert_eq!(address.to_string(), shown);
            assert!(!format!("{address:?}").contains("cret"));
        }
        let address = Address::parse("mysql://u:s%40cret@h/d").unwrap();
        assert_eq!(address.0.pass(), Some("s@cret"));
        assert!(!address.0.prefer_socket());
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
            assert_eq!((address.0.pass(), address.database()), (Some(password), database));
        }
    }

    #[test]
    fn nothing_that_selects_a_server_or_encryption_is_ignored() {
        for (rest, env_port, word) in [
            ("h/d?ssl-mode=disabled&ssl-ca=ca.pem", None, "`ssl-ca`"),
            ("h/d?ssl-ca=/nowhere.pem", None, "`ssl-ca`"),
            ("h/d?ssl-key=key.pem", None, "ssl-cert"),
            ("h/d?ssl-mode=required&socket=/s", None, "`socket`"),
            ("h/d?sslmode=require", None, "`sslmode`"),
            ("h/d#ssl-mode=required", None, "options start with ?"),
            ("h/d/e", None, "follows the database"),
            ("h/d", Some("3307"), "MYSQL_TCP_PORT"),
            ("u:a?b@h/d", None, "? as %3F"),
        ] {
            let error = Address::parse_with(&format!("mysql://{rest}"), env_port).unwrap_err();
            assert!(error.to_string().contains(word), "{rest}: {error}");
        }
        Address::parse_with("mysql://h:3306/d", Some("3307")).unwrap();
    }

    #[test]
    fn a_server_proves_who_it_is_only_if_asked_to() {
        let accepts_anybody = |mode: &str| {
            let address = Address::parse(&format!("mysql://h/d?ssl-mode={mode}")).unwrap();
            address.0.ssl_opts().map(SslOpts::accept_invalid_certs)
        };
        assert_eq!(accepts_anybody("disabled"), None);
        assert_eq!(accepts_anybody("REQUIRED"), Some(true));
        assert_eq!(accepts_anybody("VERIFY_IDENTITY"), Some(false));
        assert_eq!(accepts_anybody("verify-identity"), Some(false));
    }

    #[test]
    fn a_bad_address_says_what_to_write_and_not_what_was_written() {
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
