use std::fmt;

use tenure_store::{ConnectError, Rotating};
use tenure_support::tls::Settings;
pub(crate) use tenure_support::tls::Verify;
use tokio_postgres_rustls::MakeRustlsConnect;

/// The TLS configuration of an address.
#[derive(Clone)]
pub(crate) struct Tls {
    verify: Verify,
    connector: Rotating<MakeRustlsConnect>,
}

/// The trusted certificates, unless they are the system's, and the client's certificate and key.
pub(crate) type Pem = (Option<Vec<u8>>, Option<[Vec<u8>; 2]>);

impl Tls {
    pub(crate) fn new(
        verify: Verify,
        read: impl Fn() -> Result<Pem, ConnectError> + Send + 'static,
    ) -> Result<Self, ConnectError> {
        let connector = Rotating::new(read, move |(root, identity)| {
            let settings = Settings::default()
                .with_verify(verify)
                .with_ca(root.clone())
                .with_identity(identity.clone());
            Ok(MakeRustlsConnect::new(settings.client_config()?))
        })?;
        Ok(Self { verify, connector })
    }

    /// Reads the files again.
    pub(crate) fn connector(&self) -> MakeRustlsConnect {
        self.connector.current()
    }

    #[cfg(test)]
    pub(crate) const fn verify(&self) -> Verify {
        self.verify
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("verify", &self.verify).finish_non_exhaustive()
    }
}
