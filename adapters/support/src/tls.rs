//! TLS client settings, and the recognition of TLS failures.
//!
//! Configurations are built with an explicit cryptography provider, so they work in a program that
//! links both ring and aws-lc-rs.

mod certificate;
mod reader;
mod system_roots;
mod verifier;

use std::{error::Error, fmt, io, iter, sync::Arc, time::Duration};

use rustls::{
    AlertDescription, CertificateError, ClientConfig, RootCertStore,
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, ServerName},
    sign::SingleCertAndKey,
};
use tenure_store::{ConnectError, ErrorKind, Rotating, StoreError, TlsFile, TlsFiles};
use tokio::{io::AsyncReadExt as _, time::timeout};
use tokio_rustls::TlsConnector;

use self::verifier::{Trust, Verifier};
#[doc(hidden)]
pub use self::{reader::Contents, system_roots::system_roots};
use crate::tcp;

/// Returns the program's default cryptography provider, or ring if it has none. Installs nothing.
#[must_use]
pub fn provider() -> Arc<CryptoProvider> {
    CryptoProvider::get_default().cloned().unwrap_or_else(|| Arc::new(ring_provider()))
}

#[allow(deprecated, reason = "newer rustls prefers aws-lc-rs, which is much harder to build")]
fn ring_provider() -> CryptoProvider {
    ring::default_provider()
}

/// Makes ring the process-wide provider, unless the program has already installed one.
///
/// This is only for client libraries that accept no provider: they panic in a program that links two
/// and has no default. Call it only for an address that uses TLS, and document that the store does.
pub fn install_default_provider() {
    if CryptoProvider::get_default().is_none() {
        // This fails only if another thread has just installed one, which serves as well.
        let _ = ring_provider().install_default();
    }
}

/// What is checked in the server's certificate. The server must always prove that it has the key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a store must handle every level")]
pub enum Verify {
    /// Nothing is checked. The connection is encrypted, but the server is not authenticated.
    Nothing,
    /// A trusted CA must have signed it, or it must be self-signed and in the user's CA file.
    Chain,
    /// Like `Chain`, and it must also be for the host in the address.
    #[default]
    ChainAndName,
}

/// The TLS settings of a client. The default verifies the server fully against the system's CAs.
#[derive(Clone, Default)]
pub struct Settings {
    verify: Verify,
    ca: Option<Contents>,
    /// The client's certificate chain and its key.
    identity: Option<[Contents; 2]>,
}

impl Settings {
    /// Sets what is checked in the server's certificate.
    #[must_use]
    pub fn with_verify(self, verify: Verify) -> Self {
        Self { verify, ..self }
    }

    /// Trusts only the certificates in the PEM text `ca`. `None` trusts the system's CAs, or those
    /// in `SSL_CERT_FILE` and `SSL_CERT_DIR`.
    #[must_use]
    pub fn with_ca(self, ca: Option<Vec<u8>>) -> Self {
        Self { ca: ca.map(|ca| Contents::new("the CA file", ca)), ..self }
    }

    /// Sets the client's certificate chain and its key, both as PEM text.
    #[must_use]
    pub fn with_identity(self, identity: Option<[Vec<u8>; 2]>) -> Self {
        let identity = identity.map(|[chain, key]| {
            [
                Contents::new("the client certificate file", chain),
                Contents::new("the client key file", key),
            ]
        });
        Self { identity, ..self }
    }

    /// Builds a rustls configuration that uses [`provider`].
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if a certificate or the key cannot be used.
    pub fn client_config(&self) -> Result<ClientConfig, ConnectError> {
        self.config_with(self.trust()?)
    }

    fn trust(&self) -> Result<Option<Trust>, ConnectError> {
        if self.verify == Verify::Nothing {
            return Ok(None);
        }
        let mut roots = RootCertStore::empty();
        let own = self.ca.as_ref().map(Contents::authorities).transpose()?;
        roots.add_parsable_certificates(own.clone().map_or_else(system_roots, Ok)?);
        if roots.is_empty() && self.verify == Verify::Chain {
            return Err(ConnectError::Invalid("no CA is trusted; name a CA file".into()));
        }
        let listed = own.unwrap_or_else(system_roots::in_named_file);
        Ok(Some(Trust { roots, listed, checks_name: self.verify == Verify::ChainAndName }))
    }

    fn config_with(&self, trust: Option<Trust>) -> Result<ClientConfig, ConnectError> {
        let provider = provider();
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| invalid("the program's TLS provider cannot be used", error))?;
        let verifier = Verifier { trust, algorithms: provider.signature_verification_algorithms };
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        let Some([chain, key]) = &self.identity else { return Ok(builder.with_no_client_auth()) };
        let identity = SingleCertAndKey::from(chain.identity(key, &provider)?);
        Ok(builder.with_client_cert_resolver(Arc::new(identity)))
    }
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings").field("verify", &self.verify).finish_non_exhaustive()
    }
}

