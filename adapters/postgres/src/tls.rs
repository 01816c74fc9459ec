use std::fmt;

use tenure_store::ConnectError;
use tenure_support::tls::Settings;
pub(crate) use tenure_support::tls::Verify;
use tokio_postgres_rustls::MakeRustlsConnect;

/// The TLS configuration of an address.
#[derive(Clone)]
pub(crate) struct Tls {
    verify: Verify,
    connector: MakeRustlsConnect,
}

impl Tls {
    /// `root` holds the trusted certificates in PEM; without it, the system's are trusted.
    /// `identity` holds the client's certificate and its key.
    pub(crate) fn new(
        verify: Verify,
        root: Option<&[u8]>,
        identity: Option<&[Vec<u8>; 2]>,
    ) -> Result<Self, ConnectError> {
        let settings = Settings::default()
            .with_verify(verify)
            .with_ca(root.map(<[u8]>::to_vec))
            .with_identity(identity.cloned());
        Ok(Self { verify, connector: MakeRustlsConnect::new(settings.client_config()?) })
    }

    pub(crate) fn connector(&self) -> MakeRustlsConnect {
        self.connector.clone()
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
