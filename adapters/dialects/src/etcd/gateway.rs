//! etcd's JSON gateway, where each [`Operation`] is a `POST` to its own path.
//!
//! See <https://etcd.io/docs/v3.5/dev-guide/api_grpc_gateway/>. Keys and values are Base64, and
//! 64-bit numbers are quoted. A keep-alive or a watch responds with one object per line. The
//! conversation needs the first line; each later line of a watch is a wake-up hint.

use core::fmt::{self, Display};

use super::{
    Answer, Bytes, Compare, KeyValue, Operation, Property, Range, Relation, Txn, TxnOp,
    layout::Place,
};
use crate::json::{Decoder, Encoded, Json};

/// The limit on the total size of the decoded keys and values in one response.
const MAX_DECODED_LEN: usize = 8 * 1024;

/// The gRPC status code `UNKNOWN`.
const UNKNOWN_CODE: u32 = 2;

/// Returns the path to `POST` to.
#[must_use]
pub const fn path(operation: &Operation<'_>) -> &'static str {
    match operation {
        Operation::Grant { .. } => "/v3/lease/grant",
        Operation::TimeToLive { .. } => "/v3/lease/timetolive",
        Operation::KeepAlive { .. } => "/v3/lease/keepalive",
        Operation::Revoke { .. } => "/v3/lease/revoke",
        Operation::Range(_) => "/v3/kv/range",
        Operation::Txn(_) => "/v3/kv/txn",
        Operation::Watch { .. } => "/v3/watch",
    }
}

/// Returns the body to `POST`.
#[must_use]
pub const fn body<'o, 'a>(operation: &'o Operation<'a>) -> Body<'o, 'a> {
    Body(operation)
}

/// A request body, written through [`Display`].
#[derive(Clone, Copy, Debug)]
pub struct Body<'o, 'a>(&'o Operation<'a>);

impl Display for Body<'_, '_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Operation::Grant { lease, ttl } => {
                write!(f, r#"{{"ID":"{}","TTL":"{ttl}"}}"#, lease.get())
            }
            Operation::TimeToLive { lease }
            | Operation::KeepAlive { lease }
            | Operation::Revoke { lease } => write!(f, r#"{{"ID":"{}"}}"#, lease.get()),
            Operation::Range(range) => write_range(f, range),
            Operation::Txn(txn) => write_txn(f, txn),
            Operation::Watch { key } => {
                write!(f, r#"{{"create_request":{{"key":{},"filters":["NOPUT"]}}}}"#, bytes(key))
            }
        }
    }
}

/// Parses the response to `operation` and passes it to `handle`. `body` is the response body,
/// whatever the HTTP status, or the first line of a stream.
pub fn read<R>(operation: &Operation<'_>, body: &[u8], handle: impl FnOnce(Answer<'_>) -> R) -> R {
    let Some(json) = Json::read(body) else { return handle(GARBLED) };
    if let Some((code, message)) = error(json) {
        return handle(Answer::Error { code, message });
    }

    // A stream wraps each message in `result`.
    let json = json.get("result").unwrap_or(json);
    let Some(header) = json.get("header") else { return handle(GARBLED) };

    let number = |name| json.get(name).and_then(Json::number).unwrap_or(0);
    let flag = |name| json.get(name).is_some_and(Json::is_true);
    match operation {
        Operation::Grant { .. } => handle(Answer::Granted { id: number("ID"), ttl: number("TTL") }),
        Operation::TimeToLive { .. } => {
            handle(Answer::Left { ttl: number("TTL"), granted_ttl: number("grantedTTL") })
        }
        Operation::KeepAlive { .. } => {
            handle(Answer::KeptAlive { id: number("ID"), ttl: number("TTL") })
        }
        Operation::Revoke { .. } => handle(Answer::Revoked),
        Operation::Watch { .. } if flag("created") && !flag("canceled") => handle(Answer::Watching),
        Operation::Range(range) => {
            let mut buffer = [0; MAX_DECODED_LEN];
            let Some(found) = first_entry(json, &range.key, &mut Decoder(&mut buffer)) else {
                return handle(GARBLED);
            };
            handle(Answer::Txn { succeeded: true, revision: 0, found: &[found.as_slice()] })
        }
        Operation::Txn(txn) => {
            let Some(
                TxnOp::Range(Range { key, .. }) | TxnOp::Put { key, .. } | TxnOp::Delete { key },
            ) = txn.success().next()
            else {
                return handle(GARBLED);
            };
            let mut buffer = [0; MAX_DECODED_LEN];
            let mut decoder = Decoder(&mut buffer);
            let mut reads = json
                .get("responses")
                .into_iter()
                .flat_map(Json::items)
                .filter_map(|response| response.get("response_range"))
                .map(|range| first_entry(range, key, &mut decoder));

            // A transaction has at most two reads. `Some(None)` is a malformed one.
            let first = reads.next();
            let second = reads.next();
            if matches!((first, second), (Some(None), _) | (_, Some(None))) {
                return handle(GARBLED);
            }

            let found = [first, second].map(|read| read.flatten().flatten());
            let lists = found.each_ref().map(Option::as_slice);
            let count = usize::from(first.is_some()).saturating_add(usize::from(second.is_some()));
            handle(Answer::Txn {
                succeeded: flag("succeeded"),
                revision: header.get("revision").and_then(Json::number).unwrap_or(0),
                found: lists.get(..count).unwrap_or_default(),
            })
        }
        Operation::Watch { .. } => handle(GARBLED),
    }
}