/// Returns what `build` makes of the CA and the client's certificate and key in `files`, and makes it
/// again when they change. Files that are incomplete, or a key that belongs to another certificate,
/// do not replace working ones. `build` gets plain PEM, whatever form the files have.
///
/// # Errors
///
/// [`ConnectError::Invalid`] if a file cannot be read or used, or the error of `build`.
pub fn rotating<T: Clone>(
    files: &TlsFiles,
    build: impl Fn(Option<&[u8]>, Option<&[Vec<u8>; 2]>) -> Result<T, ConnectError> + Send + 'static,
) -> Result<Rotating<T>, ConnectError> {
    rotating_files(files.ca_file(), files.identity_files()?, build)
}

/// Like [`rotating`], for a store that does not use exactly the files of its address.
#[doc(hidden)]
pub fn rotating_files<T: Clone>(
    ca: Option<TlsFile>,
    identity: Option<[TlsFile; 2]>,
    build: impl Fn(Option<&[u8]>, Option<&[Vec<u8>; 2]>) -> Result<T, ConnectError> + Send + 'static,
) -> Result<Rotating<T>, ConnectError> {
    Rotating::new(
        move || read(ca.as_ref(), identity.as_ref()),
        move |(ca, identity)| {
            let ca = ca.as_ref().map(Contents::ca_pem).transpose()?;
            let identity =
                identity.as_ref().map(|[chain, key]| chain.identity_pem(key, &provider()));
            build(ca.as_deref(), identity.transpose()?.as_ref())
        },
    )
}

fn read(
    ca: Option<&TlsFile>,
    identity: Option<&[TlsFile; 2]>,
) -> Result<(Option<Contents>, Option<[Contents; 2]>), ConnectError> {
    let ca = ca.map(Contents::read).transpose()?;
    let Some([chain, key]) = identity else { return Ok((ca, None)) };
    Ok((ca, Some([Contents::read(chain)?, Contents::read(key)?])))
}

/// Returns the CAs in the PEM text `ca`, or the system's if it is `None`.
///
/// # Errors
///
/// [`ConnectError::Invalid`] if `ca`, or `SSL_CERT_FILE` in its place, has no usable certificate.
pub fn root_store(ca: Option<&[u8]>) -> Result<RootCertStore, ConnectError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(match ca {
        Some(pem) => Contents::new("the CA file", pem.into()).authorities()?,
        None => system_roots()?,
    });
    Ok(roots)
}

/// Parses the certificates in `pem`. `file` names it in the error, such as "the file of sslcert".
///
/// # Errors
///
/// [`ConnectError::Invalid`] if there is none, or the PEM text is malformed.
pub fn certificates(pem: &[u8], file: &str) -> Result<Vec<CertificateDer<'static>>, ConnectError> {
    Contents::new(file, pem.into()).certificates()
}

fn invalid(what: &str, error: impl fmt::Display) -> ConnectError {
    ConnectError::Invalid(format!("{what}: {error}"))
}

