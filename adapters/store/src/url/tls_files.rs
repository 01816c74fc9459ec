use std::fmt;

use super::{options::UrlOptions, text::mentions_secret};
use crate::{ConnectError, CredentialFile};

/// The certificate files that an address names.
#[derive(Clone)]
pub struct TlsFiles {
    /// The names of the options for the CA, the client certificate and its key.
    names: [&'static str; 3],
    ca: Option<Named>,
    cert: Option<Named>,
    key: Option<Named>,
}

#[derive(Clone)]
struct Named {
    /// As the address has it.
    path: String,
    file: CredentialFile,
}

impl TlsFiles {
    /// Takes the files from `options`. `names` are the store's names for the options that give the
    /// CA, the client certificate and its key, in this order.
    pub fn take(options: &mut UrlOptions, names: [&'static str; 3]) -> Self {
        let [ca, cert, key] = names.map(|name| {
            options.take(name).map(|path| Named { file: CredentialFile::new(&path), path })
        });
        Self { names, ca, cert, key }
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
        self.first_given().map_or(Ok(()), |name| {
            Err(ConnectError::Invalid(format!(
                "the URL option `{name}` needs TLS, but this URL would connect unencrypted: {remedy}"
            )))
        })
    }

    /// Reads the CA file, if there is one.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if it cannot be read.
    pub fn ca(&self) -> Result<Option<Vec<u8>>, ConnectError> {
        let [name, ..] = self.names;
        self.ca.as_ref().map(|file| read(name, file)).transpose()
    }

    /// Reads the client certificate and its key, if there are any.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if only one of the two is given, or one cannot be read.
    pub fn identity(&self) -> Result<Option<[Vec<u8>; 2]>, ConnectError> {
        let [_, cert_name, key_name] = self.names;
        match (&self.cert, &self.key) {
            (Some(cert), Some(key)) => Ok(Some([read(cert_name, cert)?, read(key_name, key)?])),
            (None, None) => Ok(None),
            (Some(_), None) | (None, Some(_)) => Err(ConnectError::Invalid(format!(
                "a client certificate needs both {cert_name}=FILE and {key_name}=FILE"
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

fn read(option: &str, Named { path, file }: &Named) -> Result<Vec<u8>, ConnectError> {
    file.read().map_err(|error| {
        // A key or a password may have been pasted in the place of a file name.
        let extensions = [".pem", ".crt", ".cer", ".key"];
        let is_file_name = extensions.iter().any(|extension| path.ends_with(extension))
            && !mentions_secret(path)
            && !path.contains(char::is_control);
        let file = if is_file_name { path.as_str() } else { "the file" };
        ConnectError::Invalid(format!("cannot read {file} for the URL option `{option}`: {error}"))
    })
}
