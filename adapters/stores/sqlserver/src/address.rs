//! Parses a SQL Server URL into the client library's settings.

use std::{env, fmt, path, time::Duration};

use mssql_tds::{
    connection::client_context::ClientContext,
    core::{EncryptionOptions, EncryptionSetting},
};
use tenure_store::{
    ConnectError, Rotating, Secret, StoreAddress, StoreUrl, TicketScope, TlsFiles, UrlError,
    UrlOptions,
};
use tenure_support::connecting;

use crate::certificate::PinnedCertificate;

/// SQL Server's default port.
const PORT: u16 = 1433;

/// The server's location and the login. Its `Debug` and `Display` texts contain no secret.
#[derive(Clone)]
pub(crate) struct Address {
    host: String,
    port: u16,
    user: String,
    password: Secret,
    password_file: Option<Rotating<Secret>>,
    database: String,
    encryption: EncryptionOptions,
    pub(crate) certificate: Option<PinnedCertificate>,
    pub(crate) connect_timeout: Duration,
}

impl Address {
    /// Parses a URL. A missing user or password is read from `sqlcmd`'s environment variables.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`], which does not repeat the address: it may hold the password.
    pub(crate) fn parse(url: &str) -> Result<Self, ConnectError> {
        let (url, password_file) = StoreAddress::resolve_rotating("sqlserver", url)?;
        let mut url = StoreUrl::parse(url.expose()).map_err(invalid)?;
        if !["sqlserver", "sqlserver+applock"].contains(&url.scheme()) {
            return Err(invalid(UrlError::Scheme));
        }
        let connect_timeout = connecting::take_timeout(url.options())?;
        let (encryption, certificate) = encryption(url.options())?;

        let [host] = url.hosts() else { return Err(invalid("it must name exactly one host")) };
        let port = host.port().unwrap_or(PORT);
        let host = host.name().to_owned();
        // The client library would read commas and backslashes as more than a name.
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:".contains(&byte);
        if host.is_empty() || !host.bytes().all(plain) {
            return Err(invalid(UrlError::Host));
        }

        let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());
        let user = url.user().map(str::to_owned).or_else(|| variable("SQLCMDUSER"));
        let user = user.ok_or_else(|| invalid("the user is missing"))?;
        let password =
            url.password().cloned().or_else(|| variable("SQLCMDPASSWORD").map(Secret::new));
        let password = password.unwrap_or_default();
        let database = url.path().strip_prefix('/').filter(|name| !name.is_empty());
        let database = database.ok_or_else(|| invalid("the database is missing"))?.to_owned();

        Ok(Self {
            host,
            port,
            user,
            password,
            password_file,
            database,
            encryption,
            certificate,
            connect_timeout,
        })
    }

    /// Returns this address with the password that its file has now.
    pub(crate) fn with_current_password(&self) -> Self {
        let password = self.password_file.as_ref().map(Rotating::current);
        Self { password: password.unwrap_or_else(|| self.password.clone()), ..self.clone() }
    }

    pub(crate) fn password(&self) -> &str {
        self.password.expose()
    }

    /// Describes the scope of both the locks and their counters.
    pub(crate) fn scope(&self) -> String {
        format!("database `{}` on {self}", self.database.escape_debug())
    }

    /// Returns the scope in which a ticket is valid. The database's name is in lower case, because
    /// the default collation ignores case.
    pub(crate) fn ticket_scope(&self) -> TicketScope {
        TicketScope {
            kind: "sqlserver",
            database: self.database.to_lowercase(),
            namespace: String::new(),
            address: self.to_string(),
        }
    }

    /// Returns the host and port in the client library's syntax.
    pub(crate) fn data_source(&self) -> String {
        format!("tcp:{},{}", self.host, self.port)
    }

    pub(crate) fn context(&self) -> ClientContext {
        let mut context = ClientContext::with_data_source(&self.data_source());
        context.user_name.clone_from(&self.user);
        self.password.expose().clone_into(&mut context.password);
        context.database.clone_from(&self.database);
        context.encryption_options = self.encryption.clone();
        context.application_name = concat!("tenure/", env!("CARGO_PKG_VERSION")).to_owned();
        // A session that the library silently reconnected would hold none of the locks.
        context.connect_retry_count = 0;
        // Rounded up, because the caller applies the exact timeout.
        context.connect_timeout =
            u32::try_from(self.connect_timeout.as_secs() + 1).unwrap_or(u32::MAX);
        // Connects to all IP addresses of the host in parallel.
        context.multi_subnet_failover = Some(true);
        // Detects a dead server.
        context.keep_alive_in_ms = 15_000;
        context
    }
}

