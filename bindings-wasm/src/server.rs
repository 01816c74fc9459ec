//! The Redis and PostgreSQL operations with which `tenure/server` serves a web page's requests.

use alloc::{string::String, vec::Vec};

use tenure_core::{Leader, Nonce, Role, Token};
use tenure_dialects::{
    page::Change,
    postgres::{
        lease::{Observation, inspect_own},
        page as statements,
    },
    redis::{Answer, Ask, is_reserved, leader, page as commands},
    sql::Key,
};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::{
    conversation::{Stop, dialect},
    js::declare::{js_enum, js_struct},
    postgres::{self, ROW_TIMEOUT, SqlResponse, SqlStatement},
    redis::{self, RedisAnswer, RedisKeyspace},
    vocabulary::Micros,
};

js_struct! {
    struct RedisGrant: FromJs { keyspace: RedisKeyspace, name: String, nonce: Nonce, token: Token }
}

js_struct! {
    struct PostgresGrant: FromJs { name: String, nonce: Nonce, token: Token }
}

js_enum! {
    /// The dialect's `Change`.
    enum PageChange: FromJs {
        Record { nonce: Nonce, token: Token, record: String },
        Publish { nonce: Nonce, token: Token, edition: u32, value: String },
        Erase { nonce: Nonce },
        TakeOver { nonce: Nonce, token: Token, to: Nonce, ttl: Micros },
    }
}

js_struct! {
    struct RedisPage: FromJs { keyspace: RedisKeyspace, name: String, change: Option<PageChange> }
}

js_struct! {
    struct PostgresPage: FromJs { name: String, change: PageChange }
}

dialect! {
    /// Checks whether a grant holds its lock. JavaScript reads the script's reply.
    fn redis_holds(
        question: RedisGrant,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<String, Stop> {
        let RedisGrant { keyspace, name, nonce, token } = question;
        redis::run(&keyspace, commands::holds(name.as_bytes(), nonce, token, CopyText), exchange)
    }

    /// Makes the change, or else reads the lock.
    fn redis_page(
        question: RedisPage,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<String, Stop> {
        let RedisPage { keyspace, name, change } = question;
        let lock = name.as_bytes();
        let key = redis::related_key(leader::key_prefix, &name);
        let Some(change) = change else {
            return redis::run(&keyspace, commands::read(lock, &key, CopyText), exchange);
        };
        let counter = (keyspace.layout(), keyspace.namespace());
        let started = commands::change(counter, lock, &key, change.borrowed(), CopyText);
        redis::run(&keyspace, started, exchange)
    }

    /// Makes the change. JavaScript reads the resulting row.
    fn postgres_page(
        question: PostgresPage,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<(), Stop> {
        let lock = question.name.as_bytes();
        let statement = statements::change(lock, question.change.borrowed(), ROW_TIMEOUT);
        postgres::send(&statement.map_err(postgres::failed)?, exchange).map(drop)
    }

    /// Queries the state of several locks. JavaScript reads the rows.
    fn postgres_page_read(
        names: Vec<String>,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<(), Stop> {
        let mut keys = Vec::new();
        for name in names {
            keys.extend_from_slice(Key::of(name.as_bytes()).as_bytes());
        }
        postgres::send(&statements::read(&keys), exchange).map(drop)
    }

    /// Returns whether a grant holds its lock.
    fn postgres_holds(
        question: PostgresGrant,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<bool, Stop> {
        let found = postgres::run(inspect_own(question.name.as_bytes(), question.nonce), exchange)?;
        Ok(matches!(found, Observation::Held { token, .. } if token == question.token))
    }
}

/// Returns whether Tenure uses `name` itself, in any of the endpoint's stores.
#[wasm_bindgen]
pub fn is_reserved_name(name: &str) -> bool {
    // `split` finds no role's suffix after an empty name, which JavaScript can lock. So put a
    // character before the name.
    let prefixed = [b" ", name.as_bytes()].concat();
    is_reserved(name.as_bytes()) || Role::split(&prefixed).1 != Role::Lock
}

impl PageChange {
    const fn borrowed(&self) -> Change<'_> {
        match *self {
            Self::Record { nonce, token, ref record } => {
                Change::Record(nonce, token, record.as_bytes())
            }
            Self::Publish { nonce, token, edition, ref value } => {
                Change::Publish(Leader { nonce, token, edition }, value.as_bytes())
            }
            Self::Erase { nonce } => Change::Erase(nonce),
            Self::TakeOver { nonce, token, to, ttl } => {
                Change::TakeOver { from: (nonce, token), nonce: to, ttl }
            }
        }
    }
}

/// Passes a script's reply on to JavaScript.
struct CopyText;

impl Ask for CopyText {
    type Reply = String;

    fn read(&self, answer: Answer<'_>) -> Option<String> {
        let Answer::Text(text) = answer else { return None };
        str::from_utf8(text).ok().map(String::from)
    }
}
