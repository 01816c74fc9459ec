//! Fuzzes the dialect of the HTTP endpoint.

use std::time::Duration;

use serde_json::Value;
use tenure_core::{Nonce, Reply, RequestKind, Token};
use tenure_dialects::endpoint::Request;

/// The ID of every request.
const ID: Nonce = Nonce::from_bytes([0x11; 16]);
const TOO_MANY_REQUESTS: u16 = 429;

/// Checks that any name gives valid JSON, that a response is accepted only if it has the request's
/// ID and fits its kind, and that every error is safe to print.
pub(crate) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let nonce = Nonce::from_bytes([2; 16]);
    let term = Duration::from_secs(30);
    for kind in [
        RequestKind::Acquire { nonce, term, block: false },
        RequestKind::Renew { nonce, term },
        RequestKind::Release { nonce },
    ] {
        // Use the input as the lock's name.
        let request = Request::new(ID.to_bytes(), kind, Some(Token::MAX)).expect("supported");
        let body: Value = serde_json::from_str(&request.body(&text).to_string()).expect("JSON");
        assert_eq!(body["name"], *text);

        // Use the input as the response's body and as its `Retry-After`, which this status has.
        match request.read(TOO_MANY_REQUESTS, Some(&text), bytes) {
            Ok(reply) => assert!(answers(kind, reply) && text.contains(&ID.to_string())),
            Err(error) => assert!(!error.to_string().contains(char::is_control)),
        }
    }
}

/// Returns whether `reply` is a possible reply to a request of this kind.
fn answers(kind: RequestKind, reply: Reply) -> bool {
    matches!(
        (kind, reply),
        (RequestKind::Acquire { .. }, Reply::Granted { .. } | Reply::Busy { .. })
            | (RequestKind::Renew { .. }, Reply::Renewed { .. } | Reply::Gone)
            | (RequestKind::Release { .. }, Reply::Released | Reply::Gone)
    )
}
