//! Turns a kubeconfig's user into headers and TLS settings.

use std::{fs, future::ready, sync::Arc};

use http::{HeaderMap, Request, Response, Uri, uri::Scheme};
use k8s_openapi::jiff::Timestamp;
use kube_client::{
    Config, Error,
    client::{AuthError, ConfigExt as _},
    config::AuthInfo,
};
use rustls::ClientConfig;
use tenure_store::{ErrorKind, FileText, StoreError};
use tenure_support::{blocking_pool::spawn_blocking, http::Validity, server_text, tls};
use tokio::runtime::Handle;
use tower::{BoxError, Layer as _, ServiceExt as _, service_fn};

use crate::{
    certificates,
    config::Source,
    plugin::{self, Occasion},
};

/// What identifies the client to the API server.
pub(crate) struct Login {
    /// The authorization and impersonation headers.
    pub(crate) headers: HeaderMap,
    pub(crate) tls: Option<Arc<ClientConfig>>,
    /// The client certificate and the CAs in `tls`. They are kept so that logins can be compared.
    certificates: Vec<Vec<u8>>,
}

impl Login {
    /// Runs any plugin, and reads the files that `config` names.
    pub(crate) async fn load(
        mut config: Config,
        occasion: Occasion,
    ) -> Result<(Self, Validity), StoreError> {
        let loaded = spawn_blocking(move || {
            read_token_file(&mut config.auth_info);
            let validity = run_plugin(&mut config.auth_info, occasion)?;
            let certificates = certificates(&config);
            let mut tls = None;
            if config.cluster_url.scheme() != Some(&Scheme::HTTP) {
                tls::install_default_provider();
                certificates::embed_identity(&mut config.auth_info)
                    .and_then(|()| certificates::default_to_system_roots(&mut config))
                    .map_err(|error| login_error(&error.to_string()))?;
                tls = Some(Arc::new(config.rustls_client_config().map_err(kube_error)?));
            }
            Ok((Self { headers: headers(&config)?, tls, certificates }, validity))
        });
        loaded.await.map_err(StoreError::not_sent)?
    }

    /// Reads the kubeconfig of `source` again, and loads its user if it still names `server`.
    pub(crate) async fn reload(
        mut source: Source,
        server: Uri,
    ) -> Result<(Self, Validity), StoreError> {
        let config = spawn_blocking(move || source.load()).await.map_err(StoreError::not_sent)?;
        let config = config.map_err(StoreError::refused)?;
        if config.cluster_url != server {
            return Err(login_error("the kubeconfig now names another server"));
        }
        Self::load(config, Occasion::Refresh).await
    }
}

impl PartialEq for Login {
    fn eq(&self, other: &Self) -> bool {
        self.headers == other.headers && self.certificates == other.certificates
    }
}

/// Reads and trims the token file, because `kube` would send its line ending too. A file that
/// cannot be read or decoded is left for `kube` to report.
fn read_token_file(user: &mut AuthInfo) {
    if user.token.is_none()
        && let Some(Ok(contents)) = user.token_file.as_ref().map(fs::read)
        && let FileText { text, is_malformed: false, .. } = FileText::decode(&contents)
    {
        user.token = Some(text.trim().into());
    }
}

/// Runs the user's `exec` plugin and stores its credentials in `user`, unless the user has others
/// that take precedence. Returns how long the credentials are valid.
fn run_plugin(user: &mut AuthInfo, occasion: Occasion) -> Result<Validity, StoreError> {
    let has_token =
        user.token.is_some() || user.token_file.is_some() || user.auth_provider.is_some();
    let has_password = user.username.is_some() && user.password.is_some();
    let Some(plugin) = user.exec.take() else { return Ok(Validity::UntilChanged) };
    if has_token || has_password {
        return Ok(Validity::UntilChanged);
    }
    let expiry = plugin::log_in(&plugin, user, occasion).map_err(|cause| login_error(&cause))?;
    Ok(expiry.map_or(Validity::UntilRejected, |expiry| {
        Validity::For(expiry.duration_since(Timestamp::now()).try_into().unwrap_or_default())
    }))
}

/// Returns the headers that `kube` would add to a request. It gets them by running an empty request
/// through `kube`'s middleware to a service that echoes them. It blocks.
fn headers(config: &Config) -> Result<HeaderMap, StoreError> {
    let impersonation = config.extra_headers_layer().map_err(kube_error)?;
    let echo = impersonation.layer(service_fn(|request: Request<String>| {
        ready(Ok::<_, BoxError>(Response::new(request.into_parts().0.headers)))
    }));
    let runtime = Handle::current();
    let request = Request::default();
    let echoed = match config.auth_layer().map_err(kube_error)? {
        Some(authorization) => runtime.block_on(authorization.layer(echo).oneshot(request)),
        None => runtime.block_on(echo.oneshot(request)),
    };
    echoed.map(Response::into_body).map_err(|cause| match cause.downcast() {
        Ok(cause) => kube_error(Error::Auth(*cause)),
        Err(cause) => login_error(&cause.to_string()),
    })
}

fn certificates(config: &Config) -> Vec<Vec<u8>> {
    let AuthInfo { client_certificate, client_certificate_data, .. } = &config.auth_info;
    let client = client_certificate_data.clone().map(String::into_bytes);
    let client = client.or_else(|| fs::read(client_certificate.as_ref()?).ok());
    client.into_iter().chain(config.root_cert.iter().flatten().cloned()).collect()
}

/// Converts an error of `kube`. The standard output of an `auth-provider`'s command may hold a
/// secret, and is never quoted.
fn kube_error(error: Error) -> StoreError {
    let Error::Auth(AuthError::AuthExecRun { out, .. }) = error else {
        return login_error(&error.to_string());
    };
    let stderr = String::from_utf8_lossy(&out.stderr);
    login_error(&format!("the plugin failed ({}): {stderr}", out.status))
}

fn login_error(cause: &str) -> StoreError {
    StoreError::refused(format!("cannot get Kubernetes credentials: {}", server_text(cause, [])))
        .with_kind(ErrorKind::Authentication)
}

#[cfg(test)]
mod tests {
    use secrecy::ExposeSecret as _;

    use super::*;

    fn token(contents: &[u8]) -> Option<String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, contents).unwrap();
        let token_file = Some(file.path().display().to_string());
        let mut user = AuthInfo { token_file, ..AuthInfo::default() };
        read_token_file(&mut user);
        user.token.map(|token| token.expose_secret().into())
    }

    #[test]
    fn a_token_is_the_same_however_it_was_saved_and_is_never_repaired() {
        assert_eq!(token(b"\xef\xbb\xbfab\r\n").unwrap(), "ab");
        assert_eq!(token(b"\xff\xfea\0b\0\r\0\n\0").unwrap(), "ab");
        assert_eq!(token(b"a\xe4b\n"), None);
    }
}
