use core::{fmt, time::Duration};

use tenure_core::{Failure, Nonce, Promise, Reply, RequestKind, Token};

use super::error::{Cause, Error};
use crate::json::{Json, write_text};

/// The longest `Retry-After` that is honoured, in seconds.
const MAX_RETRY_AFTER: u64 = 60;

/// One request to an endpoint. It writes the body, and reads the response.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    /// The request's ID. It is not a nonce, but has the same format.
    id: Nonce,
    nonce: Nonce,
    operation: Operation,
}

#[derive(Clone, Copy, Debug)]
enum Operation {
    Acquire { ttl_ms: u64 },
    Renew { token: Token, ttl_ms: u64 },
    Release,
}

impl Request {
    /// Creates a request. `id` must be new random bytes, also for a retry, so that a cached response
    /// is detected. `token` is that of the held lease; only a renewal uses it.
    ///
    /// # Errors
    ///
    /// Fails unless `kind` is an acquire, a release, or a renewal with a token.
    pub fn new(
        id: [u8; 16],
        kind: RequestKind,
        token: Option<Token>,
    ) -> Result<Self, Error<'static>> {
        let millis =
            |ttl: Duration| u64::try_from(ttl.as_micros()).unwrap_or(u64::MAX).div_ceil(1_000);
        let operation = match (kind, token) {
            (RequestKind::Acquire { term, .. }, _) => Operation::Acquire { ttl_ms: millis(term) },
            (RequestKind::Renew { term, .. }, Some(token)) => {
                Operation::Renew { token, ttl_ms: millis(term) }
            }
            (RequestKind::Release { .. }, _) => Operation::Release,
            _ => return Err(Error(Cause::Unsupported)),
        };
        Ok(Self { id: Nonce::from_bytes(id), nonce: kind.nonce(), operation })
    }

    /// Returns the body for the lock `name`.
    #[must_use]
    pub fn body(self, name: &str) -> impl fmt::Display {
        Body { request: self, name }
    }

    /// Reads a response of any status, with the value of its `Retry-After` header. Status 0 is a
    /// redirect whose status a browser hides.
    ///
    /// # Errors
    ///
    /// Fails if the endpoint reports an error, or if the response is not its reply to this request.
    pub fn read<'b>(
        self,
        status: u16,
        retry_after: Option<&str>,
        body: &'b [u8],
    ) -> Result<Reply, Error<'b>> {
        // A response without the field `tenure` is not from the endpoint, but from a proxy, say.
        let Some(reply) = Json::read(body).filter(|json| json.get("tenure").is_some()) else {
            // A renewal ignores `Retry-After`, because the holder must not wait beyond its lease.
            let is_renewal = matches!(self.operation, Operation::Renew { .. });
            let retry_after = if is_renewal { None } else { retry_after.and_then(delay) };
            return Err(Error(Cause::of_status(status, retry_after)));
        };

        let is_error = text(reply, "kind") == b"error";
        // The endpoint may refuse a request before it has read the ID.
        let is_early_error = is_error && reply.get("id").is_none();
        if Nonce::from_hex(text(reply, "id")) != Some(self.id) && !is_early_error {
            return Err(Error(Cause::OtherRequest));
        }
        if is_error {
            return Err(Error(reported_error(reply)));
        }
        self.decode(reply).ok_or(Error(Cause::InvalidReply))
    }

    fn decode(self, reply: Json<'_>) -> Option<Reply> {
        let number = |field| u64::try_from(reply.get(field)?.number()?).ok();
        let ttl = || number("ttl").map(Duration::from_millis);
        Some(match (self.operation, text(reply, "kind")) {
            (Operation::Acquire { .. }, b"granted") => Reply::Granted {
                nonce: self.nonce,
                token: Token::new(number("token")?)?,
                promise: Promise::Term(ttl()?),
            },
            (Operation::Acquire { .. }, b"busy") => Reply::Busy { retry_after: None, holder: None },
            (Operation::Renew { .. }, b"renewed") => Reply::Renewed { term: ttl()? },
            (Operation::Release, b"released") => Reply::Released,
            (Operation::Renew { .. } | Operation::Release, b"gone") => Reply::Gone,
            _ => return None,
        })
    }
}

/// Returns a string field, which is empty if it is missing.
fn text<'b>(reply: Json<'b>, field: &str) -> &'b [u8] {
    reply.get(field).and_then(Json::text).unwrap_or_default()
}

fn reported_error(reply: Json<'_>) -> Cause<'_> {
    let permanent = reply.get("permanent").is_some_and(Json::is_true);
    let failure = match text(reply, "failure") {
        b"refused" => Failure::Refused { permanent, retry_after: None },
        b"notSent" => Failure::NotSent,
        _ => Failure::Unknown,
    };
    let string = |field| str::from_utf8(text(reply, field)).unwrap_or_default();
    Cause::Reported { failure, code: string("code"), message: string("message") }
}

/// Reads a `Retry-After` of at least one second, and rounds it up. A date is ignored.
fn delay(header: &str) -> Option<Duration> {
    let header = header.trim_ascii();
    let (whole, fraction) = header.split_once(['.']).unwrap_or((header, ""));
    let number = |digits: &str| {
        digits.chars().try_fold(0_u64, |sum, digit| {
            Some(sum.saturating_mul(10).saturating_add(digit.to_digit(10)?.into()))
        })
    };
    let seconds = number(whole).filter(|seconds| *seconds > 0)?;
    let round_up = number(fraction)?.min(1);
    Some(Duration::from_secs(seconds.saturating_add(round_up).min(MAX_RETRY_AFTER)))
}

struct Body<'n> {
    request: Request,
    name: &'n str,
}

impl fmt::Display for Body<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Request { id, nonce, operation } = self.request;
        write!(f, r#"{{"tenure":1,"id":"{id}","name":"#)?;
        write_text(f, self.name.as_bytes())?;
        match operation {
            Operation::Acquire { ttl_ms } => {
                write!(f, r#","kind":"acquire","nonce":"{nonce}","ttl":{ttl_ms}}}"#)
            }
            Operation::Renew { token, ttl_ms } => {
                write!(f, r#","kind":"renew","nonce":"{nonce}","token":"{token}","ttl":{ttl_ms}}}"#)
            }
            Operation::Release => write!(f, r#","kind":"release","nonce":"{nonce}"}}"#),
        }
    }
}
