//! The option `password_file`, which every store takes, for secrets that are mounted as files.

use super::{
    parts::{Parts, decode, encode, invalid},
    scheme::{Family, Scheme},
};
use crate::{ConnectError, Rotating, Secret};

/// Replaces the option in a normalised `url` by the file's contents. Also returns a value that
/// reads the file again, for password rotation.
pub(super) fn insert(url: String) -> Result<(Secret, Option<Rotating<Secret>>), ConnectError> {
    let split = url.split_once("://");
    let parts = split.and_then(|(name, rest)| Parts::split(Scheme::parse(name)?, rest));
    let Some(mut parts) = parts else { return Ok((Secret::new(url), None)) };
    let files = parts.options.extract_if(.., |(name, _)| name == "password_file");
    let Some((_, file)) = files.last() else { return Ok((Secret::new(url), None)) };

    let is_password = |name: &str| ["password", "pass", "sig"].contains(&name);
    if parts.password.as_ref().is_some_and(|password| !password.is_empty())
        || parts.options.iter().any(|(name, _)| is_password(name))
    {
        return invalid("the address has both a password and `password_file`: remove one of them");
    }

    let source = Rotating::from_file("password_file", &decode(&file.unwrap_or_default()))?;
    let secret = source.current();
    let secret = secret.expose();
    if parts.scheme.family == Family::AzureStorage && secret.contains("sig=") {
        // The file holds a shared access signature, which replaces the login.
        parts.user = None;
        parts.password = None;
        parts.add_query(secret.trim_start_matches('?'));
    } else {
        parts.password = Some(encode(secret));
    }
    Ok((Secret::new(parts.to_string()), Some(source)))
}
