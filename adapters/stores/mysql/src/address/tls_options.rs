//! Resolves the TLS options from the URL and, where the URL has none, from the option files.

use mysql_async::{ClientIdentity, SslOpts};
use tenure_store::{ConnectError, Rotating, TlsFiles};
use tenure_support::tls;

use super::listed_tls::ListedTls;

/// How connections use TLS.
#[derive(Clone)]
pub(super) struct Tls {
    pub(super) options: Rotating<SslOpts>,
    pub(super) need: Need,
}

/// When a connection may do without TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    /// No setting asks for TLS, so it is used only if it works.
    IfItWorks,
    /// `preferred`: only a server that does not offer TLS gets plain text.
    IfOffered,
    Always,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Disabled,
    Preferred,
    Required,
    VerifyCa,
    VerifyIdentity,
}

/// Returns the TLS settings, or `None` for plain text. A certificate option turns TLS on, and a
/// given CA is always checked.
pub(super) fn resolve(
    mode: Option<&str>,
    own_files: TlsFiles,
    listed: &ListedTls,
    is_socket: bool,
) -> Result<Option<Tls>, ConnectError> {
    let own_mode = mode.map(|mode| Mode::parse(mode, "the URL")).transpose()?;
    let has_own_file = own_files.first_given().is_some();
    let has_own_ca = own_files.ca_file().is_some();
    if own_mode == Some(Mode::Disabled) {
        return own_files.refuse_without_tls("remove it or ssl-mode=disabled").map(|()| None);
    }
    if is_socket {
        if has_own_file || !matches!(own_mode, None | Some(Mode::Preferred)) {
            return Err(ConnectError::Invalid(
                "the URL option `socket` cannot be combined with TLS: remove it or the ssl- options"
                    .into(),
            ));
        }
        return Ok(None);
    }

    let mode = match if own_mode.is_some() { own_mode } else { listed_mode(listed)? } {
        Some(Mode::Disabled) if !has_own_file => return Ok(None),
        Some(Mode::Disabled) => None,
        _ if listed.flag("ssl-verify-server-cert") == Some(true)
            && own_mode != Some(Mode::VerifyCa) =>
        {
            Some(Mode::VerifyIdentity)
        }
        mode => mode,
    };
    let files = own_files.or(listed.files());
    let has_ca = files.ca_file().is_some();
    listed.refuse_unsupported(has_ca)?;

    let need = match mode {
        None if files.first_given().is_none() => Need::IfItWorks,
        Some(Mode::Preferred) if !has_own_file => Need::IfOffered,
        _ => Need::Always,
    };
    let verifies = has_ca || matches!(mode, Some(Mode::VerifyCa | Mode::VerifyIdentity));
    // Anyone can get a certificate from a public CA, so only the name tells servers apart. With a
    // CA from their files, the clients check the name only if they are asked to.
    let checks_name = !has_ca
        || mode == Some(Mode::VerifyIdentity)
        || (has_own_ca && mode != Some(Mode::VerifyCa));
    let common = SslOpts::default()
        .with_danger_accept_invalid_certs(!verifies)
        .with_danger_skip_domain_validation(!checks_name)
        .with_disable_built_in_roots(has_ca);
    Ok(Some(Tls { options: with_files(common, &files)?, need }))
}

impl Mode {
    /// `origin` says where the mode is written.
    fn parse(text: &str, origin: &str) -> Result<Self, ConnectError> {
        match text.to_ascii_lowercase().replace('_', "-").as_str() {
            "disabled" => Ok(Self::Disabled),
            "preferred" => Ok(Self::Preferred),
            "required" => Ok(Self::Required),
            "verify-ca" => Ok(Self::VerifyCa),
            "verify-identity" => Ok(Self::VerifyIdentity),
            _ => Err(ConnectError::Invalid(format!(
                "{origin}: ssl-mode is one of disabled, preferred, required, verify-ca and \
                 verify-identity"
            ))),
        }
    }
}

/// Returns MySQL's `ssl-mode`, or else what MariaDB's `ssl` stands for.
fn listed_mode(listed: &ListedTls) -> Result<Option<Mode>, ConnectError> {
    if let Some(mode) = listed.get("ssl-mode") {
        return Mode::parse(&mode.value, &mode.origin).map(Some);
    }
    Ok(listed.flag("ssl").map(|is_on| if is_on { Mode::Required } else { Mode::Disabled }))
}

/// Adds the contents of `files` to `common`, and again whenever they change.
fn with_files(common: SslOpts, files: &TlsFiles) -> Result<Rotating<SslOpts>, ConnectError> {
    tls::rotating(files, move |ca, identity| {
        let identity =
            identity.cloned().map(|[cert, key]| ClientIdentity::new(cert.into(), key.into()));
        let roots = ca.into_iter().map(|ca| ca.to_vec().into()).collect();
        Ok(common.clone().with_root_certs(roots).with_client_identity(identity))
    })
}
