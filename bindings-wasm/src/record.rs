//! Operations on stores of compare-and-swap records: Cloudflare D1 and R2.
//!
//! JavaScript keeps the clock. Each record comes with its age, so the current time is always 0
//! here.

use alloc::{
    string::{String, ToString as _},
    vec,
    vec::Vec,
};
use core::time::Duration;

use tenure_core::{Instant, Leader as Leading, Reply, RequestKind as Request, Token};
use tenure_dialects::record::{
    self, Answer, DialectError, Document, Id, Operation, Record, Seen, Step, Version, fence,
    leader::Value, s3::ObjectKey, sqlite,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    conversation::{Exchange, FenceOffer, Stop, dialect},
    js::{
        convert::{Bytes, ToJs as _},
        declare::js_struct,
    },
    leaders::{LeaderRecord, Proclamation, published},
    vocabulary::Micros,
};

const NOW: Instant = Instant::from_micros(0);

js_struct! {
    /// Reads a record, or writes `document` if the record has `version`. No version means that it
    /// must not exist. `id` names a row, and `key` an object.
    struct RecordMessage: ToJs {
        id: String, key: String, document: Option<String>, version: Option<String>
    }
}

js_struct! {
    /// A record that was read or written, and its minimum age.
    struct StoredRecord: FromJs { version: String, document: Bytes, age: Micros }
}

js_struct! {
    /// `known` is the record as this client last saw it.
    struct RecordLock: FromJs { lock: String, request: Request, known: Option<StoredRecord> }
}

/// There is no answer for a missing record, or for a write whose condition was false.
type Records = Exchange<RecordMessage, Option<StoredRecord>>;

dialect! {
    /// Runs a lock request.
    fn record_lock(
        question: RecordLock,
        exchange: Exchange<RecordMessage, Option<StoredRecord>>,
    ) -> Result<Reply, Stop> {
        let RecordLock { lock, request, known } = question;
        let id = Id::of_lock(lock.as_bytes());
        let name = id.is_hashed().then_some(lock.as_bytes());
        let seen = known.and_then(|known| known.seen().ok());
        let (mut conversation, mut step) = record::start(request, seen, NOW);
        loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(outcome) => return outcome.map_err(failed),
            };
            let (answer, _) = send(id, operation, name, None, exchange)
                .map_err(|stop| stop.interrupted(|failure| conversation.interrupted(failure)))?;
            step = conversation.next(answer, NOW);
        }
    }

    /// Returns whether a lock is held.
    fn record_taken(
        lock: String,
        exchange: Exchange<RecordMessage, Option<StoredRecord>>,
    ) -> Result<bool, Stop> {
        let id = Id::of_lock(lock.as_bytes());
        let (answer, _) = send(id, Operation::Read, None, None, exchange)?;
        let Answer::Found(record, version, age) = answer else { return Ok(false) };
        Ok(Seen::at(NOW, record, version, age).remaining(NOW).is_some())
    }

    /// Installs a token in a fence. If the token is stale, returns the fence's higher token.
    fn record_fence(
        question: FenceOffer,
        exchange: Exchange<RecordMessage, Option<StoredRecord>>,
    ) -> Result<Option<Token>, Stop> {
        let id = Id::of_fence(question.resource.as_bytes());
        let (mut check, mut step) = fence::install(question.token);
        loop {
            match step {
                Step::Send(operation) => {
                    let (answer, _) = send(id, operation, None, None, exchange)?;
                    step = check.next(answer);
                }
                Step::Done(outcome) => {
                    let decision = outcome.map_err(failed)?;
                    return Ok(decision.err().map(|stale| stale.highest));
                }
            }
        }
    }

    /// Publishes a leader's value. Fails unless it holds the lock and no later value is stored.
    fn record_proclaim(
        question: Proclamation,
        exchange: Exchange<RecordMessage, Option<StoredRecord>>,
    ) -> Result<(), Stop> {
        let Proclamation { lock, leader, value } = question;
        let is_leader = remaining(&lock, leader, exchange)?.is_some();
        published(is_leader)?;

        let id = Id::of_leader(lock.as_bytes());
        let record = Record { token: Some(leader.token), holder: None };
        let value = Value { leader, bytes: value.as_bytes() };
        // Repeat the compare-and-swap until no other write comes between the read and the write.
        loop {
            let (answer, body) = send(id, Operation::Read, None, None, exchange)?;
            let mut buffer = vec![0; body.len()];
            let stored = Value::read(&body, &mut buffer);
            let is_superseded = stored.is_some_and(|stored| stored.is_after(leader));
            published(!is_superseded)?;

            let write = match answer {
                Answer::Found(_, version, _) => Operation::Replace(record, version),
                Answer::Missing | Answer::Written(_) | Answer::Changed | Answer::Failed(_) => {
                    Operation::Create(record)
                }
            };
            if let (Answer::Written(_), _) = send(id, write, None, Some(value), exchange)? {
                return Ok(());
            }
        }
    }

    /// Returns the current leader and its value, if there is one.
    fn record_look(
        lock: String,
        exchange: Exchange<RecordMessage, Option<StoredRecord>>,
    ) -> Result<Option<LeaderRecord>, Stop> {
        // The value is read first: if its leader holds the lock afterwards, it was current.
        let id = Id::of_leader(lock.as_bytes());
        let (_, body) = send(id, Operation::Read, None, None, exchange)?;
        let mut buffer = vec![0; body.len()];
        let Some(Value { leader, bytes }) = Value::read(&body, &mut buffer) else {
            return Ok(None);
        };

        let remaining = remaining(&lock, leader, exchange)?;
        if remaining.is_none() {
            return Ok(None);
        }
        Ok(Some(LeaderRecord { leader, remaining, value: Bytes(bytes.into()) }))
    }
}