/// Returns the TLS error among `error` and its sources, also if an [`io::Error`] wraps it.
#[must_use]
pub fn find_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    // `io::Error::source` skips the wrapped error itself.
    let next = |error: &&'a (dyn Error + 'static)| match error.downcast_ref::<io::Error>() {
        Some(error) => error.get_ref().map(|inner| inner as &(dyn Error + 'static)),
        None => match error.downcast_ref::<Arc<dyn Error + Send + Sync>>() {
            Some(shared) => Some(&**shared as &(dyn Error + 'static)),
            None => (*error).source(),
        },
    };
    iter::successors(Some(error), next).find_map(|error| error.downcast_ref())
}

/// Returns a `NotSent` error of the kind [`ErrorKind::Tls`], with a remedy, if `error` was caused by
/// a TLS failure. `ca_option` tells how this store's user names a CA, such as `sslrootcert=FILE`.
///
/// Use it only while connecting: a TLS error after a request was written does not prove that the
/// server ignored the request.
#[must_use]
pub fn handshake_failure(
    server: &(impl fmt::Display + ?Sized),
    error: &(dyn Error + 'static),
    ca_option: &str,
) -> Option<StoreError> {
    let text = explain(find_error(error)?, ca_option);
    Some(StoreError::not_sent(format!("{server}: {text}")).with_kind(ErrorKind::Tls))
}

/// Like [`handshake_failure`], for a store that has the mode `verify-ca`.
#[doc(hidden)]
#[must_use]
pub fn handshake_failure_with_verify_ca(
    server: &(impl fmt::Display + ?Sized),
    error: &(dyn Error + 'static),
    ca_option: &str,
) -> Option<StoreError> {
    if !is_for_another_name(error) {
        return handshake_failure(server, error, ca_option);
    }
    let text = explain(find_error(error)?, ca_option);
    let remedy =
        format!("verify-ca skips this check only for a private CA, named with {ca_option}");
    Some(StoreError::not_sent(format!("{server}: {text}; {remedy}")).with_kind(ErrorKind::Tls))
}

/// Returns whether `error` is about the name in the server's certificate.
#[doc(hidden)]
#[must_use]
pub fn is_for_another_name(error: &(dyn Error + 'static)) -> bool {
    use CertificateError::{NotValidForName, NotValidForNameContext};
    matches!(
        find_error(error),
        Some(rustls::Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. }))
    )
}

/// Performs a TLS handshake with a server and sends nothing else, to find out why a client library
/// that hides the cause could not connect. Returns the TLS failure, if one occurs within a second.
/// See [`handshake_failure`] for `ca_option`.
pub async fn diagnose(
    (host, port): (&str, u16),
    settings: &Settings,
    ca_option: &str,
) -> Option<StoreError> {
    // The library's own verifier makes no exception for self-signed certificates.
    let trust = settings.trust().ok()?.map(|trust| Trust { listed: Vec::new(), ..trust });
    let connector = TlsConnector::from(Arc::new(settings.config_with(trust).ok()?));
    let name = ServerName::try_from(host.to_owned()).ok()?;
    let handshake = async {
        let mut stream = connector.connect(name, tcp::connect(host, port).await?).await?;
        // With TLS 1.3 a client certificate is rejected only after the handshake.
        stream.read_u8().await
    };
    let error = timeout(Duration::from_secs(1), handshake).await.ok()?.err()?;
    let server = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    handshake_failure(&format_args!("{server}:{port}"), &error, ca_option)
}

/// Describes a TLS error and its remedy. See [`handshake_failure`] for `ca_option`.
#[must_use]
#[expect(clippy::wildcard_enum_match_arm, reason = "the other errors share one remedy")]
pub fn explain(error: &rustls::Error, ca_option: &str) -> String {
    use AlertDescription as Alert;
    use CertificateError as Certificate;
    use rustls::Error::{AlertReceived, InvalidCertificate, InvalidMessage};

    let is = |other: &rustls::OtherError, cause| other.0.downcast_ref() == Some(&cause);
    let remedy = match error {
        InvalidCertificate(Certificate::UnknownIssuer | Certificate::BadSignature) => {
            &format!("no trusted CA signed the server's certificate; name its CA with {ca_option}")
        }
        InvalidCertificate(
            Certificate::NotValidForName | Certificate::NotValidForNameContext { .. },
        ) => "connect with a host name that the server's certificate lists in its subjectAltName",
        InvalidCertificate(
            Certificate::Expired
            | Certificate::ExpiredContext { .. }
            | Certificate::NotValidYet
            | Certificate::NotValidYetContext { .. },
        ) => "renew the server's certificate, or correct this host's clock",
        InvalidCertificate(Certificate::Other(other))
            if is(other, webpki::Error::CaUsedAsEndEntity) =>
        {
            &format!(
                "the server's certificate is marked as a CA, as a self-signed one often is; name that \
             very certificate with {ca_option}. The client libraries for MySQL, etcd, ZooKeeper and \
             Kubernetes also need it to be issued with basicConstraints=CA:FALSE"
            )
        }
        InvalidCertificate(Certificate::Other(other))
            if is(other, webpki::Error::UnsupportedCertVersion) =>
        {
            "the server's certificate is X.509 v1, which cannot be verified; issue it again as v3, \
             with a subjectAltName"
        }
        InvalidCertificate(
            Certificate::UnsupportedSignatureAlgorithmContext { .. }
            | Certificate::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
        ) => {
            // The error's own text lists the algorithms as bytes.
            return "the server's certificate or its CA uses an unsupported algorithm, such as P-521 \
                    or SHA-1 (use RSA, P-256, P-384 or Ed25519, with SHA-256 or SHA-384)".into();
        }
        InvalidCertificate(
            Certificate::InvalidPurpose | Certificate::InvalidPurposeContext { .. },
        ) => "issue the server's certificate with extendedKeyUsage=serverAuth",
        InvalidCertificate(_) => "give the server an X.509 v3 server certificate signed by a CA",
        AlertReceived(
            Alert::CertificateRequired
            | Alert::BadCertificate
            | Alert::CertificateUnknown
            | Alert::CertificateExpired
            | Alert::CertificateRevoked
            | Alert::UnknownCA,
        ) => "the server requires a valid client certificate from a CA that it trusts",
        AlertReceived(Alert::HandshakeFailure) => {
            "the server's certificate may have an unsupported key, such as P-521: use RSA, P-256, \
             P-384 or Ed25519. Otherwise check that the server offers TLS 1.2 or 1.3, and whether it \
             needs a client certificate"
        }
        InvalidMessage(_) => "the server does not seem to use TLS on this port; check the address",
        _ => {
            "check that the server offers TLS 1.2 or 1.3, and whether it needs a client certificate"
        }
    };
    // The text may list names from the server's certificate.
    format!("{} ({remedy})", crate::server_text::server_text(&error.to_string(), []))
}

#[cfg(test)]
mod tests;
