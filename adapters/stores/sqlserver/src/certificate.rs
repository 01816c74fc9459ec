//! The file of `serverCertificate`. The client library takes only a path, so it is given a copy.

use std::io::Write as _;

use tempfile::{NamedTempFile, TempPath};
use tenure_store::{ConnectError, Rotating, TlsFile};
use tenure_support::tls::Contents;

/// The one certificate to accept, as plain PEM.
#[derive(Clone)]
pub(crate) struct PinnedCertificate(Rotating<Vec<u8>>);

impl PinnedCertificate {
    pub(crate) fn load(file: TlsFile) -> Result<Self, ConnectError> {
        Rotating::new(move || Contents::read(&file), Contents::first_certificate_pem).map(Self)
    }

    /// Writes the current certificate to a temporary file, if this host has a place for one.
    pub(crate) fn copy(&self) -> Option<TempPath> {
        let mut file = NamedTempFile::new().ok()?;
        file.write_all(&self.0.current()).ok()?;
        Some(file.into_temp_path())
    }
}