/// Returns the ID of the fence of `resource`.
#[wasm_bindgen]
pub fn record_fence_id(resource: &str) -> JsValue {
    Id::of_fence(resource.as_bytes()).to_string().to_js()
}

/// Returns SQLite's statements `SCHEMA`, `READ`, `CREATE`, `REPLACE` and `ADMIT`.
#[wasm_bindgen]
pub fn sqlite_statements() -> JsValue {
    let texts = [sqlite::SCHEMA, sqlite::READ, sqlite::CREATE, sqlite::REPLACE, sqlite::ADMIT];
    texts.iter().map(|&text| String::from(text)).collect::<Vec<_>>().to_js()
}

/// Returns how long `leader` may still hold the lock, or `None` if it does not.
#[inline(never)]
fn remaining(
    lock: &str,
    leader: Leading,
    exchange: &mut Records,
) -> Result<Option<Duration>, Stop> {
    let (answer, _) = send(Id::of_lock(lock.as_bytes()), Operation::Read, None, None, exchange)?;
    let Answer::Found(record, version, age) = answer else { return Ok(None) };
    let is_holder = record.holder.is_some_and(|holder| holder.nonce == leader.nonce);
    if !is_holder {
        return Ok(None);
    }
    Ok(Seen::at(NOW, record, version, age).remaining(NOW))
}

/// Executes an operation, and returns the answer and the record's body.
#[inline(never)]
fn send(
    id: Id<'_>,
    operation: Operation,
    name: Option<&[u8]>,
    value: Option<Value<'_>>,
    exchange: &mut Records,
) -> Result<(Answer, Vec<u8>), Stop> {
    let (record, version) = match &operation {
        Operation::Read => (None, None),
        Operation::Create(record) => (Some(*record), None),
        Operation::Replace(record, version) => (Some(*record), Some(version.as_str())),
    };
    let writes = operation.writes();
    let stored = exchange.send(|| RecordMessage {
        id: id.to_string(),
        key: ObjectKey(id).to_string(),
        document: record.map(|record| Document { record, writes, name, value }.to_string()),
        version: version.map(String::from),
    })?;

    let Some(stored) = stored else {
        let answer = if record.is_some() { Answer::Changed } else { Answer::Missing };
        return Ok((answer, Vec::new()));
    };
    let seen = stored.seen().map_err(failed)?;
    let answer = match record {
        Some(_) => Answer::Written(seen.version()),
        None => Answer::Found(seen.record(), seen.version(), stored.age),
    };
    Ok((answer, stored.document.0))
}

impl StoredRecord {
    #[inline(never)]
    fn seen(&self) -> Result<Seen, DialectError> {
        let (record, writes) = Document::read(&self.document.0).ok_or(DialectError::NoRecord)?;
        let version = Version::read(&self.version).ok_or(DialectError::Nonsense)?;
        Ok(Seen::at(NOW, record, version.with_writes(writes), self.age))
    }
}

#[inline(never)]
fn failed(error: DialectError) -> Stop {
    Stop::failed(error.failure(), &error)
}
