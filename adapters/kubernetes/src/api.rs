//! Requests to the API server. `kube` supplies the TLS settings and the credentials, and Tenure's
//! own client sends each request once.

use std::{
    fmt,
    future::ready,
    pin::Pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use http::{HeaderMap, Method, Request, Uri, header::AUTHORIZATION, uri::Scheme};
use kube_client::client::{
    ConfigExt as _,
    middleware::{AuthLayer, ExtraHeadersLayer},
};
use serde_json::Value;
use tenure_core::Failure;
use tenure_store::{ConnectError, ErrorKind, Finding, StoreError};
use tenure_support::{
    http::{HttpClient, Response, Statuses},
    locked, server_text, tls,
};
use tokio::task::spawn_blocking;
use tower::{BoxError, Layer as _, ServiceExt as _, service_fn};

use crate::config::{Source, login_error};

type Credentials =
    Pin<Box<dyn Future<Output = Result<http::Response<HeaderMap>, BoxError>> + Send>>;

/// The API server of one cluster.
pub(crate) struct Api {
    pub(crate) client: HttpClient,
    pub(crate) namespace: String,
    pub(crate) findings: Vec<Finding>,
    statuses: Statuses,
    impersonation: ExtraHeadersLayer,
    login: Arc<Login>,
}

/// The credentials, and what is needed to load them again.
struct Login {
    source: Source,
    server: Uri,
    layer: Mutex<Option<AuthLayer>>,
    /// Once they have worked, a rejection may only mean that they have expired.
    has_worked: AtomicBool,
    is_reloading: AtomicBool,
}

impl Api {
    /// Loads the settings, which may run a credential plugin. It sends nothing.
    pub(crate) async fn new(url: &str) -> Result<Self, ConnectError> {
        let source = Source::parse(url)?;
        let loaded = spawn_blocking(|| Self::load(source)).await;
        loaded.map_err(|error| ConnectError::Unreachable(StoreError::not_sent(error)))?
    }

    fn load(source: Source) -> Result<Self, ConnectError> {
        let config = source.load()?;
        let failed = |error| ConnectError::Unreachable(login_error(&error));
        let server = config.cluster_url.clone();
        let host = server.authority().map_or("", |host| host.as_str());
        let mut client = HttpClient::new(host, None)?;
        if server.scheme() != Some(&Scheme::HTTP) {
            tls::install_default_provider();
            let tls = config.rustls_client_config().map_err(failed)?;
            client = client.with_tls_config(tls, config.tls_server_name.clone());
        }
        let unused_proxy = config.proxy_url.iter().map(|_| {
            Finding::new("a proxy is configured, but Tenure connects to the API server directly")
        });
        Ok(Self {
            client: client.with_ca_option("certificate-authority in the kubeconfig"),
            namespace: source.namespace.clone().unwrap_or_else(|| config.default_namespace.clone()),
            findings: unused_proxy.collect(),
            statuses: Statuses::default(),
            impersonation: config.extra_headers_layer().map_err(failed)?,
            login: Arc::new(Login {
                source,
                server,
                layer: config.auth_layer().map_err(failed)?.into(),
                has_worked: false.into(),
                is_reloading: false.into(),
            }),
        })
    }

    /// Sends a request once, and returns the response with its parsed body.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<(Response, Value), StoreError> {
        self.statuses.admit(self)?;
        let answer = self.exchange(method, path, body).await?;
        // A server that is starting denies everything until it has read its Roles.
        if answer.0.status == 403
            && let Ok((ready, _)) = self.exchange(Method::GET, "/readyz", None).await
            && matches!(ready.status, 403 | 500..)
        {
            let text = format!("{self}: the API server is not ready, and denied access (HTTP 403)");
            return Err(StoreError::refused_for_now(text).with_kind(ErrorKind::Unreachable));
        }
        Ok(answer)
    }

    async fn exchange(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<(Response, Value), StoreError> {
        let credentials =
            self.credentials().await.map_err(|it| self.expired(login_error(&*it)))?.into_body();
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.login.server.path().trim_end_matches('/')))
            .header("accept", "application/json")
            .header("content-type", "application/json")
            .header("user-agent", concat!("tenure/", env!("CARGO_PKG_VERSION")))
            .body(body.map(Value::to_string).unwrap_or_default().into())
            .map_err(StoreError::not_sent)?;
        let authorization = credentials.get(AUTHORIZATION).cloned();
        request.headers_mut().extend(credentials);
        let response = self.client.send(request).await?;
        let mut body: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        if response.status < 300 {
            self.login.has_worked.store(true, Ordering::Relaxed);
        } else if let Some(Value::String(message)) = body.get_mut("message") {
            let token = authorization.as_ref().and_then(|it| it.to_str().ok()?.rsplit(' ').next());
            *message = server_text(message, token);
        }
        Ok((response, body))
    }

    /// Runs an empty request through `kube`'s middleware. The response's body is its headers.
    fn credentials(&self) -> Credentials {
        let headers = self.impersonation.layer(service_fn(|request: Request<String>| {
            ready(Ok::<_, BoxError>(http::Response::new(request.into_parts().0.headers)))
        }));
        match &*locked(&self.login.layer) {
            Some(login) => Box::pin(login.layer(headers).oneshot(Request::default())),
            None => Box::pin(headers.oneshot(Request::default())),
        }
    }

    /// Returns the error for an unexpected response.
    pub(crate) fn error(&self, (response, body): &(Response, Value), is_read: bool) -> StoreError {
        let advice = match response.status {
            401 => "the credentials were rejected: check that they have not expired",
            403 => {
                "access was denied: the Role needs get, create and update on leases, and list to list them"
            }
            404 => "not found: check the namespace, or create it with `tenure store init`",
            429 => "the request was throttled: use a longer TTL, or fewer waiters",
            _ => "unexpected response: check the API server and any proxy",
        };
        let message = body["message"].as_str().map(|it| format!(": {}", server_text(it, [])));
        let (status, message) = (response.status, message.unwrap_or_default());
        let text = format!("{self}: {advice} (HTTP {status}{message})");
        let error = self.statuses.error(response, is_read, text);
        if status == 401 { self.expired(error) } else { error }
    }

    /// Makes `error` temporary and reloads the credentials, if they have worked before. The reload
    /// outlives the request, because a plugin may take longer than that waits.
    fn expired(&self, error: StoreError) -> StoreError {
        let login = Arc::clone(&self.login);
        if !login.has_worked.load(Ordering::Relaxed) {
            return error;
        }
        if !login.is_reloading.swap(true, Ordering::AcqRel) {
            spawn_blocking(move || {
                // The current context may name another cluster by now.
                let config = login.source.load().ok().filter(|it| it.cluster_url == login.server);
                if let Some(layer) = config.and_then(|config| config.auth_layer().ok()) {
                    *locked(&login.layer) = layer;
                }
                login.is_reloading.store(false, Ordering::Release);
            });
        }
        error.with_failure(Failure::Refused { permanent: false, retry_after: None })
    }
}

impl fmt::Display for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "namespace {} at {}", self.namespace.escape_debug(), self.client)
    }
}

impl fmt::Debug for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Api({self})")
    }
}
