//! Sends requests to the API server. Each is executed at most once.

use std::{fmt, sync::Arc};

use http::{HeaderMap, Method, Request, Uri, header::AUTHORIZATION};
use rustls::ClientConfig;
use serde_json::Value;
use tenure_core::Failure;
use tenure_store::{ConnectError, ErrorKind, Finding, StoreError};
use tenure_support::{
    blocking_pool::spawn_blocking,
    http::{Credentials, HttpClient, Response, Statuses},
    record::Key,
    server_text,
};

use crate::{config::Source, login::Login, name::lease_name, plugin::Occasion};

/// The API server of one cluster.
pub(crate) struct Api {
    pub(crate) client: HttpClient,
    pub(crate) namespace: String,
    pub(crate) findings: Vec<Finding>,
    server: Uri,
    /// Remembers the delay that a 503 has asked for, and reports it to the next request.
    statuses: Statuses,
    credentials: Credentials<Login>,
}

/// A response, and its parsed body.
pub(crate) struct Answer {
    pub(crate) response: Response,
    pub(crate) body: Value,
    /// Whether it is a 401 or 403 from a server that is not ready.
    is_premature: bool,
}

impl Api {
    /// Loads the settings, which may run a credential plugin. It sends nothing.
    pub(crate) async fn new(url: &str) -> Result<Self, ConnectError> {
        let mut source = Source::parse(url)?;
        let loaded = spawn_blocking(move || source.load().map(|config| (source, config))).await;
        let (source, config) =
            loaded.map_err(|error| ConnectError::Unreachable(StoreError::not_sent(error)))??;

        let server = config.cluster_url.clone();
        let host = server.authority().map_or("", |host| host.as_str());
        let mut client = HttpClient::new(host, None)?.with_connect_timeout(source.connect_timeout);
        let first = Login::load(config.clone(), Occasion::Connect)
            .await
            .map_err(ConnectError::Unreachable)?;
        if let Some(tls) = &first.0.tls {
            client = client.with_tls_config(ClientConfig::clone(tls), config.tls_server_name);
        }
        let mut findings = Vec::new();
        if config.proxy_url.is_some() {
            let text = "a proxy is configured, but Tenure connects to the API server directly";
            findings.push(Finding::new(text));
        }

        Ok(Self {
            client: client.with_ca_option("certificate-authority in the kubeconfig"),
            namespace: source.namespace.clone().unwrap_or(config.default_namespace),
            findings,
            server: server.clone(),
            statuses: Statuses::default(),
            credentials: Credentials::new(first, move || {
                Login::reload(source.clone(), server.clone())
            }),
        })
    }

    /// Sends a request with the current credentials. After a denial, it asks whether the server is
    /// ready, and if so sends the request once more.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Answer, StoreError> {
        self.statuses.admit(self)?;
        let send = |login: Arc<Login>| {
            let method = method.clone();
            async move { self.exchange(method, path, body, &login, true).await }
        };
        let mut response = self.credentials.send(send, is_denial).await?;

        let mut is_premature = false;
        if is_denial(&response) {
            // A server that is starting denies everything until it has read its Roles and service
            // accounts, so ask `/readyz`. After a 401, ask without the token: the server would
            // reject it again, and `/readyz` needs none.
            let login = self.credentials.latest();
            let ready = self.exchange(Method::GET, "/readyz", None, &login, response.status == 403);
            is_premature =
                Box::pin(ready).await.is_ok_and(|ready| matches!(ready.status, 403 | 429 | 500..));
            if !is_premature {
                // The server may have become ready only after the denial.
                response = self.credentials.send(send, |_| false).await?;
            }
        }
        let body = serde_json::from_slice(&response.body).unwrap_or_default();
        Ok(Answer { response, body, is_premature })
    }

    /// Sends one HTTP request. The login's headers are added only if `with_token` is set.
    async fn exchange(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
        login: &Login,
        with_token: bool,
    ) -> Result<Response, StoreError> {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.server.path().trim_end_matches('/')))
            .header("accept", "application/json")
            .header("content-type", "application/json")
            .header("user-agent", concat!("tenure/", env!("CARGO_PKG_VERSION")))
            .body(body.map(Value::to_string).unwrap_or_default().into())
            .map_err(StoreError::not_sent)?;
        if with_token {
            request.headers_mut().extend(login.headers.clone());
        }
        let mut response = self.client.send_with_tls(request, login.tls.as_ref()).await?;
        if response.status >= 300 {
            hide_token(&mut response, &login.headers);
        }
        Ok(response)
    }

    /// Returns the error for an unexpected answer, which is about the Lease of `record` if given.
    pub(crate) fn error(
        &self,
        answer: &Answer,
        is_read: bool,
        record: Option<Key<'_>>,
    ) -> StoreError {
        let Answer { response, body, is_premature } = answer;
        let advice = match response.status {
            401 if *is_premature => "the API server is not ready, and rejected the credentials",
            403 if *is_premature => "the API server is not ready, and denied access",
            401 => "the credentials were rejected: check that they have not expired",
            403 => {
                "access was denied: the Role needs get, create and update on leases, and list to list them"
            }
            404 => "not found: check the namespace, or create it with `tenure store init`",
            429 => "the request was throttled: use a longer TTL, or fewer waiters",
            _ => "unexpected response: check the API server and any proxy",
        };
        let denied = match record {
            Some(record) if response.status == 403 => {
                let verb = if is_read { "read" } else { "write" };
                format!("cannot {verb} the Lease {} ({record}): ", lease_name(record))
            }
            _ => String::new(),
        };
        let message = match body["message"].as_str() {
            Some(message) => format!(": {}", server_text(message, [])),
            None => String::new(),
        };
        let status = response.status;
        let text = format!("{self}: {denied}{advice} (HTTP {status}{message})");
        let error = self.statuses.error(response, is_read, text);

        let temporary = Failure::Refused { permanent: false, retry_after: None };
        if *is_premature {
            error.with_failure(temporary).with_kind(ErrorKind::Unreachable)
        } else if status == 401 && self.credentials.has_worked() {
            error.with_failure(temporary)
        } else {
            error
        }
    }
}

const fn is_denial(response: &Response) -> bool {
    matches!(response.status, 401 | 403)
}

/// Removes the token in `headers` from the message of an error `response`.
fn hide_token(response: &mut Response, headers: &HeaderMap) {
    let mut body: Value = serde_json::from_slice(&response.body).unwrap_or_default();
    if let Some(Value::String(message)) = body.get_mut("message") {
        let token = headers.get(AUTHORIZATION).and_then(|it| it.to_str().ok()?.rsplit(' ').next());
        *message = server_text(message, token);
        response.body = body.to_string().into();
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
