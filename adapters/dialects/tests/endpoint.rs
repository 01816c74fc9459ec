//! Tests the lock endpoint's dialect, mainly against the test vectors in `endpoint.jsonl`. The npm
//! package's client and server pass the same vectors.
//!
//! Each vector has a request, a response (JSON, or a string with the body) and the client's
//! outcome, with times in ms. The vectors marked `served` are those that a freshly started server
//! must reproduce, in the order of the file.

use core::time::Duration;

use serde_json::{Value, json};
use tenure_core::{
    Assurance, Failure, LeaseConfig, Nonce, Promise, Reply, RequestKind, Token, Waiting,
};
use tenure_dialects::endpoint::{Request, check_name, configure, proof};

const NONCE: Nonce = Nonce::from_bytes([7; 16]);

fn request_of(fields: &Value) -> Option<Request> {
    let hex = |field: &str| Nonce::from_hex(fields.get(field)?.as_str()?.as_bytes());
    let nonce = hex("nonce")?;
    let ttl = fields["ttl"].as_u64().map(Duration::from_millis);
    let kind = match fields["kind"].as_str()? {
        "acquire" => RequestKind::Acquire { nonce, term: ttl?, block: false },
        "renew" => RequestKind::Renew { nonce, term: ttl? },
        _ => RequestKind::Release { nonce },
    };
    let token = fields["token"].as_str().and_then(|text| Token::new(text.parse().ok()?));
    Request::new(hex("id")?.to_bytes(), kind, token).ok()
}

/// Describes `outcome` in the notation of the vectors.
fn describe(outcome: Result<Reply, Failure>) -> String {
    match outcome {
        Ok(Reply::Granted { token, promise: Promise::Term(ttl), .. }) => {
            format!("granted {token} {}", ttl.as_millis())
        }
        Ok(Reply::Renewed { term }) => format!("renewed {}", term.as_millis()),
        Ok(Reply::Busy { retry_after: None, holder: None }) => "busy".into(),
        Ok(Reply::Gone) => "gone".into(),
        Ok(Reply::Released) => "released".into(),
        Err(Failure::Refused { permanent: true, .. }) => "refused permanently".into(),
        Err(Failure::Refused { retry_after: Some(delay), .. }) => {
            format!("refused {}", delay.as_millis())
        }
        Err(Failure::Refused { .. }) => "refused".into(),
        Err(Failure::NotSent) => "notSent".into(),
        Err(Failure::Unknown) => "unknown".into(),
        other => format!("{other:?}"),
    }
}

#[test]
fn passes_the_vectors() {
    for line in include_str!("endpoint.jsonl").lines() {
        let vector: Value = serde_json::from_str(line).unwrap();
        let title = &vector["title"];
        let fields = &vector["request"];
        let response = &vector["response"];

        // The request is encoded as the vector shows.
        let request = request_of(fields).unwrap();
        let sent = request.body(fields["name"].as_str().unwrap()).to_string();
        assert_eq!(&serde_json::from_str::<Value>(&sent).unwrap(), fields, "{title}");

        // The response gives the expected outcome.
        let body = response.as_str().map_or_else(|| response.to_string(), String::from);
        let status = vector["status"].as_u64().unwrap().try_into().unwrap();
        let outcome = request.read(status, vector["retryAfter"].as_str(), body.as_bytes());
        assert_eq!(describe(outcome.map_err(|it| it.failure())), vector["outcome"], "{title}");

        // Some vectors also have a part of the error's message, or the proof of the grant.
        if let Some(part) = vector["message"].as_str() {
            let message = outcome.unwrap_err().to_string();
            assert!(message.contains(part), "{title}: {message}");
        }
        if let (Some(text), Ok(Reply::Granted { token, nonce, .. })) =
            (vector.get("proof"), outcome)
        {
            assert_eq!(proof(token, nonce).to_string(), *text, "{title}");
        }
    }
}

fn acquire(term: Duration) -> Request {
    let kind = RequestKind::Acquire { nonce: NONCE, term, block: false };
    Request::new(NONCE.to_bytes(), kind, None).expect("an acquire is supported")
}

#[test]
fn a_ttl_is_rounded_up() {
    let body = acquire(Duration::from_micros(1_000_001)).body("doc").to_string();
    assert!(body.ends_with(r#""ttl":1001}"#), "{body}");
}

#[test]
fn a_grant_with_an_invalid_number_has_an_unknown_outcome() {
    let read = |token: &str, ttl: Value| {
        let id = NONCE.to_string();
        let reply = json!({"tenure": 1, "id": id, "kind": "granted", "token": token, "ttl": ttl});
        let request = acquire(Duration::from_secs(1));
        request.read(200, None, reply.to_string().as_bytes()).map_err(|error| error.failure())
    };
    assert!(read("1", json!(1)).is_ok());
    for token in ["", "0", "-1", "9223372036854775808"] {
        assert_eq!(read(token, json!(1)), Err(Failure::Unknown), "{token}");
    }
    for ttl in [json!(null), json!(-1), json!(1e30)] {
        assert_eq!(read("1", ttl), Err(Failure::Unknown));
    }
}

#[test]
fn a_long_message_is_shortened() {
    // The message is cut after 500 characters, not bytes.
    let body =
        json!({"tenure": 1, "kind": "error", "code": "x", "message": "é".repeat(501)}).to_string();
    let error = acquire(Duration::from_secs(1)).read(400, None, body.as_bytes()).unwrap_err();
    assert_eq!(error.to_string(), format!("the lock endpoint said: {}… (x)", "é".repeat(500)));
}

#[test]
fn what_the_format_cannot_carry_is_refused() {
    // A name may have 1,024 bytes, and each `é` takes two.
    assert!(check_name(&"é".repeat(512)).is_ok());
    assert!(check_name(&("é".repeat(512) + "a")).is_err());

    // A renewal needs its token, and the endpoint has no watches.
    let renewal = RequestKind::Renew { nonce: NONCE, term: Duration::from_secs(1) };
    for kind in [renewal, RequestKind::Watch { nonce: NONCE }] {
        let failure = Request::new([1; 16], kind, None).unwrap_err().failure();
        assert_eq!(failure, Failure::Refused { permanent: true, retry_after: None });
    }
}

#[test]
fn a_waiter_polls_at_most_once_a_second_whatever_was_configured() {
    let session = LeaseConfig::builder().waiting(Waiting::Block).assurance(Assurance::Session);
    let config = configure(session).build().unwrap();
    assert_eq!((config.waiting(), config.assurance()), (Waiting::Poll, Assurance::Term));
    assert!(config.poll_pause().0 >= Duration::from_secs(1) && config.retry_refusals());
}
