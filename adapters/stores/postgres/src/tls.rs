use std::fmt;

use tenure_store::{ConnectError, Rotating, TlsFile};
pub(crate) use tenure_support::tls::Verify;
use tenure_support::tls::{Settings, rotating_files};
use tokio_postgres_rustls::MakeRustlsConnect;

/// The TLS configuration of an address.
#[derive(Clone)]
pub(crate) struct Tls {
    verify: Verify,
    connector: Rotating<MakeRustlsConnect>,
}

impl Tls {
    pub(crate) fn new(
        verify: Verify,
        root: Option<TlsFile>,
        identity: Option<[TlsFile; 2]>,
    ) -> Result<Self, ConnectError> {
        let connector = rotating_files(root, identity, move |root, identity| {
            let settings = Settings::default()
                .with_verify(verify)
                .with_ca(root.map(Vec::from))
                .with_identity(identity.cloned());
            Ok(MakeRustlsConnect::new(settings.client_config()?))
        })?;
        Ok(Self { verify, connector })
    }

    /// Returns a connector with the current contents of the certificate files.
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
