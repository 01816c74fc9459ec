//! Signs requests with an account key, and detects rejections that are caused by clock skew.

use std::{
    fmt,
    time::{Duration, SystemTime},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;
use tenure_store::{ErrorKind, StoreError};
use tenure_support::http::Response as Answer;

/// The clock skew above which a rejection is blamed on the clock. It is a little below the
/// service's limit, because the response is dated slightly after the check.
const TOLERANCE: Duration = Duration::from_secs(14 * 60);

/// An account key, which signs requests. Its `Debug` text hides it.
#[derive(Clone)]
pub struct Key(Hmac<Sha256>);

impl Key {
    /// Parses a key in Base64, as the Azure portal shows it.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let bytes = BASE64_STANDARD.decode(text).ok().filter(|bytes| !bytes.is_empty())?;
        Hmac::new_from_slice(&bytes).ok().map(Self)
    }

    /// Returns the HMAC-SHA256 of `text`, in Base64.
    #[must_use]
    pub fn sign(&self, text: &str) -> String {
        BASE64_STANDARD.encode(self.0.clone().chain_update(text).finalize().into_bytes())
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key")
    }
}

/// Returns the current time for `x-ms-date`. The service allows 15 minutes of clock skew.
#[expect(clippy::disallowed_methods, reason = "it dates a signature, not a lease")]
#[must_use]
pub fn date() -> String {
    httpdate::fmt_http_date(SystemTime::now())
}

/// Returns `answer`, unless it rejects a request whose `date` was too far from the server's time.
///
/// # Errors
///
/// A temporary refusal that names the clock skew.
pub fn dated(date: &str, answer: Answer) -> Result<Answer, StoreError> {
    let server_date = answer.header("date").unwrap_or_default();
    let is_skewed = || skew(date, server_date).is_some_and(|skew| skew > TOLERANCE);
    if matches!(answer.status, 401 | 403) && is_skewed() {
        return Err(StoreError::refused_for_now(format!(
            "the service rejected the request because of clock skew: local time is {date}, server \
             time is {server_date}; correct this host's clock"
        ))
        .with_kind(ErrorKind::Authentication)
        .with_code(answer.status));
    }
    Ok(answer)
}

/// Returns the time between two HTTP dates, in either order.
fn skew(one: &str, other: &str) -> Option<Duration> {
    let one = httpdate::parse_http_date(one).ok()?;
    let other = httpdate::parse_http_date(other).ok()?;
    Some(one.duration_since(other).unwrap_or_else(|earlier| earlier.duration()))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    /// <https://learn.microsoft.com/rest/api/cosmos-db/access-control-on-cosmosdb-resources>
    #[test]
    fn signature_matches_the_published_example() {
        let key = "dsZQi3KtZmCv1ljt3VNWNm7sQUF1y5rJfC6kv5JiwvW0EndXdDku/dkKBp8/ufDToSxLzR4y+O/0H/t4bQtVNw==";
        let text = "get\ndbs\ndbs/ToDoList\nthu, 27 apr 2017 00:51:12 gmt\n\n";
        let key = Key::read(key).unwrap();
        assert_eq!(key.sign(text), "c09PEVJrgp2uQRkr934kFbTqhByc7TVr3OHyqlu+c+c=");
        assert_eq!(format!("{key:?}"), "Key");
    }

    #[test]
    fn rejection_with_a_skewed_date_is_an_error() {
        let date = "Sun, 20 Dec 2026 08:00:00 GMT";
        for (status, server_date, passes) in [
            (403, "Sun, 20 Dec 2026 08:15:01 GMT", false),
            (401, "Sun, 20 Dec 2026 07:44:59 GMT", false),
            (403, "Sun, 20 Dec 2026 08:10:00 GMT", true),
            (403, "today", true),
            (200, "Sun, 20 Dec 2020 08:00:00 GMT", true),
        ] {
            let headers = format!("server: x\ndate: {server_date}\n");
            let result = dated(date, Answer::new(status, headers, Bytes::new()));
            assert_eq!(result.is_ok(), passes, "{status} {server_date}");
        }
    }

    #[test]
    fn invalid_base64_is_not_a_key() {
        for text in ["", "secret", "====", "a b"] {
            assert!(Key::read(text).is_none(), "{text}");
        }
    }
}
