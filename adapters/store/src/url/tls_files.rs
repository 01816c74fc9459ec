use std::{fmt, path::Path};

use super::{options::UrlOptions, text::mentions_secret};
use crate::{ConnectError, CredentialFile};

/// The certificate files that an address names.
#[derive(Clone)]
pub struct TlsFiles {
    /// The names of the options for the CA, the client certificate and its key.
    names: [&'static str; 3],
    ca: Option<TlsFile>,
    cert: Option<TlsFile>,
    key: Option<TlsFile>,
}

/// One certificate or key file. `Display` names it for an error.
#[doc(hidden)]
#[derive(Clone)]
pub struct TlsFile {
    /// The option or variable that names the file.
    setting: String,
    /// The path as it is written in the address.
    path: String,
    file: CredentialFile,
}

impl TlsFiles {
    /// Takes the files from `options`. `names` are the store's names for the options that give the
    /// CA, the client certificate and its key, in this order.
    pub fn take(options: &mut UrlOptions, names: [&'static str; 3]) -> Self {
        let [ca, cert, key] = names.map(|name| {
            options.take(name).map(|path| TlsFile::new(format!("the URL option `{name}`"), &path))
        });
        Self { names, ca, cert, key }
    }

    /// Takes each file that is still missing from `defaults`, which are in the order of the names.
    #[doc(hidden)]
    #[must_use]
    pub fn or(self, defaults: [Option<TlsFile>; 3]) -> Self {
        let [ca, cert, key] = defaults;
        Self { ca: self.ca.or(ca), cert: self.cert.or(cert), key: self.key.or(key), ..self }
    }

    /// Returns the name of the first of the three options that the address gives.
    #[must_use]
    pub fn first_given(&self) -> Option<&'static str> {
        let files = [&self.ca, &self.cert, &self.key];
        self.names.into_iter().zip(files).find_map(|(name, file)| file.as_ref().map(|_| name))
    }

    /// Refuses any file, for an address that does not use TLS.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`], which names the option and ends with `remedy`.
    pub fn refuse_without_tls(&self, remedy: &str) -> Result<(), ConnectError> {
        match self.first_given() {
            Some(name) => Err(ConnectError::Invalid(format!(
                "the URL option `{name}` needs TLS, but this URL would connect unencrypted: {remedy}"
            ))),
            None => Ok(()),
        }
    }

    /// Reads the CA file, if there is one.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if it cannot be read.
    pub fn ca(&self) -> Result<Option<Vec<u8>>, ConnectError> {
        self.ca.as_ref().map(TlsFile::read).transpose()
    }

    /// Reads the client certificate and its key, if there are any.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if only one of the two is given, or one cannot be read.
    pub fn identity(&self) -> Result<Option<[Vec<u8>; 2]>, ConnectError> {
        self.identity_files()?.map(|[cert, key]| Ok([cert.read()?, key.read()?])).transpose()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn ca_file(&self) -> Option<TlsFile> {
        self.ca.clone()
    }

    #[doc(hidden)]
    pub fn identity_files(&self) -> Result<Option<[TlsFile; 2]>, ConnectError> {
        let [_, cert_name, key_name] = self.names;
        match (&self.cert, &self.key) {
            (Some(cert), Some(key)) => Ok(Some([cert.clone(), key.clone()])),
            (None, None) => Ok(None),
            (Some(only), None) | (None, Some(only)) => Err(ConnectError::Invalid(format!(
                "a client certificate needs both {cert_name}=FILE and {key_name}=FILE, but there \
                 is only {only}"
            ))),
        }
    }

    /// Returns the paths of the CA, the client certificate and its key, for a client library that
    /// reads them again for each connection. Do not print them: one may be a key pasted in place.
    #[must_use]
    pub fn paths(&self) -> [Option<&str>; 3] {
        [&self.ca, &self.cert, &self.key].map(|named| named.as_ref().map(|named| &*named.path))
    }
}

impl fmt::Debug for TlsFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsFiles").finish_non_exhaustive()
    }
}

impl TlsFile {
    pub fn new(setting: impl Into<String>, path: impl AsRef<Path>) -> Self {
        let file = CredentialFile::new(&path);
        Self { setting: setting.into(), path: path.as_ref().display().to_string(), file }
    }

    pub fn read(&self) -> Result<Vec<u8>, ConnectError> {
        self.file
            .read()
            .map_err(|error| ConnectError::Invalid(format!("cannot read {self}: {error}")))
    }
}

impl fmt::Display for TlsFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { setting, path, file } = self;
        // A key or a password may have been pasted in the place of a file name.
        let extensions = [".pem", ".crt", ".cer", ".der", ".key"];
        let is_file_name = (extensions.iter().any(|it| path.ends_with(it)) || file.exists())
            && !mentions_secret(path)
            && !path.contains(char::is_control);
        write!(f, "{} for {setting}", if is_file_name { path } else { "the file" })
    }
}

impl fmt::Debug for TlsFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsFile").finish_non_exhaustive()
    }
}