/// Stands for a malformed response. No rule matches it, so the request's outcome is unknown.
const GARBLED: Answer<'static> = Answer::Error { code: UNKNOWN_CODE, message: "" };

/// Returns the code and the message of an error. A stream nests them in `error`. Otherwise they are
/// at the top level, beside a string `error` up to etcd 3.5 and alone from 3.6.
pub(super) fn error(json: Json<'_>) -> Option<(u32, &str)> {
    let inner = match json.get("error") {
        Some(error) if error.text().is_none() => error,
        Some(_) => json,
        None => json.get("code").map(|_| json)?,
    };
    let code = inner.get("code").or_else(|| inner.get("grpc_code")).and_then(Json::number);
    let message = inner.get("message").and_then(Json::text).unwrap_or_default();
    let code = code.and_then(|code| u32::try_from(code).ok()).unwrap_or(UNKNOWN_CODE);
    Some((code, str::from_utf8(message).unwrap_or_default()))
}

/// Decodes one key of a read: the first entry of the lock's queue, or else the first key. Any
/// number of other keys may precede that entry, such as those of locks with longer names.
///
/// The outer `None` means that the key is malformed or too long. That must not read as no key,
/// which would mean that the lock is free.
fn first_entry<'s>(
    range: Json<'_>,
    requested: &Bytes<'_>,
    decoder: &mut Decoder<'s>,
) -> Option<Option<KeyValue<'s>>> {
    let [lock, _] = requested.parts();
    let all = || range.get("kvs").into_iter().flat_map(Json::items);
    let is_place = |json: &Json<'_>| {
        let key = json.get("key").and_then(|key| Decoder(decoder.0).decode(key));
        key.is_some_and(|key| Place::read(lock, key).is_some())
    };
    let Some(json) = all().find(is_place).or_else(|| all().next()) else { return Some(None) };
    let number = |name| json.get(name).and_then(Json::number).unwrap_or(0);
    Some(Some(KeyValue {
        key: decoder.decode(json.get("key")?)?,
        value: json.get("value").and_then(|value| decoder.decode(value)).unwrap_or_default(),
        create_revision: number("create_revision"),
        mod_revision: number("mod_revision"),
        lease: number("lease"),
    }))
}

