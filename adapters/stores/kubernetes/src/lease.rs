//! Converts between Tenure's records and Lease objects of `coordination.k8s.io/v1`.
//!
//! A *record* holds a lock, a fence, a leader's value or a holder's description. A lock's holder,
//! TTL and token are in the Lease's `spec`, where client-go's leader election keeps them. The token
//! is `leaseTransitions` plus one. All other data is a JSON document in one annotation.

use std::time::Duration;

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tenure_core::{Nonce, Token};
use tenure_dialects::record::{Document, age_between};
use tenure_store::LockName;
use tenure_support::record::{Holder, Key, Record, Stored, Version, Write};

use crate::name::lease_name;

const ANNOTATION: &str = "tenure-record";

/// Separates the host from the nonce in the `holderIdentity` of a Tenure client.
const MARK: &str = "_tenure-";

/// The TTL in seconds of a holder that recorded none. It is client-go's default.
const DEFAULT_SECONDS: u64 = 15;

/// Returns the version of `lease`, with its write counter.
pub(crate) fn version(lease: &Value) -> Option<Version> {
    let writes = Document::read(document(lease)).map_or(0, |(_, writes)| writes);
    Some(Version::read(lease["metadata"]["resourceVersion"].as_str()?)?.with_writes(writes))
}

/// Reads the record `key` from `lease`, which the server returned at `date`.
pub(crate) fn decode(key: Key<'_>, lease: &Value, date: &str) -> Option<Stored> {
    let version = version(lease)?;
    let spec = &lease["spec"];
    if !matches!(key, Key::Lock(_)) {
        let (record, _) = Document::read(document(lease))?;
        return Some(Stored::new(record, version).with_value_of(document(lease)));
    }

    let token = Token::new(spec["leaseTransitions"].as_u64().unwrap_or(0).checked_add(1)?);
    let identity = spec["holderIdentity"].as_str().unwrap_or_default();
    if identity.is_empty() {
        return Some(Stored::new(Record { token, holder: None }, version));
    }

    // Another program's identity has no nonce, so one is derived from its hash.
    let own = identity.rsplit_once(MARK);
    let own = own.and_then(|(host, nonce)| Some((host, Nonce::from_hex(nonce.as_bytes())?)));
    let (holder, nonce) = match own {
        Some(own) => own,
        None => (identity, Nonce::from_bytes(*Sha256::digest(identity).first_chunk()?)),
    };

    let seconds = spec["leaseDurationSeconds"].as_u64().unwrap_or(DEFAULT_SECONDS);
    let record =
        Record { token, holder: Some(Holder { nonce, term: Duration::from_secs(seconds) }) };
    let stored = Stored::new(record, version).with_holder(holder.to_owned(), own.is_none());
    Some(stored.with_age(age_between(last_written(lease).unwrap_or_default(), date)))
}

/// Returns the name of the lock that `lease` keeps, or `None` if it keeps another record.
pub(crate) fn lock_name(lease: &Value) -> Option<LockName> {
    let actual_name = lease["metadata"]["name"].as_str()?;
    let mut buffer = vec![0; document(lease).len()];
    let name = Document::read_name(document(lease), &mut buffer).unwrap_or(actual_name.as_bytes());
    let lock = LockName::new(name).ok()?;
    (lease_name(Key::Lock(name)) == actual_name).then_some(lock)
}

/// Applies `write` to the `current` Lease, whose other fields stay, or to a new one. Returns `None`
/// if the token does not fit.
pub(crate) fn encode(
    write: &Write<'_>,
    current: Option<Value>,
    host: &str,
    now: Timestamp,
) -> Option<Value> {
    let name = lease_name(write.key);
    let mut lease = current.unwrap_or_else(|| {
        let labels = json!({ "app.kubernetes.io/managed-by": "tenure" });
        let metadata = json!({ "name": name, "labels": labels });
        json!({ "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata })
    });

    let mut document = write.document();
    if let Key::Lock(lock) = write.key {
        // Leave the holder and token out of the document: other programs change only the spec, so a
        // copy would go stale.
        document.record = Record::default();
        document.name = Some(lock).filter(|lock| *lock != name.as_bytes());
        update_spec(
            lease.as_object_mut()?.entry("spec").or_insert(json!({})),
            write.record,
            host,
            now,
        )?;
    }

    // The `uid` stays: without it, a PUT would recreate a deleted Lease.
    let metadata = lease.get_mut("metadata")?.as_object_mut()?;
    metadata.remove("managedFields");
    let annotations = metadata.entry("annotations").or_insert(json!({})).as_object_mut()?;
    annotations.insert(ANNOTATION.into(), document.to_string().into());
    Some(lease)
}

/// Writes the token, holder and TTL of `record` to `spec`. Returns `None` if the token does not fit
/// or `spec` is not an object.
fn update_spec(spec: &mut Value, record: Record, host: &str, now: Timestamp) -> Option<()> {
    let spec = spec.as_object_mut()?;
    let transitions = i32::try_from(record.token.map_or(0, |token| token.get() - 1)).ok()?;
    spec.insert("leaseTransitions".into(), transitions.into());
    let Some(Holder { nonce, term }) = record.holder else {
        spec.insert("holderIdentity".into(), "".into());
        return Some(());
    };

    let identity = Value::from(format!("{host}{MARK}{nonce}"));
    let mut renewed = now;
    let previous_identity = spec.insert("holderIdentity".into(), identity.clone());
    if previous_identity == Some(identity) {
        // client-go sees a renewal only if this time, cut to whole seconds, has changed.
        let previous = spec.get("renewTime").and_then(|time| time.as_str()?.parse().ok());
        let next = previous.unwrap_or(now).checked_add(SignedDuration::from_secs(1));
        renewed = next.map_or(now, |next| next.max(now));
    } else {
        spec.insert("acquireTime".into(), format!("{now:.6}").into());
    }
    spec.insert("renewTime".into(), format!("{renewed:.6}").into());
    // The TTL is rounded up to whole seconds.
    let seconds = term.as_secs() + u64::from(term.subsec_nanos() > 0);
    spec.insert("leaseDurationSeconds".into(), seconds.into());
    Some(())
}

/// Returns Tenure's annotation, which is empty if the Lease has none.
fn document(lease: &Value) -> &[u8] {
    lease["metadata"]["annotations"][ANNOTATION].as_str().unwrap_or_default().as_bytes()
}

/// Returns the server's time of the last change. `renewTime` is not used for that, because it comes
/// from a client's clock.
fn last_written(lease: &Value) -> Option<&str> {
    let managers = lease["metadata"]["managedFields"].as_array()?.iter();
    // These times all have the same form, so they sort as text.
    managers.map(|manager| manager["time"].as_str()).collect::<Option<Vec<_>>>()?.into_iter().max()
}
