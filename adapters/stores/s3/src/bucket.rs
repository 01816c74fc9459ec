//! Signs and sends the requests for one bucket.

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;
use http::{Method, Request, Uri};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqsign_aws_v4::RequestSigner;
use reqsign_core::{Context, SignRequest as _, hash::hex_sha256};
use tenure_core::Failure;
use tenure_dialects::record::{Version, s3};
use tenure_store::{ConnectError, ErrorKind, Rotating, StoreError};
use tenure_support::{
    http::{Credentials, HttpClient, Response, Statuses},
    record::Key,
    server_text,
};

use crate::{
    address::Address,
    context::context,
    credentials::{self, AccessKey},
    settings::Variables,
    xml::element,
};

/// The characters that must be escaped in a signed query.
pub(crate) const RESERVED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const RESERVED_IN_KEY: &AsciiSet = &RESERVED.remove(b'/');

const RETRY: Failure = Failure::Refused { permanent: false, retry_after: None };

/// The objects under one prefix of a bucket.
pub(crate) struct Bucket {
    pub(crate) address: Address,
    pub(crate) client: HttpClient,
    /// Remembers the delay that a 503 has asked for, and reports it to the next request.
    statuses: Statuses,
    context: Context,
    signer: RequestSigner,
    credentials: Credentials<AccessKey>,
    /// Whether `If-Match` is sent without quotes, which Ceph RGW requires.
    pub(crate) bare_etags: AtomicBool,
}

/// An object of a [`Bucket`].
#[derive(Clone, Copy)]
pub(crate) struct Object<'a> {
    /// The object's key, relative to the prefix.
    pub(crate) key: &'a str,
    /// The record that it keeps, if any. Errors name it, because the key may be a hash.
    pub(crate) record: Option<Key<'a>>,
}

impl Bucket {
    /// Resolves the address and finds credentials. It sends nothing to the bucket.
    pub(crate) async fn new(url: &str) -> Result<Self, ConnectError> {
        let address = Address::resolve(url, Variables::of_process())?;
        let mut client =
            HttpClient::new(&address.host, None)?.with_connect_timeout(address.connect_timeout);
        if let Some(tls) = &address.tls {
            client = client.with_tls_config(Arc::unwrap_or_clone(tls.current()), None);
        }
        let credentials = credentials::find(url, &address).await;
        Ok(Self {
            client: client.with_ca_option("cacert=FILE").closing_after_failed_writes(),
            statuses: Statuses::default(),
            context: context(),
            signer: RequestSigner::new("s3", &address.region),
            credentials: credentials.map_err(ConnectError::Unreachable)?,
            bare_etags: false.into(),
            address,
        })
    }

    /// Reads `object`, unless it does not exist.
    pub(crate) async fn get(
        &self,
        object: Object<'_>,
    ) -> Result<Option<(Response, Version)>, StoreError> {
        let response = self.send(Method::GET, &self.path(object.key), None, Bytes::new()).await?;
        match (response.status, response.header("etag").and_then(Version::read)) {
            (200, Some(version)) => Ok(Some((response, version))),
            (404, _) if element(&response.body, "Code") == "NoSuchKey" => Ok(None),
            _ => Err(self.error(&response, true, Some(object))),
        }
    }

    /// Replaces the version `expected` of `object`, or creates it. Returns the new
    /// version, or `None` after a conflict.
    pub(crate) async fn put(
        &self,
        object: Object<'_>,
        expected: Option<Version>,
        body: Bytes,
    ) -> Result<Option<Version>, StoreError> {
        let is_bare = self.bare_etags.load(Ordering::Relaxed);
        let condition = match expected.as_ref().map(Version::as_str) {
            Some(etag) if is_bare => ("if-match", etag.trim_matches('"')),
            Some(etag) => ("if-match", etag),
            None => ("if-none-match", "*"),
        };
        let response =
            self.send(Method::PUT, &self.path(object.key), Some(condition), body).await?;
        match (response.status, response.header("etag").and_then(Version::read)) {
            (200, Some(version)) => Ok(Some(version)),
            (status, _) if s3::is_conflict(status, &element(&response.body, "Code")) => Ok(None),
            _ => Err(self.error(&response, false, Some(object))),
        }
    }

