use std::io::Read as _;

use crate::{ConnectError, CredentialFile, Rotating, Secret, url::mentions_secret};

const MAX_LEN: usize = 16 * 1024;

/// Reads the password in the file at `path`, which the URL `option` names, without its line end and
/// any blank lines after it. Spaces are part of the password.
///
/// # Errors
///
/// [`ConnectError::Invalid`] if the file cannot be read, or is not one line of at most 16 KiB.
pub fn read_secret_file(option: &str, path: &str) -> Result<Secret, ConnectError> {
    read(option, path, &CredentialFile::new(path))
}

impl Rotating<Secret> {
    /// Like [`read_secret_file`], for a password that may be rotated.
    ///
    /// # Errors
    ///
    /// As for [`read_secret_file`].
    pub fn from_file(option: &'static str, path: &str) -> Result<Self, ConnectError> {
        let source = CredentialFile::new(path);
        let path = path.to_owned();
        Self::new(move || read(option, &path, &source), |secret| Ok(secret.clone()))
    }
}

fn read(option: &str, path: &str, source: &CredentialFile) -> Result<Secret, ConnectError> {
    // An error quotes `path` only if it looks like one, because the password itself may have been
    // written in its place.
    let is_path = (path.starts_with('/')
        || path.starts_with("./")
        || path.starts_with("~/")
        || std::path::Path::new(path).is_absolute())
        && path.len() <= 200
        && !mentions_secret(path)
        && !path.contains(char::is_control);
    let file = if is_path { path } else { "the file" };

    let mut text = String::new();
    let read = source.read().and_then(|all| all.take(MAX_LEN as u64 + 1).read_to_string(&mut text));
    let (line, rest) = text.split_once('\n').unwrap_or((&text, ""));
    let secret = line.trim_start_matches('\u{feff}').trim_end_matches('\r');
    let cause = match read {
        Err(error) => error.to_string(),
        Ok(length) if length > MAX_LEN => format!("it has more than {MAX_LEN} bytes"),
        Ok(_) if !rest.trim().is_empty() => "it has several lines".to_owned(),
        Ok(_) if secret.is_empty() => "it is empty".to_owned(),
        Ok(_) => return Ok(Secret::new(secret)),
    };
    Err(ConnectError::Invalid(format!(
        "cannot read a password from {file} for the option `{option}`: {cause}"
    )))
}
