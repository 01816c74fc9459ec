use std::{
    fmt,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;
use http::{Method, Request, Uri};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqsign_aws_v4::{Credential, DefaultCredentialProviderBuilder, RequestSigner};
use reqsign_core::{Context, Signer, hash::hex_sha256};
use tenure_core::Failure;
use tenure_dialects::record::{Version, s3};
use tenure_store::{ConnectError, ErrorKind, StoreError};
use tenure_support::{
    http::{HttpClient, Response, Statuses},
    locked, server_text,
};

use crate::{address::Address, context::context, xml::element};

/// What a signature requires to be escaped in a query.
pub(crate) const RESERVED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const RESERVED_IN_KEY: &AsciiSet = &RESERVED.remove(b'/');

const RETRY: Failure = Failure::Refused { permanent: false, retry_after: None };

/// The objects under one prefix of a bucket.
pub(crate) struct Bucket {
    pub(crate) address: Address,
    pub(crate) client: HttpClient,
    statuses: Statuses,
    context: Context,
    signer: Mutex<Signer<Credential>>,
    /// Whether credentials come from the chain and have worked, so that newer ones may replace them.
    can_refresh: AtomicBool,
    /// Whether `If-Match` is sent without quotes, which Ceph RGW requires.
    pub(crate) bare_etags: AtomicBool,
}

impl Bucket {
    /// Resolves the address and finds credentials. It sends nothing to the bucket.
    pub(crate) async fn new(url: &str) -> Result<Self, ConnectError> {
        let context = context();
        let address = Address::resolve(url, &context).await?;
        let v4 = RequestSigner::new("s3", &address.region);
        let signer = if let Some(credentials) = address.credentials.clone() {
            Signer::new(context.clone(), credentials, v4)
        } else {
            let chain = DefaultCredentialProviderBuilder::new();
            // As with the AWS CLI, a profile that is asked for takes precedence over the variables.
            let chain =
                address.profile.iter().fold(chain, |it, name| it.with_profile(name).no_env());
            Signer::new(context.clone(), chain.build(), v4)
        };
        let client = HttpClient::new(&address.host, address.tls.as_ref())?;
        let bucket = Self {
            address,
            client: client.with_ca_option("cacert=FILE").closing_after_failed_writes(),
            statuses: Statuses::default(),
            context,
            signer: signer.clone().into(),
            can_refresh: false.into(),
            bare_etags: false.into(),
        };
        let found = signer.credential_for(None).await;
        found.map_err(|error| ConnectError::Unreachable(bucket.no_credentials(&error)))?;
        Ok(bucket)
    }

    /// Reads the object `key`, which is relative to the prefix, unless it does not exist.
    pub(crate) async fn get(&self, key: &str) -> Result<Option<(Response, Version)>, StoreError> {
        let response = self.send(Method::GET, &self.path(key), None, Bytes::new()).await?;
        match (response.status, response.header("etag").and_then(Version::read)) {
            (200, Some(version)) => Ok(Some((response, version))),
            (404, _) if element(&response.body, "Code") == "NoSuchKey" => Ok(None),
            _ => Err(self.error(&response, true)),
        }
    }

    /// Replaces the version `expected` of the object `key`, or creates the object. Returns the new
    /// version, or `None` after a conflict.
    pub(crate) async fn put(
        &self,
        key: &str,
        expected: Option<Version>,
        body: Bytes,
    ) -> Result<Option<Version>, StoreError> {
        let is_bare = self.bare_etags.load(Ordering::Relaxed);
        let condition = expected.as_ref().map(Version::as_str);
        let condition =
            condition.map(|etag| ("if-match", if is_bare { etag.trim_matches('"') } else { etag }));
        let condition = condition.unwrap_or(("if-none-match", "*"));
        let response = self.send(Method::PUT, &self.path(key), Some(condition), body).await?;
        match (response.status, response.header("etag").and_then(Version::read)) {
            (200, Some(version)) => Ok(Some(version)),
            (status, _) if s3::is_conflict(status, &element(&response.body, "Code")) => Ok(None),
            _ => Err(self.error(&response, false)),
        }
    }

    fn path(&self, key: &str) -> String {
        let key = format!("/{}{key}", self.address.prefix);
        utf8_percent_encode(&key, RESERVED_IN_KEY).to_string()
    }

    /// Signs a request and sends it once. `target` is the path and query within the bucket.
    pub(crate) async fn send(
        &self,
        method: Method,
        target: &str,
        header: Option<(&str, &str)>,
        body: Bytes,
    ) -> Result<Response, StoreError> {
        self.statuses.admit(self)?;
        let Address { host, bucket, path_style, .. } = &self.address;
        let target = match (path_style, target.starts_with('/')) {
            (true, _) => format!("/{bucket}{target}"),
            (false, true) => target.to_owned(),
            (false, false) => format!("/{target}"),
        };
        let hash = self.context.crypto_provider().and_then(|crypto| hex_sha256(crypto, &body));
        let request = Request::builder().method(method).uri(format!("https://{host}{target}"));
        let request = request.header("x-amz-content-sha256", hash.map_err(StoreError::not_sent)?);
        let request = header.into_iter().fold(request, |it, (name, text)| it.header(name, text));
        let (mut head, ()) = request.body(()).map_err(StoreError::not_sent)?.into_parts();
        let signer = locked(&self.signer).clone();
        signer.sign(&mut head, None).await.map_err(|error| self.no_credentials(&error))?;
        head.uri = Uri::try_from(target).map_err(StoreError::not_sent)?;
        let token = head.headers.get("x-amz-security-token").cloned();

        let mut response = self.client.send(Request::from_parts(head, body)).await?;
        if response.status < 300 {
            self.can_refresh.store(self.address.credentials.is_none(), Ordering::Relaxed);
        } else if let Some(token) = token.as_ref().and_then(|token| token.to_str().ok()) {
            // Some errors quote the request.
            response.body = String::from_utf8_lossy(&response.body).replace(token, "***").into();
        }
        Ok(response)
    }

    /// Returns the error for an unexpected `response`.
    pub(crate) fn error(&self, response: &Response, is_read: bool) -> StoreError {
        let status = response.status;
        let code = server_text(&element(&response.body, "Code"), []);
        let (kind, advice) = explain(status, &code);
        let region = response.header("x-amz-bucket-region").filter(|it| *it != self.address.region);
        let region = region.map(|region| format!(", bucket region {region}")).unwrap_or_default();
        let said = format!("HTTP {status} {code}{region}: {}", element(&response.body, "Message"));
        let said = server_text(said.trim_end_matches([':', ' ']), []);
        let mut error =
            self.statuses.error(response, is_read, format!("{self}: {advice} ({said})"));
        if kind == Some(ErrorKind::Authentication) && self.can_refresh.load(Ordering::Relaxed) {
            // This empties the signer's cache, so the next request asks the chain again.
            let mut signer = locked(&self.signer);
            *signer = signer.clone().with_context(self.context.clone());
            error = error.with_failure(RETRY);
        } else if matches!(&*code, "RequestTimeTooSkewed" | "RequestTimeout") {
            error = error.with_failure(RETRY);
        }
        let kind = kind.unwrap_or_else(|| error.kind());
        if code.is_empty() { error } else { error.with_code(code) }.with_kind(kind)
    }

    fn no_credentials(&self, error: &reqsign_core::Error) -> StoreError {
        let text = format!(
            "{self}: no usable AWS credentials were found: set AWS_ACCESS_KEY_ID and \
             AWS_SECRET_ACCESS_KEY, name a profile, or attach a role ({})",
            server_text(&error.to_string(), [])
        );
        let may_pass = error.is_retryable() || self.can_refresh.load(Ordering::Relaxed);
        let error = if may_pass { StoreError::not_sent(text) } else { StoreError::refused(text) };
        error.with_kind(ErrorKind::Authentication)
    }
}

/// Returns the kind of an error, where the status alone does not give it, and the advice.
fn explain(status: u16, code: &str) -> (Option<ErrorKind>, &'static str) {
    use ErrorKind::{Authentication, InvalidAddress, Overloaded, UnsafeSettings};
    match (status, code) {
        (_, "ExpiredToken" | "TokenRefreshRequired") => {
            (Some(Authentication), "the credentials have expired: renew them")
        }
        (_, "RequestTimeTooSkewed") => {
            (Some(Authentication), "this machine's clock differs too much from the server's")
        }
        (401, _)
        | (_, "InvalidAccessKeyId" | "SignatureDoesNotMatch" | "InvalidToken" | "InvalidTokenId") => {
            (Some(Authentication), "the credentials were rejected: check the key and any token")
        }
        (301 | 307, _) | (_, "AuthorizationHeaderMalformed") => {
            (Some(InvalidAddress), "the bucket is in another region: set region=REGION")
        }
        (_, "InvalidBucketName") => (Some(InvalidAddress), "the bucket's name is invalid"),
        (_, "NoSuchBucket") => {
            (None, "the bucket does not exist: create it with `tenure store init`")
        }
        (403, _) => (None, "access was denied: allow s3:GetObject, s3:PutObject and s3:ListBucket"),
        (429, _) | (_, "SlowDown" | "SlowDownRead" | "SlowDownWrite") => {
            (Some(Overloaded), "the request was throttled: use a longer TTL, or fewer waiters")
        }
        (501, _) => (Some(UnsafeSettings), "the server lacks conditional writes: upgrade it"),
        _ => (None, "unexpected response: check the endpoint, the server and any proxy"),
    }
}

impl fmt::Display for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Address { bucket, prefix, host, .. } = &self.address;
        write!(f, "{bucket}/{prefix} at {host}")
    }
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Bucket({self})")
    }
}
