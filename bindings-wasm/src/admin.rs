//! Operators' requests on Redis and PostgreSQL: who holds a lock, holders' records, and breaking a
//! lock. A *record* is the text with which a holder describes itself.
//!
//! [`crate::conversation`] explains the `question` and the `exchange` of each function.

use alloc::{string::String, vec::Vec};

use tenure_core::{Instant, Nonce, RequestKind, Token};
use tenure_dialects::{
    postgres::{admin::LEASES, attempt::read as read_attempt, lease, shared},
    readers::ReaderList,
    redis::{Answer, Arg, Ask, Namespace, admin, attempt, is_reserved, queue},
    sql::{AdminStatements, Key, Statement},
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    conversation::{Stop, certain, dialect},
    js::{
        convert::{Bytes, FromJs as _, ToJs as _},
        declare::{js_enum, js_struct},
    },
    postgres::{self, ROW_TIMEOUT, SqlResponse, SqlStatement},
    redis::{self, RedisAnswer, RedisKeyspace, RedisName, RedisOffer},
    vocabulary::Micros,
};

js_struct! {
    /// One grant of a lock, and the text that its holder recorded.
    struct FoundGrant: ToJs { token: Option<Token>, remaining: Option<Micros>, record: Option<Bytes> }
}

js_struct! {
    /// `waiting` says that a waiter in the fair queue keeps new readers out. `foreign_key` is the
    /// lock's key if Tenure did not write it.
    struct RedisStatus: ToJs {
        shared: bool, waiting: bool, foreign_key: Option<Bytes>, grants: Vec<FoundGrant>
    }
}

js_struct! {
    /// The state of a held lock. For a shared lock, the token is the last that a reader was given.
    struct PostgresSight: ToJs { token: Token, remaining: Micros, shared: bool }
}

js_enum! {
    /// One of the dialect's `AdminStatements`. Keys are hexadecimal.
    enum AdminStatement: FromJs {
        Locks { from: String },
        Readers { from: String, to: String },
        Holders { from: String, to: String },
        RecordHolder { key: String, token: Token, record: String },
        DeleteHolders { key: String, first: Token, last: Token },
        Break { key: String, token: Token, shared: bool },
        Attempt { key: String },
    }
}

