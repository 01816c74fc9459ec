use std::{fmt, sync::Arc, time::Duration};

use rustls::ClientConfig;
use tenure_store::{Rotating, Secret};

/// One server, and how to connect and log in to it. It displays no secret.
#[derive(Clone)]
pub(crate) struct Address {
    pub(crate) endpoint: Endpoint,
    pub(crate) tls: Option<Rotating<Arc<ClientConfig>>>,
    /// The host in the URL, if this node was discovered through it. A managed cluster announces its
    /// nodes by IP address, and gives them all a certificate for that name.
    pub(crate) seed_host: Option<String>,
    pub(crate) login: Login,
    /// Tried if the server rejects `login`.
    pub(crate) second_login: Option<Login>,
    pub(crate) database: i64,
    pub(crate) connect_timeout: Duration,
    /// Whether `allow_eviction=true` is set.
    pub(crate) allows_eviction: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Endpoint {
    Tcp {
        host: String,
        port: u16,
    },
    Unix(String),
    /// Whichever server the Sentinels report as the primary of this name.
    Primary(String),
}

#[derive(Clone, Default)]
pub(crate) struct Login {
    pub(crate) user: Option<Secret>,
    pub(crate) password: Option<Secret>,
    /// The file that the password came from.
    pub(crate) file: Option<Rotating<Secret>>,
    /// The environment variable that the password came from.
    pub(crate) variable: Option<&'static str>,
    pub(crate) for_sentinel: bool,
}

impl Login {
    /// Returns this login with the password that its file has now.
    pub(crate) fn with_current_password(&self) -> Self {
        let mut login = self.clone();
        if let Some(file) = &self.file {
            login.password = Some(file.current());
        }
        login
    }
}

impl Address {
    /// Returns the address of another server with the same settings. `None` keeps the host.
    pub(crate) fn at(&self, host: Option<&str>, port: u16) -> Self {
        let own =
            if let Endpoint::Tcp { host, .. } = &self.endpoint { Some(&**host) } else { None };
        let endpoint = Endpoint::Tcp { host: host.or(own).unwrap_or("localhost").to_owned(), port };
        Self { endpoint, seed_host: own.map(str::to_owned), ..self.clone() }
    }

    /// Returns this address with the passwords that its files have now.
    pub(crate) fn with_current_passwords(&self) -> Self {
        Self {
            login: self.login.with_current_password(),
            second_login: self.second_login.as_ref().map(Login::with_current_password),
            ..self.clone()
        }
    }

    /// Names the database and the server.
    pub(crate) fn scope(&self) -> String {
        format!("database {} on {self}", self.database)
    }

    pub(crate) fn passwords(&self) -> impl Iterator<Item = &str> {
        let logins = [&self.login].into_iter().chain(&self.second_login);
        logins.filter_map(|login| login.password.as_ref()).map(Secret::expose)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The host is escaped, because a cluster or a Sentinel may have supplied it.
        match &self.endpoint {
            Endpoint::Tcp { host, port } if host.contains(':') => {
                write!(f, "[{}]:{port}", host.escape_debug())
            }
            Endpoint::Tcp { host, port } => write!(f, "{}:{port}", host.escape_debug()),
            Endpoint::Unix(path) => write!(f, "{}", path.escape_debug()),
            Endpoint::Primary(name) => write!(f, "the Sentinels' primary {name:?}"),
        }
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Address({self})")
    }
}