    fn path(&self, key: &str) -> String {
        let key = format!("/{}{key}", self.address.prefix);
        utf8_percent_encode(&key, RESERVED_IN_KEY).to_string()
    }

    /// Signs a request and sends it, so that it is executed at most once. `target` is the path and
    /// query within the bucket.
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
        let mut request =
            request.header("x-amz-content-sha256", hash.map_err(StoreError::not_sent)?);
        if let Some((name, value)) = header {
            request = request.header(name, value);
        }
        let request = request.body(body).map_err(StoreError::not_sent)?;

        let send = |key| self.sign_and_send(request.clone(), &target, key);
        self.credentials.send(send, is_rejection).await
    }

    async fn sign_and_send(
        &self,
        request: Request<Bytes>,
        target: &str,
        key: Arc<AccessKey>,
    ) -> Result<Response, StoreError> {
        let (mut head, body) = request.into_parts();
        let signed = self.signer.sign_request(&self.context, &mut head, Some(&key.0), None).await;
        signed.map_err(|error| {
            let cause = server_text(&error.to_string(), []);
            StoreError::refused(format!("{self}: cannot sign with these credentials: {cause}"))
                .with_kind(ErrorKind::Authentication)
        })?;

        head.uri = Uri::try_from(target).map_err(StoreError::not_sent)?;
        let request = Request::from_parts(head, body);
        let tls = self.address.tls.as_ref().map(Rotating::current);
        let mut response = self.client.send_with_tls(request, tls.as_ref()).await?;
        let token = key.0.session_token.as_deref().filter(|token| !token.is_empty());
        if response.status >= 300
            && let Some(token) = token
        {
            // Some errors quote the request.
            response.body = String::from_utf8_lossy(&response.body).replace(token, "***").into();
        }
        Ok(response)
    }

    /// Returns the error for an unexpected `response` about `object`, or else about the bucket.
    pub(crate) fn error(
        &self,
        response: &Response,
        is_read: bool,
        object: Option<Object<'_>>,
    ) -> StoreError {
        let status = response.status;
        let code = server_text(&element(&response.body, "Code"), []);
        let (kind, advice) = explain(response);
        let denied = match object {
            Some(object) if status == 403 && kind.is_none() => {
                let verb = if is_read { "read" } else { "write" };
                let record = object.record.map(|record| format!(" ({record})")).unwrap_or_default();
                format!("cannot {verb} the object {}{}{record}: ", self.address.prefix, object.key)
            }
            _ => String::new(),
        };
        let region = response.header("x-amz-bucket-region").filter(|it| *it != self.address.region);
        let region = region.map(|region| format!(", bucket region {region}")).unwrap_or_default();
        let details =
            format!("HTTP {status} {code}{region}: {}", element(&response.body, "Message"));
        let details = server_text(details.trim_end_matches([':', ' ']), []);
        let text = format!("{self}: {denied}{advice} ({details})");

        let mut error = self.statuses.error(response, is_read, text);
        let can_change = self.address.credentials.is_none() || self.address.has_password_file;
        let may_have_expired = can_change && self.credentials.has_worked();
        if (kind == Some(ErrorKind::Authentication) && may_have_expired)
            || matches!(&*code, "RequestTimeTooSkewed" | "RequestTimeout")
        {
            error = error.with_failure(RETRY);
        }
        let kind = kind.unwrap_or_else(|| error.kind());
        if !code.is_empty() {
            error = error.with_code(code);
        }
        error.with_kind(kind)
    }
}

/// Returns whether the request was not executed, and might be with other credentials.
fn is_rejection(response: &Response) -> bool {
    response.status == 403
        || (response.status < 500 && explain(response).0 == Some(ErrorKind::Authentication))
}

/// Returns the kind of an error, where the status alone does not give it, and the advice.
fn explain(response: &Response) -> (Option<ErrorKind>, &'static str) {
    use ErrorKind::{Authentication, InvalidAddress, Overloaded, UnsafeSettings};
    let code = element(&response.body, "Code");
    let names_object_lock = || element(&response.body, "Message").contains("Object Lock");
    match (response.status, &*code) {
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
        (400, code) if code == "MissingContentMD5" || names_object_lock() => (
            None,
            "Object Lock would retain every renewal: use a bucket without a default retention",
        ),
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
