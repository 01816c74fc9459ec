//! The TLS files of an address, which are read again for each connection.

use std::time::Duration;

use tenure_store::{ConnectError, Rotating, TlsFiles};
use tenure_support::tls;
use tokio::time::sleep;
use zookeeper_client::{
    Client, Connector, Error, SessionState, TlsCa, TlsCerts, TlsDynamicCerts, TlsIdentity,
    TlsOptions,
};

/// How often the files are read while a session has no connection.
const RELOAD_INTERVAL: Duration = Duration::from_millis(250);

/// The certificates in two forms: for the client library, and for diagnosing its failures.
#[derive(Clone)]
pub(crate) struct Certificates(Rotating<(TlsCerts, tls::Settings)>);

impl Certificates {
    pub(crate) fn load(files: &TlsFiles) -> Result<Self, ConnectError> {
        let loaded = tls::rotating(files, |ca, identity| {
            let bad = |what: &str| {
                let text = format!("{what} holds no certificate, or no key, in PEM");
                move |_| ConnectError::Invalid(text)
            };
            let Some(ca) = ca else {
                return Err(ConnectError::Invalid(
                    "TLS needs the authority that signed the servers' certificates: add ?ca=/path/to/ca.pem"
                        .into(),
                ));
            };

            let text = String::from_utf8_lossy;
            let mut certs =
                TlsCerts::builder().with_ca(TlsCa::from_pem(&text(ca)).map_err(bad("ca"))?);
            if let Some([cert, key]) = identity {
                let identity = TlsIdentity::from_pem(&text(cert), &text(key));
                certs = certs.with_identity(identity.map_err(bad("cert or key"))?);
            }
            let settings =
                tls::Settings::default().with_ca(Some(ca.into())).with_identity(identity.cloned());
            Ok((certs.build().map_err(bad("ca"))?, settings))
        })?;
        // The client library cannot be given a rustls crypto provider, so it needs the process-wide
        // one.
        tls::install_default_provider();
        Ok(Self(loaded))
    }

    pub(crate) fn settings(&self) -> tls::Settings {
        self.0.current().1
    }

    /// Opens a session. The client library reconnects by itself, so a task keeps its certificates
    /// current until the session ends.
    pub(crate) async fn connect(
        &self,
        connector: Connector,
        cluster: &str,
    ) -> Result<Client, Error> {
        let files = self.0.clone();
        let certs = TlsDynamicCerts::new(self.0.current().0);
        let options = TlsOptions::new().with_certs(certs.clone());
        let client = connector.with_tls(options).secure_connect(cluster).await?;

        let mut states = client.state_watcher();
        tokio::spawn(async move {
            let mut state = states.state();
            while !state.is_terminated() {
                state = if state == SessionState::Disconnected {
                    certs.update(files.current().0);
                    sleep(RELOAD_INTERVAL).await;
                    states.state()
                } else {
                    states.changed().await
                };
            }
        });
        Ok(client)
    }
}
