use std::{fmt, sync::Arc};

use rustls::{
    ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, ring, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject as _},
};
use tenure_store::ConnectError;
use tokio_postgres_rustls::MakeRustlsConnect;

/// How a server proves who it is, and how we do.
#[derive(Clone)]
pub(crate) struct Tls {
    verify: Verify,
    config: ClientConfig,
}

/// What of the server's certificate is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verify {
    /// Nothing: the connection is only hidden from those who listen and do not interfere.
    Nothing,
    /// That somebody trusted has signed it.
    Chain,
    /// And that it is of the host that was asked for.
    ChainAndName,
}

impl Tls {
    /// `root` holds the trusted certificates in PEM; without it, those of this host are trusted.
    /// `identity` holds the client's certificate and its key.
    pub(crate) fn new(
        verify: Verify,
        root: Option<&[u8]>,
        identity: Option<&[Vec<u8>; 2]>,
    ) -> Result<Self, ConnectError> {
        let provider = CryptoProvider::get_default()
            .cloned()
            .unwrap_or_else(|| Arc::new(ring::default_provider()));
        let chain = match verify {
            Verify::Nothing => None,
            Verify::Chain | Verify::ChainAndName => {
                let roots = Arc::new(roots(root)?);
                let verifier =
                    WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider));
                Some(verifier.build().map_err(|error| {
                    ConnectError::Invalid(format!("no certificate can be trusted: {error}"))
                })?)
            }
        };
        let verifier = Verifier { chain, verify, provider: Arc::clone(&provider) };
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| ConnectError::Invalid(error.to_string()))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let config = match identity {
            None => config.with_no_client_auth(),
            Some([certificate, key]) => {
                let chain = certificates(certificate, "sslcert or PGSSLCERT")?;
                let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| {
                    ConnectError::Invalid(
                        "there is no key in the file of sslkey or PGSSLKEY".into(),
                    )
                })?;
                config.with_client_auth_cert(chain, key).map_err(|error| {
                    ConnectError::Invalid(format!("the client certificate is no use: {error}"))
                })?
            }
        };
        Ok(Self { verify, config })
    }

    pub(crate) fn connector(&self) -> MakeRustlsConnect {
        MakeRustlsConnect::new(self.config.clone())
    }

    #[cfg(test)]
    pub(crate) const fn verify(&self) -> Verify {
        self.verify
    }
}

fn roots(pem: Option<&[u8]>) -> Result<RootCertStore, ConnectError> {
    let mut roots = RootCertStore::empty();
    let trusted = match pem {
        None => rustls_native_certs::load_native_certs().certs,
        Some(pem) => certificates(pem, "sslrootcert or PGSSLROOTCERT")?,
    };
    roots.add_parsable_certificates(trusted);
    Ok(roots)
}

fn certificates(pem: &[u8], option: &str) -> Result<Vec<CertificateDer<'static>>, ConnectError> {
    CertificateDer::pem_slice_iter(pem)
        .collect::<Result<Vec<_>, _>>()
        .ok()
        .filter(|certificates| !certificates.is_empty())
        .ok_or_else(|| {
            ConnectError::Invalid(format!("there is no certificate in the file of {option}"))
        })
}

/// Checks as much as was asked for. Whatever is checked, the server must have the certificate's key.
#[derive(Debug)]
struct Verifier {
    chain: Option<Arc<WebPkiServerVerifier>>,
    verify: Verify,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(chain) = &self.chain else { return Ok(ServerCertVerified::assertion()) };
        use rustls::CertificateError::{NotValidForName, NotValidForNameContext};
        match chain.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now) {
            // The name is checked last.
            Err(Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. }))
                if self.verify == Verify::Chain =>
            {
                Ok(ServerCertVerified::assertion())
            }
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, cert, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, cert, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("verify", &self.verify).finish_non_exhaustive()
    }
}
