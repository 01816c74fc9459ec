//! Resolves libpq's TLS options from the URL, or else from the environment and `~/.postgresql`.

use tenure_store::{ConnectError, TlsFile, TlsFiles, UrlOptions};
use tokio_postgres::config::SslMode;

use crate::{
    environment::Environment,
    tls::{Tls, Verify},
    tls_folder::TlsFolder,
};

/// Returns whether to use TLS, and how to verify the server and identify the client.
/// `has_password` says whether the address has its own.
pub(crate) fn resolve(
    options: &mut UrlOptions,
    has_password: bool,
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
    let variables = ["PGSSLROOTCERT", "PGSSLCERT", "PGSSLKEY"];
    let files = files.or(variables.map(|name| env(name).map(|path| TlsFile::new(name, path))));
    let [root, certificate, _] = files.paths();
    let system = root == Some("system");
    let names_file = root.is_some() || certificate.is_some();

    // The folder's files do not turn TLS on. Unless it is required, libpq goes on in plain text
    // if they fail, so they are left out for a login that owes nothing to libpq.
    let is_required = match mode.as_deref() {
        None => names_file,
        Some(mode) => !matches!(mode, "disable" | "allow" | "prefer"),
    };
    let folder = TlsFolder::new(&env);
    let verifies_as_libpq = is_required || !has_password;
    let root = files.ca_file().or_else(|| folder.root().filter(|_| verifies_as_libpq));
    if root.is_some() && !system && verifies_as_libpq {
        folder.refuse_revocations()?;
    }

    // Anyone can get a certificate from a public CA, so with the system's roots even `verify-ca`
    // must check the host's name.
    let verify_ca = if root.is_some() && !system { Verify::Chain } else { Verify::ChainAndName };
    let verify_if_root = if root.is_some() { verify_ca } else { Verify::Nothing };
    let (mode, verify) = match mode.as_deref() {
        Some("disable") => (SslMode::Disable, Verify::Nothing),
        None if is_required => (SslMode::Require, verify_if_root),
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

    // The folder's certificate is a login of libpq's, like a line of its password file.
    let default_certificate = folder.certificate().filter(|_| !has_password);
    let has_certificate = certificate.is_some() || default_certificate.is_some();
    let default_key = folder.key().filter(|_| has_certificate);
    let identity = files.or([None, default_certificate, default_key]).identity_files()?;

    let root = root.filter(|_| !system && verify != Verify::Nothing);
    Ok((mode, Tls::new(verify, root, identity)?))
}
