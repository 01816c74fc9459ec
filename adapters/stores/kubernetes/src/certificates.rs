//! Replaces a kubeconfig's certificates and key by plain PEM, before the `kube` crate parses them.
//! These functions read files, and block.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kube_client::{
    Config,
    config::{AuthInfo, Cluster, Kubeconfig},
};
use secrecy::ExposeSecret as _;
use tenure_store::{ConnectError, TlsFile};
use tenure_support::tls::{self, Contents};

/// Reads the CAs of the current context's cluster, and stores them in the kubeconfig as PEM.
pub(crate) fn embed_ca(kubeconfig: &mut Kubeconfig) -> Result<(), ConnectError> {
    let Some(cluster) = current_cluster(kubeconfig) else { return Ok(()) };
    let data = &cluster.certificate_authority_data;
    let path = &cluster.certificate_authority;
    let Some((name, mut bytes)) = read("certificate-authority", data.as_deref(), path.as_deref())?
    else {
        return Ok(());
    };

    // `kube` accepts a CA that is indented or on one line, so give each marker its own line.
    for marker in ["-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----"] {
        if let Ok(text) = str::from_utf8(&bytes) {
            bytes = text.replace(marker, &format!("\n{marker}\n")).into();
        }
    }

    // A malformed CA is an error only if it would be used.
    let is_unused = cluster.insecure_skip_tls_verify == Some(true)
        || cluster.server.as_ref().is_some_and(|server| server.starts_with("http://"));
    let pem = Contents::new(name, bytes).ca_pem();
    let pem = if is_unused { pem.unwrap_or_default() } else { pem? };
    cluster.certificate_authority_data = Some(STANDARD.encode(pem));
    Ok(())
}

/// Reads the client certificate and its key. `kube` is left to report that one of them is missing.
pub(crate) fn embed_identity(user: &mut AuthInfo) -> Result<(), ConnectError> {
    let data = user.client_certificate_data.as_deref();
    let certificate = read("client-certificate", data, user.client_certificate.as_deref())?;
    let data = user.client_key_data.as_ref().map(|data| data.expose_secret());
    let key = read("client-key", data, user.client_key.as_deref())?;
    if let (Some(certificate), Some(key)) = (certificate, key) {
        let [certificate, key] = [certificate, key].map(|(name, bytes)| Contents::new(name, bytes));
        let [certificate, key] = certificate.identity_pem(&key, &tls::provider())?;
        user.client_certificate_data = Some(STANDARD.encode(certificate));
        user.client_key_data = Some(STANDARD.encode(key).into());
    }
    Ok(())
}

/// Uses the system's roots if no CA is set. Otherwise `kube` would parse `SSL_CERT_FILE` itself.
pub(crate) fn default_to_system_roots(config: &mut Config) -> Result<(), ConnectError> {
    if config.root_cert.is_none() {
        config.root_cert = Some(tls::system_roots()?.iter().map(|der| der.to_vec()).collect());
    }
    Ok(())
}

fn current_cluster(kubeconfig: &mut Kubeconfig) -> Option<&mut Cluster> {
    let current = kubeconfig.current_context.as_ref()?;
    let context = kubeconfig.contexts.iter().find(|it| it.name == *current)?.context.as_ref()?;
    kubeconfig.clusters.iter_mut().find(|it| it.name == context.cluster)?.cluster.as_mut()
}

/// Returns a setting's name for error messages, and its contents. They come from the Base64 `data`
/// if there is any, and otherwise from the file at `path`.
fn read(
    setting: &str,
    data: Option<&str>,
    path: Option<&str>,
) -> Result<Option<(String, Vec<u8>)>, ConnectError> {
    if let Some(data) = data {
        let name = format!("the kubeconfig's `{setting}-data`");
        let malformed = |_| ConnectError::Invalid(format!("{name} is not Base64"));
        return STANDARD.decode(data).map_err(malformed).map(|bytes| Some((name, bytes)));
    }
    let file = path.map(|path| TlsFile::new(format!("the kubeconfig's `{setting}`"), path));
    file.map(|file| Ok((file.to_string(), file.read()?))).transpose()
}
