//! Resolves libpq's TLS options from the URL and, where the URL has none, from the environment.

use tenure_store::{ConnectError, TlsFile, TlsFiles, UrlOptions};
use tokio_postgres::config::SslMode;

use crate::{
    environment::Environment,
    tls::{Tls, Verify},
};

/// Returns whether to use TLS, and how to verify the server and identify the client.
pub(crate) fn resolve(
    options: &mut UrlOptions,
    env: Environment<'_>,
) -> Result<(SslMode, Tls), ConnectError> {
    let files = TlsFiles::take(options, ["sslrootcert", "sslcert", "sslkey"]);

    // `source` is the name of the setting that gave the mode, for the error message.
    let (source, mode) = match (options.take("sslmode"), env("PGSSLMODE")) {
        (Some(mode), _) => ("sslmode", Some(mode)),
        (None, Some(mode)) => {
            if mode == "disable" {
                files.refuse_without_tls("unset PGSSLMODE, or add sslmode=verify-full")?;
            }
            ("PGSSLMODE", Some(mode))
        }
        (None, None) => {
            let required = env("PGREQUIRESSL").is_some_and(|value| value.starts_with('1'));
            ("PGREQUIRESSL", required.then(|| "require".to_owned()))
        }
    };

    // Files from the environment are defaults for connections that use TLS.
    let is_disabled = mode.as_deref() == Some("disable");
    let env = |name: &str| if is_disabled { None } else { env(name) };
    let [root, certificate, _] = files.paths();
    let root = root.map(str::to_owned).or_else(|| env("PGSSLROOTCERT"));
    let system = root.as_deref() == Some("system");
    let [root_variable, certificate_variable, key_variable] =
        ["PGSSLROOTCERT", "PGSSLCERT", "PGSSLKEY"]
            .map(|name| env(name).map(|path| TlsFile::new(name, path)));
    let has_identity = certificate.is_some() || certificate_variable.is_some();

    // Anyone can get a certificate from a public CA, so with the system's roots even `verify-ca`
    // must check the host's name.
    let verify_ca = if root.is_some() && !system { Verify::Chain } else { Verify::ChainAndName };
    let verify_if_root = if root.is_some() { verify_ca } else { Verify::Nothing };
    let (mode, verify) = match mode.as_deref() {
        Some("disable") => (SslMode::Disable, Verify::Nothing),
        None if root.is_some() || has_identity => (SslMode::Require, verify_if_root),
        None | Some("prefer" | "allow") => (SslMode::Prefer, verify_if_root),
        Some("require") => (SslMode::Require, verify_if_root),
        Some("verify-ca") => (SslMode::Require, verify_ca),
        Some("verify-full") => (SslMode::Require, Verify::ChainAndName),
        Some(_) => {
            return Err(ConnectError::Invalid(format!(
                "{source} is one of disable, allow, prefer, require, verify-ca and verify-full"
            )));
        }
    };

    // A client certificate in the URL takes precedence over one in the environment.
    let identity = match (files.identity_files()?, certificate_variable, key_variable) {
        (Some(identity), ..) => Some(identity),
        (None, Some(certificate), Some(key)) => Some([certificate, key]),
        (None, None, None) => None,
        (None, ..) => {
            let text = "a client certificate needs both PGSSLCERT and PGSSLKEY";
            return Err(ConnectError::Invalid(text.into()));
        }
    };
    let uses_root_file = !system && verify != Verify::Nothing;
    let root = if uses_root_file { files.ca_file().or(root_variable) } else { None };
    Ok((mode, Tls::new(verify, root, identity)?))
}
