//! A pool of HTTP connections, which keeps one available for the requests that leases depend on.

use std::{
    error::Error,
    fmt, iter,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use http::{HeaderValue, Method, Request, header, uri::Authority};
use http_body_util::Full;
use rustls::ClientConfig;
use tenure_core::{Failure, Instant};
use tenure_store::{Clock as _, ConnectError, ErrorKind, StoreError, SystemClock};
use tokio::{sync::Semaphore, time::timeout};

use super::{
    opening::{Connection, Openings, Target},
    response::{BodyError, MAX_BODY, Response},
};
use crate::{connecting::just_within, mutex::locked, timeouts, tls};

/// The timeout of [`HttpClient::background_with_timeout`], unless a connect needs longer.
pub const BACKGROUND_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_BACKGROUND_TIMEOUT: Duration = Duration::from_secs(60);

/// The most requests in flight, each on its own connection. Further requests wait.
const MAX_CONNECTIONS: usize = 4;

/// How long an idle connection is kept. Some servers close it after 5 s, and a request that is sent
/// just as they do has an unknown outcome.
const IDLE_TIMEOUT: Duration = Duration::from_secs(4);

/// A pool of HTTP/1.1 connections to one server. It displays as the server's host and port.
pub struct HttpClient {
    host: Authority,
    tls: Option<Arc<ClientConfig>>,
    /// The name to verify, if it is not the host's.
    server_name: Option<String>,
    /// How errors tell the user to name a CA.
    ca_option: &'static str,
    reuses_after_failed_write: bool,
    /// The idle connections, each with the time of its last use, the most recent last.
    idle: Mutex<Vec<(Connection, Instant)>>,
    openings: Openings,
    connect_timeout: Option<Duration>,
    has_responded: AtomicBool,
    /// Limits the requests in flight.
    permits: Semaphore,
    /// Limits the sequences of [background](Self::background) requests.
    background_permits: Semaphore,
}

impl HttpClient {
    /// Creates a pool for `host`, which may include a port. It uses TLS if there are settings for
    /// it, and connects on the first request.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] for a malformed host, which it does not repeat, or for a
    /// certificate or key that cannot be used.
    pub fn new(host: &str, tls: Option<&tls::Settings>) -> Result<Self, ConnectError> {
        let host = host.parse().ok().filter(|host: &Authority| !host.as_str().contains('@'));
        let host = host.ok_or_else(|| ConnectError::Invalid("the host name is invalid".into()))?;
        let config = tls.map(tls::Settings::client_config).transpose()?;
        Ok(Self {
            host,
            tls: config.map(Arc::new),
            server_name: None,
            ca_option: "the environment variable SSL_CERT_FILE",
            reuses_after_failed_write: true,
            idle: Mutex::default(),
            openings: Openings::default(),
            connect_timeout: None,
            has_responded: false.into(),
            permits: Semaphore::new(MAX_CONNECTIONS),
            background_permits: Semaphore::new(MAX_CONNECTIONS - 1),
        })
    }

    /// Uses TLS with a configuration that a client library has built. The certificate must be for
    /// `server_name`, or else for the host.
    #[must_use]
    pub fn with_tls_config(self, config: ClientConfig, server_name: Option<String>) -> Self {
        Self { tls: Some(Arc::new(config)), server_name, ..self }
    }

    /// Sets the timeout for opening a connection, and for the server's first response.
    #[doc(hidden)]
    #[must_use]
    pub fn with_connect_timeout(self, limit: Duration) -> Self {
        Self { connect_timeout: Some(limit), ..self }
    }

    /// Closes a connection after an error response to a request with a body. A server that has not
    /// read the body may close it without notice, and the next request would have an unknown outcome.
    #[must_use]
    pub fn closing_after_failed_writes(self) -> Self {
        Self { reuses_after_failed_write: false, ..self }
    }

    /// Sets how errors tell the user to name a CA, such as `cacert=FILE`. The default names
    /// `SSL_CERT_FILE`.
    #[must_use]
    pub fn with_ca_option(self, ca_option: &'static str) -> Self {
        Self { ca_option, ..self }
    }

    /// Runs a sequence of requests that no lease depends on. Their concurrency is limited so that
    /// one connection always remains for renewals.
    pub async fn background<T>(&self, requests: impl Future<Output = T>) -> T {
        let _permit = self.background_permits.acquire().await;
        requests.await
    }

    /// Like [`background`](Self::background), for requests that no state machine times.
    ///
    /// # Errors
    ///
    /// The error of `requests`, or an `Unknown` error after [`BACKGROUND_TIMEOUT`].
    pub async fn background_with_timeout<T>(
        &self,
        requests: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        // Boxed, because each wrapper would hold a copy of this large future.
        let requests = Box::pin(requests);
        let limit = match self.connect_timeout {
            Some(limit) if !self.has_responded.load(Relaxed) => limit,
            // The requests may have to connect first, but must end even if connects have no limit.
            Some(limit) => limit.clamp(BACKGROUND_TIMEOUT, MAX_BACKGROUND_TIMEOUT),
            None => BACKGROUND_TIMEOUT,
        };
        timeout(limit, self.background(requests)).await.unwrap_or_else(|_| {
            Err(StoreError::unknown(format!("{self}: no response within {limit:?}")))
        })
    }

    /// Sends a request and reads the whole response. Dropping the future closes its connection.
    ///
    /// # Errors
    ///
    /// [`NotSent`](Failure::NotSent) if there was no connection, else
    /// [`Unknown`](Failure::Unknown). A response with an error status is no error here.
    pub async fn send(&self, request: Request<Bytes>) -> Result<Response, StoreError> {
        self.send_with_tls(request, self.tls.as_ref()).await
    }

    /// Like [`send`](Self::send), with `tls` in place of the pool's configuration. Idle connections
    /// that were opened with another one are closed, since their certificate may have expired.
    ///
    /// # Errors
    ///
    /// As for [`send`](Self::send).
    pub async fn send_with_tls(
        &self,
        request: Request<Bytes>,
        tls: Option<&Arc<ClientConfig>>,
    ) -> Result<Response, StoreError> {
        let _permit = self.permits.acquire().await.map_err(StoreError::not_sent)?;
        let length = request.body().len();
        let mut request = request.map(Full::new);
        if matches!(*request.method(), Method::PUT | Method::POST) {
            // hyper omits it for an empty body, but some services require it.
            request.headers_mut().insert(header::CONTENT_LENGTH, length.into());
        } else if matches!(*request.method(), Method::GET | Method::HEAD) {
            // A proxy may cache only these. No service requires the header to be signed.
            let no_cache = HeaderValue::from_static("no-cache");
            request.headers_mut().insert(header::CACHE_CONTROL, no_cache);
        }
        let host = HeaderValue::from_str(self.host.as_str()).map_err(StoreError::not_sent)?;
        request.headers_mut().insert(header::HOST, host);

        loop {
            let (mut connection, is_new) = match self.take_idle(tls).await {
                Some(connection) => (connection, false),
                None => (self.open(tls).await?, true),
            };
            let mut error = match connection.sender.try_send_request(request).await {
                Ok(response) => {
                    self.has_responded.store(true, Relaxed);
                    return self.finish(connection, length > 0, Response::read(response).await);
                }
                Err(error) => error,
            };
            // hyper returns the request only if it has written none of it.
            match error.take_message() {
                Some(unsent) if !is_new => request = unsent,
                Some(_) => return Err(self.failure(Failure::NotSent, error.error())),
                None => return Err(self.failure(Failure::Unknown, error.error())),
            }
        }
    }

    fn finish(
        &self,
        connection: Connection,
        had_body: bool,
        response: Result<Response, BodyError>,
    ) -> Result<Response, StoreError> {
        let response = response.map_err(|error| match error {
            BodyError::Interrupted(error) => self.failure(Failure::Unknown, &*error),
            BodyError::TooLarge => StoreError::unknown(format!(
                "{self}: the response is larger than the limit of {} MiB; check that the address \
                 names the right service",
                MAX_BODY >> 20
            ))
            .with_kind(ErrorKind::Other),
        })?;
        // After a failover the old server refuses requests, and its name leads to another one.
        let is_healthy = response.status != 403 && response.status < 500;
        let may_close = had_body && response.status >= 300 && !self.reuses_after_failed_write;
        if is_healthy && !may_close && !connection.sender.is_closed() {
            locked(&self.idle).push((connection, SystemClock::default().now()));
        }
        Ok(response)
    }

    async fn take_idle(&self, tls: Option<&Arc<ClientConfig>>) -> Option<Connection> {
        let opened = self.openings.take_finished();
        locked(&self.idle).extend(opened);
        loop {
            let (mut connection, last_used) = locked(&self.idle).pop()?;
            let is_recent = SystemClock::default().now().saturating_since(last_used) < IDLE_TIMEOUT;
            let is_current = connection.tls.as_ref().map(Arc::as_ptr) == tls.map(Arc::as_ptr);
            if is_recent && is_current && connection.sender.ready().await.is_ok() {
                return Some(connection);
            }
        }
    }

    async fn open(&self, tls: Option<&Arc<ClientConfig>>) -> Result<Connection, StoreError> {
        let host = self.host.clone();
        let server_name = self.server_name.clone();
        let limit = self.connect_timeout.map_or(timeouts::DEFAULT, just_within);
        let opened =
            self.openings.next(Target { host, tls: tls.cloned(), server_name }, limit).await;
        opened.map_err(|error| self.failure(Failure::NotSent, &*error))
    }

    fn failure(&self, failure: Failure, error: &(dyn Error + 'static)) -> StoreError {
        // With TLS 1.3, a client certificate is rejected only after the request has been written.
        if let Some(error) = tls::find_error(error) {
            let text = format!("{self}: {}", tls::explain(error, self.ca_option));
            return StoreError::new(failure, text).with_kind(ErrorKind::Tls);
        }
        let cause = iter::successors(Some(error), |&error| error.source()).last().unwrap_or(error);
        let text = if failure == Failure::NotSent {
            format!("{self}: {cause}; check the host and port, and that the service is running")
        } else {
            format!("{self}: no response, so the request may have been executed: {cause}")
        };
        StoreError::new(failure, text)
    }
}

impl fmt::Display for HttpClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.host.fmt(f)
    }
}

impl fmt::Debug for HttpClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HttpClient({self})")
    }
}

#[cfg(test)]
mod tests;
