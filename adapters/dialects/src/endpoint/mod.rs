//! Exclusive locks through a lock endpoint: `lockEndpoint()` of the npm package `tenure`.
//!
//! This is version 1 of the wire format. Send each [`Request`] as a `POST` with
//! `Content-Type: application/json`, and do not follow redirects. If no complete response arrives,
//! report [`Failure::Unknown`](tenure_core::Failure::Unknown) to the core. Tokens are comparable
//! only within one lock name.
//!
//! ```
//! use tenure_core::{Nonce, Reply, RequestKind};
//! use tenure_dialects::endpoint::Request;
//!
//! # let (random_id, nonce) = ([0x11; 16], Nonce::from_bytes([2; 16]));
//! # let post = |_| (200, br#"{"tenure":1,"id":"11111111111111111111111111111111","kind":"released"}"#);
//! let request = Request::new(random_id, RequestKind::Release { nonce }, None)?;
//! let (status, body) = post(request.body("doc:1").to_string());
//! assert_eq!(request.read(status, None, body)?, Reply::Released);
//! # Ok::<(), tenure_dialects::endpoint::Error<'static>>(())
//! ```

mod error;
mod request;

use core::{fmt, time::Duration};

use tenure_core::{Assurance, LeaseConfigBuilder, Nonce, Token, Waiting};

use self::error::Cause;
pub use self::{error::Error, request::Request};

/// Sets what an endpoint requires: leases with a TTL, at most one poll a second, and retries of
/// refused renewals and releases.
pub const fn configure(config: LeaseConfigBuilder) -> LeaseConfigBuilder {
    config
        .assurance(Assurance::Term)
        .waiting(Waiting::Poll)
        .poll_pause(Duration::from_secs(1), Duration::from_millis(1_250))
        .retry_refusals(true)
}

/// Checks that the wire format can carry a lock's name. The endpoint decides which names it allows.
///
/// # Errors
///
/// Fails if the name is longer than 1,024 bytes.
pub const fn check_name(name: &str) -> Result<(), Error<'static>> {
    if name.len() > 1_024 { Err(Error(Cause::NameTooLong)) } else { Ok(()) }
}

/// Returns the text to send with a write in place of the token, for the endpoint's `verify`.
#[must_use]
pub fn proof(token: Token, nonce: Nonce) -> impl fmt::Display {
    Proof(token, nonce)
}

struct Proof(Token, Nonce);

impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}