dialect! {
    /// Returns the status of a lock, with all of its grants.
    fn redis_admin_status(
        question: RedisName,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<RedisStatus, Stop> {
        let keyspace = &question.keyspace;
        let lock = question.name.as_bytes();
        let key = certain(Namespace::new(keyspace.prefix.as_bytes()).ok()).key_of(lock);
        let key = key.each_ref().map(Arg::as_bytes).concat();
        redis::run(keyspace, admin::status(lock, ReadStatus(&key)), exchange)
    }

    /// Returns the stored form of a job's last attempt.
    fn redis_admin_attempt(
        question: RedisName,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<Bytes, Stop> {
        let key = redis::related_key(attempt::key_prefix, &question.name);
        redis::run(&question.keyspace, attempt::read(&key, ReadText), exchange)
    }

    /// Breaks the grant that has the token, and returns whether there was one.
    fn redis_admin_break(
        question: RedisOffer,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<bool, Stop> {
        let RedisOffer { keyspace, name, token, .. } = question;
        let lock = name.as_bytes();
        if redis::run(&keyspace, admin::break_lock(lock, token), exchange)?.is_none() {
            return Ok(false);
        }

        // Send a claim for a client that does not exist. Any claim hands a free lock to the first
        // waiter in its fair queue. Errors are ignored, because that waiter also polls.
        let key = redis::related_key(queue::key_prefix, &name);
        let no_client = queue::Client::from_bytes([0; 8]);
        let claim = RequestKind::Claim { nonce: Nonce::from_bytes([0; 16]), term: queue::HANDED };
        let started = queue::start(keyspace.layout(), lock, &key, no_client, claim);
        match redis::run(&keyspace, started, exchange) {
            Err(Stop::Send) => Err(Stop::Send),
            Ok(_) | Err(Stop::NoResponse | Stop::Failed) => Ok(true),
        }
    }

    /// Returns the state of a lock, if it is held.
    fn postgres_admin_inspect(
        lock: String,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<Option<PostgresSight>, Stop> {
        let observation = postgres::run(lease::inspect(lock.as_bytes()), exchange)?;
        let lease::Observation::Held { token, remaining, shared, .. } = observation else {
            return Ok(None);
        };
        Ok(Some(PostgresSight { token, remaining, shared }))
    }

    /// Sends a statement, and classifies its error. JavaScript reads the rows.
    fn postgres_admin(
        question: AdminStatement,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<(), Stop> {
        postgres::send(&certain(question.statement()), exchange).map(drop)
    }
}

/// Returns the name of the lock that a Redis key would belong to. JavaScript has checked the
/// prefix.
#[wasm_bindgen]
pub fn redis_admin_name(prefix: &str, key: &str) -> JsValue {
    let name = certain(Namespace::new(prefix.as_bytes()).ok()).lock_name(key.as_bytes());
    let name = name.filter(|name| !name.is_empty() && !is_reserved(name));
    name.and_then(|name| str::from_utf8(name).ok()).map(String::from).to_js()
}

/// Returns whether a Redis value that starts with `head` has the form of a lock.
#[wasm_bindgen]
pub fn redis_admin_is_lock(head: &str) -> bool {
    admin::is_lock(head.as_bytes())
}

/// Returns the number of rows in a full page of locks.
#[wasm_bindgen]
#[expect(clippy::missing_const_for_fn, reason = "`wasm-bindgen` exports no `const fn`")]
pub fn postgres_admin_page() -> usize {
    AdminStatements::PAGE
}

/// Returns a `FoundGrant` for each reader in a stored list, or `undefined` if that is malformed.
#[wasm_bindgen]
pub fn admin_readers(stored: &str, now: &JsValue) -> Result<JsValue, JsValue> {
    let list = ReaderList::decode(stored.as_bytes(), Instant::from_js(now)?.as_micros()).ok();
    let grants = list.as_ref().map(|list| {
        let grants = list.readers().map(|reader| FoundGrant {
            token: Some(reader.token),
            remaining: Some(list.remaining(reader)),
            record: None,
        });
        grants.collect::<Vec<_>>()
    });
    Ok(grants.to_js())
}

impl AdminStatement {
    /// Returns the statement. It is never `None`, because JavaScript passes only valid keys and the
    /// lease table has every statement.
    fn statement(&self) -> Option<Statement<'_>> {
        let of = |hex: &String| Key::from_hex(hex.as_bytes());
        match self {
            Self::Locks { from } => LEASES.locks(of(from)?).ok(),
            Self::Readers { from, to } => LEASES.readers(of(from)?, of(to)?),
            Self::Holders { from, to } => Some(LEASES.holders(of(from)?, of(to)?)),
            Self::RecordHolder { key, token, record } => {
                Some(LEASES.record_holder(of(key)?, *token, record.as_bytes()))
            }
            Self::DeleteHolders { key, first, last } => {
                Some(LEASES.delete_holders(of(key)?, *first, *last))
            }
            Self::Break { key, token, shared: true } => {
                Some(shared::break_reader(of(key)?, *token, ROW_TIMEOUT))
            }
            Self::Break { key, token, shared: false } => LEASES.break_lock(of(key)?, *token).ok(),
            Self::Attempt { key } => Some(read_attempt(of(key)?)),
        }
    }
}

/// Copies a reply, which the dialect only borrows.
struct ReadText;

impl Ask for ReadText {
    type Reply = Bytes;

    fn read(&self, answer: Answer<'_>) -> Option<Bytes> {
        let Answer::Text(text) = answer else { return None };
        Some(Bytes(text.to_vec()))
    }
}

/// Copies the grants of the lock with this key, which the dialect only borrows.
struct ReadStatus<'a>(&'a [u8]);

impl Ask for ReadStatus<'_> {
    type Reply = RedisStatus;

    fn read(&self, answer: Answer<'_>) -> Option<RedisStatus> {
        let status = admin::Status::read(answer)?;
        let is_foreign = status.grants().any(|grant| grant.nonce.is_none());
        let grants = status.grants().map(|grant| FoundGrant {
            token: grant.token,
            remaining: grant.remaining,
            record: Some(Bytes(grant.info.into())),
        });
        Some(RedisStatus {
            shared: status.is_shared(),
            waiting: status.has_waiting_writer(),
            foreign_key: is_foreign.then(|| Bytes(self.0.into())),
            grants: grants.collect(),
        })
    }
}
