use std::{fmt, time::Duration};

use bytes::Bytes;
use http::{Request, header::AUTHORIZATION};
use percent_encoding::percent_decode_str;
use tenure_store::{ConnectError, StoreError};
use tenure_support::{
    http::{HttpClient, Response},
    tls,
};

/// A pool of HTTP/1.1 connections to one Azure endpoint. Each request is sent at most once.
pub struct Link(HttpClient);

impl Link {
    /// Creates a pool for `host`, which may include a port, with TLS if `secure` is set. It
    /// connects on the first request.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`], which does not repeat `host`.
    pub fn new(host: &str, secure: bool) -> Result<Self, ConnectError> {
        HttpClient::new(host, secure.then(tls::Settings::default).as_ref()).map(Self)
    }

    /// Applies the address's `connect_timeout`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_connect_timeout(self, limit: Duration) -> Self {
        Self(self.0.with_connect_timeout(limit))
    }

    /// Returns the HTTP client.
    #[must_use]
    pub const fn client(&self) -> &HttpClient {
        &self.0
    }

    /// Runs a sequence of requests that are not about leases. Their concurrency is limited so that
    /// one connection always remains for leases.
    pub async fn aside<T>(&self, requests: impl Future<Output = T>) -> T {
        self.0.background(requests).await
    }

    /// Sends a request and waits for the whole response. Dropping the future closes its connection.
    ///
    /// The request's credentials are removed from an error response, so that it can be quoted.
    ///
    /// # Errors
    ///
    /// [`NotSent`](tenure_core::Failure::NotSent) if there was no connection, else
    /// [`Unknown`](tenure_core::Failure::Unknown).
    pub async fn ask(&self, request: Request<Bytes>) -> Result<Response, StoreError> {
        let uri = request.uri().clone();
        let authorization = request.headers().get(AUTHORIZATION).cloned();
        let mut response = self.0.send(request).await?;
        if response.status >= 300 {
            let authorization = authorization.as_ref().and_then(|value| value.to_str().ok());
            for secret in secrets(uri.query(), authorization) {
                response.reason = response.reason.replace(&secret, "***");
                let body = String::from_utf8_lossy(&response.body);
                if body.contains(&secret) {
                    response.body = body.replace(&secret, "***").into();
                }
            }
        }
        Ok(response)
    }
}

/// Returns the signature or token of a request, both as it was sent and percent-decoded.
fn secrets(query: Option<&str>, authorization: Option<&str>) -> Vec<String> {
    let signatures = query.unwrap_or_default().split('&').filter_map(|option| {
        let (name, value) = option.split_once('=')?;
        name.eq_ignore_ascii_case("sig").then_some(value)
    });
    // `Bearer TOKEN`, `SharedKey ACCOUNT:SIGNATURE`, or Cosmos DB's escaped `…&sig=SIGNATURE`.
    let credential = authorization.and_then(|value| match value.split_once("sig%3D") {
        Some((_, signature)) => Some(signature),
        None => value.rsplit([' ', ':']).next(),
    });
    let sent = signatures.chain(credential).filter(|secret| !secret.is_empty());
    let decoded = |secret| percent_decode_str(secret).decode_utf8_lossy().into_owned();
    sent.flat_map(|secret| [secret.to_owned(), decoded(secret)]).collect()
}

impl fmt::Display for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Link({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_credential_is_found() {
        for (query, authorization, secret) in [
            (Some("sv=1&sig=a%2Bb&sp=r"), None, "a+b"),
            (None, Some("Bearer a.b"), "a.b"),
            (None, Some("SharedKey me:a+b="), "a+b="),
            (None, Some("type%3Daad%26ver%3D1%2E0%26sig%3Da%2Eb"), "a.b"),
        ] {
            assert!(secrets(query, authorization).iter().any(|found| found == secret), "{secret}");
        }
    }
}
