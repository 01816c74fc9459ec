//! Finds the handshake that a server accepts, among those that the TLS settings allow.

use std::{
    io,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use mysql_async::{Conn, DriverError, Error, IoError, Opts, OptsBuilder, SslOpts};
use tenure_support::{locked, tls};

use super::tls_options::Need;

/// The server's error for a wrong login, and for one in plain text by a user who needs TLS.
pub(super) const ACCESS_DENIED: u16 = 1045;

/// The server's error for a login in plain text, under `require_secure_transport`.
const TLS_REQUIRED: u16 = 3159;

/// What the last login to an address has found. Clones share it.
#[derive(Clone, Default)]
pub(super) struct Handshake {
    found: Arc<Mutex<Found>>,
    /// Whether the last login in plain text was denied.
    was_denied: Arc<AtomicBool>,
}

#[derive(Clone, Default)]
enum Found {
    #[default]
    Nothing,
    Tls,
    NotOffered,
    /// The handshake failed, and has this warning.
    Broken(String),
}

impl Handshake {
    /// Calls `connect`, and again with other options if `need` allows them. Returns the last
    /// options with their outcome.
    pub(super) async fn connect<F: Future<Output = Result<Conn, Error>>>(
        &self,
        opts: &Opts,
        need: Need,
        connect: &impl Fn(Opts) -> F,
    ) -> (Opts, Result<Conn, Error>) {
        let with_tls = |tls: Option<SslOpts>| OptsBuilder::from_opts(opts.clone()).ssl_opts(tls);
        let plain = Opts::from(with_tls(None));

        // The client library gives up a connection on which TLS fails, and the server counts that
        // against this host, which it blocks after `max_connect_errors` without a login. So by
        // default, TLS is tried again only if plain text is refused, and not for each wrong password.
        let was_plain = matches!(*locked(&self.found), Found::NotOffered | Found::Broken(_));
        if need == Need::IfItWorks && was_plain {
            let outcome = connect(plain.clone()).await;
            if !self.may_need_tls(&outcome) {
                return (plain, outcome);
            }
        }

        let error = match connect(opts.clone()).await {
            Ok(conn) => {
                self.record(Found::Tls);
                return (opts.clone(), Ok(conn));
            }
            Err(error) => error,
        };
        if let Some(tls) = for_any_name(opts, &error) {
            let opts = Opts::from(with_tls(Some(tls)));
            return (opts.clone(), connect(opts).await);
        }
        let Some(found) = reason_for_plain_text(need, &error) else {
            return (opts.clone(), Err(error));
        };

        match connect(plain.clone()).await {
            Err(Error::Server(refusal)) if refusal.code == TLS_REQUIRED => (plain, Err(error)),
            outcome => {
                self.record(found);
                (plain, outcome)
            }
        }
    }

    /// Returns a warning if connections are unencrypted although the server offers TLS.
    pub(super) fn warning(&self) -> Option<String> {
        if let Found::Broken(warning) = &*locked(&self.found) {
            Some(warning.clone())
        } else {
            None
        }
    }

    /// Takes the outcome of a login in plain text, and returns whether to try TLS again.
    fn may_need_tls(&self, outcome: &Result<Conn, Error>) -> bool {
        match outcome {
            Ok(_) => {
                self.was_denied.store(false, Relaxed);
                false
            }
            Err(Error::Server(refusal)) if refusal.code == ACCESS_DENIED => {
                !self.was_denied.swap(true, Relaxed)
            }
            Err(Error::Server(refusal)) => refusal.code == TLS_REQUIRED,
            Err(_) => false,
        }
    }

    fn record(&self, found: Found) {
        let before = std::mem::replace(&mut *locked(&self.found), found.clone());
        // The self-check reports what the first connection finds.
        if let (Found::Tls, Found::Broken(warning)) = (before, found) {
            tracing::warn!("{warning}");
        }
    }
}

/// Returns options that accept any name in the certificate, if only that name has failed and need
/// not match.
///
/// mysql_async 0.37 accepts a mismatch only if the error's text contains `NotValidForName`. Current
/// rustls prints the expected name in its place. The chain is still verified, and the first attempt
/// keeps the real name for servers that route by it.
fn for_any_name(opts: &Opts, error: &Error) -> Option<SslOpts> {
    let tls = opts.ssl_opts().filter(|tls| tls.skip_domain_validation())?;
    let is_other_name = error.to_string().contains("not valid for name");
    is_other_name.then(|| tls.clone().with_danger_tls_hostname_override(Some("NotValidForName")))
}

/// Returns what `error` shows about the server, if `need` allows plain text after it.
fn reason_for_plain_text(need: Need, error: &Error) -> Option<Found> {
    if matches!(error, Error::Driver(DriverError::NoClientSslFlagFromServer)) {
        return (need != Need::Always).then_some(Found::NotOffered);
    }
    if need != Need::IfItWorks {
        return None;
    }

    let cause = match (tls::find_error(error), error) {
        (Some(error), _) => tls::explain(error, "ssl-ca=FILE"),
        (None, Error::Io(IoError::Tls(error))) => error.to_string(),
        (None, _) if is_hang_up(error) => {
            "the server closed the connection during the TLS handshake".to_owned()
        }
        (None, _) => return None,
    };
    Some(Found::Broken(format!(
        "connections are not encrypted: {cause}; add ssl-mode=required to refuse such a server, \
         or ssl-mode=disabled to accept it"
    )))
}

fn is_hang_up(error: &Error) -> bool {
    let is_reset = matches!(error, Error::Io(IoError::Io(cause)) if cause.kind() == io::ErrorKind::ConnectionReset);
    is_reset || error.to_string().contains("tls handshake eof")
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, future::ready};

    use mysql_async::ServerError;

    use super::*;

    /// Logs in five times with a wrong password, and returns how many attempts used TLS.
    async fn attempts_with_tls(tls_error: fn() -> Error) -> usize {
        let opts = Opts::from(OptsBuilder::default().ssl_opts(SslOpts::default()));
        let handshake = Handshake::default();
        let count = Cell::new(0);
        let connect = |opts: Opts| {
            if opts.ssl_opts().is_some() {
                count.set(count.get() + 1);
                return ready(Err(tls_error()));
            }
            let denied =
                ServerError { code: ACCESS_DENIED, message: String::new(), state: String::new() };
            ready(Err(Error::Server(denied)))
        };

        for _ in 0..5 {
            let (_, outcome) = handshake.connect(&opts, Need::IfItWorks, &connect).await;
            assert!(matches!(outcome, Err(Error::Server(_))), "it falls back to plain text");
        }
        count.get()
    }

    #[tokio::test]
    async fn a_wrong_password_does_not_abort_a_connection_at_each_login() {
        assert_eq!(attempts_with_tls(|| DriverError::NoClientSslFlagFromServer.into()).await, 2);
        assert_eq!(
            attempts_with_tls(|| io::Error::from(io::ErrorKind::ConnectionReset).into()).await,
            2
        );
    }
}