fn write_txn(f: &mut fmt::Formatter<'_>, txn: &Txn<'_>) -> fmt::Result {
    f.write_str(r#"{"compare":["#)?;
    if let Some(compare) = &txn.compare {
        write_compare(f, compare)?;
    }
    f.write_str(r#"],"success":["#)?;
    write_ops(f, txn.success())?;
    f.write_str(r#"],"failure":["#)?;
    write_ops(f, txn.failure())?;
    f.write_str("]}")
}

fn write_compare(f: &mut fmt::Formatter<'_>, compare: &Compare<'_>) -> fmt::Result {
    let relation = match compare.relation {
        Relation::Equal => "EQUAL",
        Relation::Greater => "GREATER",
        Relation::Less => "LESS",
    };
    write!(f, r#"{{"key":{},"result":"{relation}","#, bytes(&compare.key))?;
    match &compare.with {
        Property::CreateRevision(revision) => {
            write!(f, r#""target":"CREATE","create_revision":"{revision}"}}"#)
        }
        Property::ModRevision(revision) => {
            write!(f, r#""target":"MOD","mod_revision":"{revision}"}}"#)
        }
        Property::Value(value) => write!(f, r#""target":"VALUE","value":{}}}"#, bytes(value)),
    }
}

fn write_ops<'a>(
    f: &mut fmt::Formatter<'_>,
    ops: impl Iterator<Item = &'a TxnOp<'a>>,
) -> fmt::Result {
    for (at, op) in ops.enumerate() {
        if at > 0 {
            f.write_str(",")?;
        }
        match op {
            TxnOp::Range(range) => {
                f.write_str(r#"{"request_range":"#)?;
                write_range(f, range)?;
            }
            TxnOp::Put { key, value, lease } => {
                let key = bytes(key);
                let value = bytes(value);
                let lease = lease.map_or(0, |lease| lease.get());
                write!(f, r#"{{"request_put":{{"key":{key},"value":{value},"lease":"{lease}"}}"#)?;
            }
            TxnOp::Delete { key } => {
                write!(f, r#"{{"request_delete_range":{{"key":{}}}"#, bytes(key))?;
            }
        }
        f.write_str("}")?;
    }
    Ok(())
}

fn write_range(f: &mut fmt::Formatter<'_>, range: &Range<'_>) -> fmt::Result {
    let order = if range.latest_first { "DESCEND" } else { "ASCEND" };
    write!(f, r#"{{"key":{},"sort_target":"CREATE","sort_order":"{order}""#, bytes(&range.key))?;
    if let Some(end) = &range.end {
        write!(f, r#","range_end":{}"#, bytes(end))?;
    }
    for (name, revision) in [("min_create_revision", range.from), ("max_create_revision", range.to)]
    {
        if let Some(revision) = revision {
            write!(f, r#","{name}":"{revision}""#)?;
        }
    }
    write!(f, r#","limit":"{}","keys_only":{}}}"#, u8::from(range.one), range.keys_only)
}

fn bytes<'a>(bytes: &'a Bytes<'_>) -> impl Display + 'a {
    let [prefix, suffix] = bytes.parts();
    Encoded(prefix.iter().chain(suffix))
}

#[cfg(test)]
mod tests {
    use alloc::{format, string::ToString as _};
    use core::time::Duration;

    use tenure_core::{Failure, Leader, Nonce, Promise, Reply, RequestKind, Token};

    use super::{super::*, *};

    const NONCE: Nonce = Nonce::from_bytes([7; 16]);

    fn enqueue() -> (Conversation<'static>, Operation<'static>) {
        let request = RequestKind::Enqueue { nonce: NONCE, term: Duration::from_secs(5) };
        let (conversation, step) = start(b"nightly", request, ReusableLease::own(NONCE));
        (conversation, sent(step))
    }

    fn sent<R>(step: Step<'_, R>) -> Operation<'_> {
        let Step::Send(operation) = step else { panic!("nothing to send") };
        operation
    }

    #[test]
    fn a_lock_is_taken_in_two_posts() {
        let (mut conversation, grant) = enqueue();
        assert_eq!(path(&grant), "/v3/lease/grant");
        assert_eq!(body(&grant).to_string(), r#"{"ID":"506381209866536711","TTL":"5"}"#);

        let granted = br#"{"header":{"revision":"9"},"ID":"506381209866536711","TTL":"5"}"#;
        let txn = sent(read(&grant, granted, |answer| conversation.next(answer)));
        assert_eq!(path(&txn), "/v3/kv/txn");
        let text = body(&txn).to_string();
        assert!(Json::read(text.as_bytes()).is_some(), "{text}");
        // nightly/707070707070707
        let key = r#""key":"bmlnaHRseS83MDcwNzA3MDcwNzA3MDc=""#;
        assert!(text.starts_with(&[r#"{"compare":[{"#, key].concat()), "{text}");

        let first = br#"{"header":{"revision":"34"},"succeeded":true,"responses":[
            {"response_put":{}},
            {"response_range":{"kvs":[{"key":"bmlnaHRseS83MDcwNzA3MDcwNzA3MDc=","create_revision":"34"}]}}]}"#;
        let Step::Done(reply) = read(&txn, first, |answer| conversation.next(answer)) else {
            panic!("not done")
        };
        let promise = Promise::Term(Duration::from_secs(5));
        let token = Token::new(34).unwrap();
        assert_eq!(reply, Ok(Reply::Granted { nonce: NONCE, token, promise }));
    }

    #[test]
    fn keys_of_other_locks_are_skipped() {
        let request = RequestKind::Claim { nonce: NONCE, term: Duration::from_secs(5) };
        let claim = sent(start(b"nightly", request, ReusableLease::own(NONCE)).1);
        let key = |key: &[u8]| format!(r#"{{"key":{}}}"#, Encoded(key.iter()));
        let others = [key(b"nightly/more/7"), ",".into()].concat().repeat(1000);
        let first = key(b"nightly/7");
        let text = format!(
            r#"{{"header":{{}},"responses":[{{"response_range":{{"kvs":[{others}{first}]}}}}]}}"#
        );
        read(&claim, text.as_bytes(), |answer| {
            let Answer::Txn { found: &[&[first]], .. } = answer else { panic!("{answer:?}") };
            assert_eq!(first.key, b"nightly/7");
        });
    }

    #[test]
    fn an_error_is_read_from_either_form() {
        let (_, operation) = enqueue();
        for text in [
            &br#"{"error":"no","message":"no","code":7}"#[..],
            br#"{"error":{"grpc_code":7,"message":"no"}}"#,
        ] {
            read(&operation, text, |answer| {
                assert_eq!(answer, Answer::Error { code: 7, message: "no" });
            });
        }
        for text in [&b""[..], b"<html>"] {
            read(&operation, text, |answer| assert_eq!(answer, GARBLED));
        }
    }

    #[test]
    fn errors_of_etcd_3_6_are_read() {
        let (_, operation) = enqueue();
        for text in [
            &br#"{"code":7,"message":"no"}"#[..],
            br#"{"code":7, "message":"no", "details":[]}"#,
            // From a stream.
            br#"{"error":{"code":7,"message":"no"}}"#,
        ] {
            read(&operation, text, |answer| {
                assert_eq!(answer, Answer::Error { code: 7, message: "no" });
            });
        }
        // A proxy's own error is no proof that etcd did not execute the request.
        for text in [&br#"{"message":"Forbidden"}"#[..], br#"{"code":502,"message":"no"}"#] {
            let step = read(&operation, text, |answer| enqueue().0.next(answer));
            assert!(matches!(step, Step::Done(Err(why)) if why.failure() == Failure::Unknown));
        }
    }

    #[test]
    fn releasing_an_expired_lease_on_etcd_3_6_reports_gone() {
        let request = RequestKind::Release { nonce: NONCE };
        let (mut conversation, step) = start(b"nightly", request, ReusableLease::own(NONCE));
        let no_key = br#"{"header":{"revision":"9"}}"#;
        let step = read(&sent(step), no_key, |answer| conversation.next(answer));
        let expired = br#"{"code":5,"message":"etcdserver: requested lease not found"}"#;
        let step = read(&sent(step), expired, |answer| conversation.next(answer));
        assert!(matches!(step, Step::Done(Ok(Reply::Gone))), "{step:?}");
    }

    #[test]
    fn a_proclamation_keeps_the_key_on_its_lease_on_etcd_3_7() {
        let leader = Leader { nonce: NONCE, token: Token::new(34).unwrap(), edition: 1 };
        let (mut proclaim, step) = leader::proclaim(b"nightly", leader, LeaseId::of(NONCE), b"a");
        // A keys-only read is answered from the index, which does not know the lease.
        let own = br#"{"header":{"revision":"34"},"count":"1","kvs":[{"version":"1",
            "key":"bmlnaHRseS83MDcwNzA3MDcwNzA3MDc=","create_revision":"34","mod_revision":"34"}]}"#;
        let put = sent(read(&sent(step), own, |answer| proclaim.next(answer)));
        let text = body(&put).to_string();
        assert!(text.contains(r#""lease":"506381209866536711""#), "{text}");
    }

    #[test]
    fn a_watch_that_etcd_cancels_at_once_is_an_error() {
        let watch = Operation::Watch { key: key(b"nightly", LeaseId::of(NONCE)) };
        let canceled = br#"{"result":{"header":{},"watch_id":"-1","created":true,"canceled":true,
            "cancel_reason":"rpc error: code = PermissionDenied desc = etcdserver: permission denied"}}"#;
        read(&watch, canceled, |answer| assert_eq!(answer, GARBLED));
        let created = br#"{"result":{"header":{},"created":true}}"#;
        read(&watch, created, |answer| assert_eq!(answer, Answer::Watching));
    }

    #[test]
    fn malformed_responses_do_not_panic() {
        let request = RequestKind::Claim { nonce: NONCE, term: Duration::from_secs(5) };
        let claim = sent(start(b"nightly", request, ReusableLease::own(NONCE)).1);
        let text =
            br#"{"header":{},"responses":[{"response_range":{"kvs":[{"key":"AA=="},{"key":1}]}}]}"#;
        for end in 0..=text.len() {
            read(&claim, &text[..end], |_| ());
        }
        read(&claim, text, |answer| {
            let Answer::Txn { found: &[found], .. } = answer else { panic!("{answer:?}") };
            assert_eq!(found.len(), 1);
        });
    }
}
