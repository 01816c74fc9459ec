//! libpq's default certificate files, in `~/.postgresql`.

use std::path::PathBuf;

use tenure_store::{ConnectError, TlsFile};

use crate::environment::Environment;

/// The folder's path, if the user has a home.
pub(crate) struct TlsFolder(Option<PathBuf>);

impl TlsFolder {
    pub(crate) fn new(env: Environment<'_>) -> Self {
        let (variable, name) =
            if cfg!(windows) { ("APPDATA", "postgresql") } else { ("HOME", ".postgresql") };
        Self(env(variable).map(|home| PathBuf::from(home).join(name)))
    }

    pub(crate) fn root(&self) -> Option<TlsFile> {
        self.default_of("sslrootcert", "root.crt")
    }

    pub(crate) fn certificate(&self) -> Option<TlsFile> {
        self.default_of("sslcert", "postgresql.crt")
    }

    pub(crate) fn key(&self) -> Option<TlsFile> {
        self.default_of("sslkey", "postgresql.key")
    }

    /// Refuses a list of revoked certificates, which libpq would check.
    pub(crate) fn refuse_revocations(&self) -> Result<(), ConnectError> {
        let Some(path) = self.existing("root.crl") else { return Ok(()) };
        Err(ConnectError::Invalid(format!(
            "{} lists revoked certificates, but Tenure does not support that: move the file away \
             to connect without it",
            path.display()
        )))
    }

    fn default_of(&self, option: &str, name: &str) -> Option<TlsFile> {
        Some(TlsFile::new(format!("the default of `{option}`"), self.existing(name)?))
    }

    fn existing(&self, name: &str) -> Option<PathBuf> {
        Some(self.0.as_ref()?.join(name)).filter(|path| path.exists())
    }
}
