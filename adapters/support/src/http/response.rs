use std::fmt::Write as _;

use bytes::Bytes;
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use hyper::{
    body::{Body as _, Incoming},
    ext::ReasonPhrase,
};

/// The largest response body, in bytes. A larger one is refused as soon as its length is known.
pub const MAX_BODY: usize = 4 << 20;

/// The largest status line and headers of a response, in bytes.
pub const MAX_HEAD: usize = 256 << 10;

/// An HTTP response.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Response {
    /// The status.
    pub status: u16,
    /// The text after the status, if it is not the standard one. Some services put their error
    /// message there.
    pub reason: String,
    /// The headers, one `name: value` on each line, with names in lower case.
    pub headers: String,
    /// The body.
    pub body: Bytes,
}

/// Why a response's body was not read.
pub(super) enum BodyError {
    TooLarge,
    Interrupted(Box<dyn std::error::Error + Send + Sync>),
}

impl Response {
    /// Creates a response with the standard reason.
    pub fn new(status: u16, headers: impl Into<String>, body: impl Into<Bytes>) -> Self {
        Self { status, reason: String::new(), headers: headers.into(), body: body.into() }
    }

    /// Returns the first value of the header `name`, which must be in lower case.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    pub(super) async fn read(response: http::Response<Incoming>) -> Result<Self, BodyError> {
        let (head, body) = response.into_parts();
        if body.size_hint().lower() > MAX_BODY as u64 {
            return Err(BodyError::TooLarge);
        }
        let mut headers = String::new();
        for (name, value) in &head.headers {
            if let Ok(value) = value.to_str() {
                let _ = writeln!(headers, "{name}: {value}");
            }
        }
        let body = Limited::new(body, MAX_BODY).collect().await.map_err(|error| {
            let too_large = error.is::<LengthLimitError>();
            if too_large { BodyError::TooLarge } else { BodyError::Interrupted(error) }
        })?;
        let reason = head.extensions.get().map(ReasonPhrase::as_bytes).unwrap_or_default();
        let reason = String::from_utf8_lossy(reason).into_owned();
        Ok(Self { status: head.status.as_u16(), reason, headers, body: body.to_bytes() })
    }
}