/// Reads the URL's TLS options, which have the names that Microsoft's drivers use.
fn encryption(
    options: &mut UrlOptions,
) -> Result<(EncryptionOptions, Option<PinnedCertificate>), ConnectError> {
    let refused = |text: &str| Err(ConnectError::Invalid(text.to_owned()));
    options.lowercase_names();
    let mut take_lowercase = |name| options.take(name).map(|value| value.to_ascii_lowercase());
    let mode = match take_lowercase("encrypt").as_deref() {
        Some("strict") => EncryptionSetting::Strict,
        None | Some("true") => EncryptionSetting::Required,
        Some("false") => EncryptionSetting::PreferOff,
        Some(_) => return refused("the URL option `encrypt` is one of strict, true and false"),
    };
    let trusts = match take_lowercase("trustservercertificate").as_deref() {
        Some("true") => true,
        None | Some("false") => false,
        Some(_) => return refused("the URL option `trustServerCertificate` is true or false"),
    };
    let host_name = options.take("hostnameincertificate");
    // `take` wants the option names of a CA, a client certificate and a key. The client library has
    // no client certificates, so the one name is given for all three.
    let files = TlsFiles::take(options, ["servercertificate"; 3]);

    options.refuse_rest(
        "encrypt, trustServerCertificate, hostNameInCertificate, serverCertificate, \
         connect_timeout and password_file",
    )?;
    let [certificate, ..] = files.paths();
    let unencrypted = mode == EncryptionSetting::PreferOff;
    if certificate.is_some() && unencrypted {
        return refused("the URL option `serverCertificate` needs TLS: remove encrypt=false");
    }
    // The client library lets `serverCertificate` and `encrypt=strict` override `trusts`.
    let unchecked = unencrypted || (trusts && mode != EncryptionSetting::Strict);
    if host_name.is_some() && (unchecked || certificate.is_some()) {
        return refused(
            "the URL option `hostNameInCertificate` has no effect with encrypt=false, \
             trustServerCertificate=true or serverCertificate: remove one of them",
        );
    }

    let encryption = EncryptionOptions {
        mode,
        trust_server_certificate: trusts,
        host_name_in_cert: host_name,
        server_certificate: certificate
            .map(tenure_store::expand_home)
            .map(|file| path::absolute(&file).unwrap_or(file)),
    };
    Ok((encryption, files.ca_file().map(PinnedCertificate::load).transpose()?))
}

fn invalid(cause: impl fmt::Display) -> ConnectError {
    let expected = "sqlserver://user:password@host:1433/database, or sqlserver+applock://... for \
                    application locks";
    ConnectError::invalid_url("SQL Server", cause, expected)
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port, .. } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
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
    fn valid_addresses_are_parsed() {
        for (url, source) in [
            ("sqlserver://u:secret@localhost/d", "tcp:localhost,1433"),
            ("mssql://u:s%40cret@10.0.0.1:7000/d", "tcp:10.0.0.1,7000"),
            ("sqlserver+applock://u@db.example.com/d?encrypt=strict", "tcp:db.example.com,1433"),
            ("mssql+applock://u:secret@[::1]:7000/d", "tcp:::1,7000"),
        ] {
            let address = Address::parse(url).unwrap();
            assert_eq!(address.data_source(), source);
            assert!(!format!("{address:?} {address}").contains("cret"));
        }
        let context = Address::parse("sqlserver://a%3Ab:s%40cret@h/d%20e").unwrap().context();
        let login =
            (context.user_name.as_str(), context.password.as_str(), context.database.as_str());
        assert_eq!(login, ("a:b", "s@cret", "d e"));
        assert_eq!(context.connect_retry_count, 0, "a lock does not outlive its session");
    }

    #[test]
    fn the_certificate_is_verified_by_default() {
        let read = |query: &str| {
            let address = Address::parse(&format!("sqlserver://u@h/d{query}")).unwrap();
            (address.encryption.mode, address.encryption.trust_server_certificate)
        };
        assert_eq!(read(""), (EncryptionSetting::Required, false));
        assert_eq!(read("?encrypt=false"), (EncryptionSetting::PreferOff, false));
        assert_eq!(read("?encrypt=Strict"), (EncryptionSetting::Strict, false));
        assert_eq!(
            read("?Encrypt=true&TrustServerCertificate=True"),
            (EncryptionSetting::Required, true)
        );
    }

    #[test]
    fn invalid_address_error_hides_the_input() {
        for url in [
            "",
            "localhost:1433/d",
            "http://user:secret@host/d",
            "sqlserver://",
            "sqlserver://host/d",
            "sqlserver://user:secret@host",
            "sqlserver://user:secret@host/",
            "sqlserver://:secret@host/d",
            "sqlserver://user:secret@host:secret/d",
            "sqlserver://user@name:12/secret@host/d",
            "sqlserver://user:secret@host,1/d",
            "sqlserver://user:secret@host\\secret/d",
            "sqlserver://user:secret@[::1/d",
            "sqlserver://user:secret@host/d?secret",
            "sqlserver://user:secret@host/d?unknown=secret",
            "sqlserver://user:secret@host/d?encrypt=secret",
            "sqlserver://user:secret@host/d?serverCertificate=/nowhere",
        ] {
            match Address::parse(url) {
                Err(ConnectError::Invalid(text)) => assert!(!text.contains("secret"), "{text}"),
                other => panic!("{url}: {other:?}"),
            }
        }
    }
}
