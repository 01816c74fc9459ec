//! Parses and writes the text of a ticket, and runs its requests on Redis and PostgreSQL.

use alloc::{
    string::{String, ToString as _},
    vec::Vec,
};

use tenure_core::Detached;
use tenure_dialects::{
    postgres::ticket as on_postgres,
    redis::ticket as on_redis,
    ticket::{Scope, Ticket},
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    conversation::{Stop, dialect, text},
    js::{
        convert::{FromJs as _, ToJs as _},
        declare::js_struct,
    },
    postgres::{self, ROW_TIMEOUT, SqlResponse, SqlStatement},
    redis::{self, RedisAnswer, RedisKeyspace},
    vocabulary::Micros,
};

js_struct! {
    /// The store that a ticket belongs to. A text is empty if it is unknown.
    struct TicketScope: FromJs, ToJs {
        kind: String, database: String, namespace: String, address: String
    }
}

js_struct! {
    struct TicketContents: FromJs, ToJs { name: String, scope: TicketScope, grant: Detached }
}

js_struct! {
    /// How a ticket's scope compares with a store's, and the texts of both for a message.
    struct ScopeComparison: ToJs { accepted: bool, elsewhere: bool, ours: String, theirs: String }
}

js_struct! {
    /// Extends a grant by `ttl`. Without a `ttl`, it confirms the grant, which is the first step of
    /// a release.
    struct RedisTicket: FromJs {
        keyspace: RedisKeyspace, name: String, grant: Detached, ttl: Option<Micros>
    }
}

js_struct! {
    struct PostgresTicket: FromJs { name: String, grant: Detached, ttl: Option<Micros> }
}

dialect! {
    /// Extends or confirms a grant. Returns its remaining TTL, unless it has ended.
    fn redis_ticket(
        question: RedisTicket,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<Option<Micros>, Stop> {
        let lock = question.name.as_bytes();
        let started = match question.ttl {
            Some(ttl) => on_redis::extend(lock, &question.grant, ttl),
            None => on_redis::confirm(lock, &question.grant),
        };
        redis::run(&question.keyspace, started, exchange)
    }

    /// Extends or confirms a grant. Returns its remaining TTL, unless it has ended.
    fn postgres_ticket(
        question: PostgresTicket,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<Option<Micros>, Stop> {
        let lock = question.name.as_bytes();
        let started = match question.ttl {
            Some(ttl) => on_postgres::extend(lock, &question.grant, ttl, ROW_TIMEOUT),
            None => on_postgres::confirm(lock, &question.grant, ROW_TIMEOUT),
        };
        postgres::run(started, exchange)
    }

    fn postgres_ticket_scope(
        address: String,
        exchange: Exchange<SqlStatement, SqlResponse>,
    ) -> Result<TicketScope, Stop> {
        let row = postgres::query(on_postgres::SCOPE, exchange)?.row.unwrap_or_default();
        let cell = |at: usize| row.get(at).and_then(Option::as_ref).map_or("", text).into();
        Ok(TicketScope { kind: "postgres".into(), database: cell(0), namespace: cell(1), address })
    }
}

/// Parses a ticket. Returns its `TicketContents`, or a string that says why it is invalid.
#[wasm_bindgen]
pub fn ticket_parse(text: &str) -> JsValue {
    let mut bytes = text.as_bytes().to_vec();
    let Ticket { lock, scope, grant } = match Ticket::parse(&mut bytes) {
        Ok(ticket) => ticket,
        Err(error) => return error.to_string().to_js(),
    };
    let Ok(name) = str::from_utf8(lock) else {
        return "the name of the ticket's lock is not UTF-8: use another client for it".to_js();
    };
    let scope = TicketScope {
        kind: scope.kind.into(),
        database: scope.database.into(),
        namespace: scope.namespace.into(),
        address: scope.address.into(),
    };
    TicketContents { name: name.into(), scope, grant }.to_js()
}

/// Returns the text of `TicketContents`.
#[wasm_bindgen]
pub fn ticket_write(contents: &JsValue) -> Result<JsValue, JsValue> {
    let mut text = String::new();
    TicketContents::from_js(contents)?.borrowed().write(&mut |digit| text.push(digit));
    Ok(text.to_js())
}

/// Returns the `ScopeComparison` of two `TicketScope`s.
#[wasm_bindgen]
pub fn ticket_compare(ours: &JsValue, theirs: &JsValue) -> Result<JsValue, JsValue> {
    let ours = TicketScope::from_js(ours)?;
    let theirs = TicketScope::from_js(theirs)?;
    let ours = ours.borrowed();
    let theirs = theirs.borrowed();
    let comparison = ScopeComparison {
        accepted: ours.accepts(&theirs),
        elsewhere: ours.is_elsewhere(&theirs),
        ours: ours.to_string(),
        theirs: theirs.to_string(),
    };
    Ok(comparison.to_js())
}

/// Returns the TTL of an extension, which is `asked` or the lease's own, if it is valid.
#[wasm_bindgen]
pub fn ticket_ttl(contents: &JsValue, asked: &JsValue) -> Result<JsValue, JsValue> {
    Ok(TicketContents::from_js(contents)?.borrowed().ttl(Option::from_js(asked)?).to_js())
}

/// Returns how long a `Detached` grant can be relied on. All three durations are `Micros`.
#[wasm_bindgen]
pub fn ticket_time_left(
    grant: &JsValue,
    remaining: &JsValue,
    elapsed: &JsValue,
) -> Result<JsValue, JsValue> {
    let grant = Detached::from_js(grant)?;
    Ok(grant.time_left(Micros::from_js(remaining)?, Micros::from_js(elapsed)?).to_js())
}

/// Returns the pause before a failed request is sent again, or `undefined` to give up. In `Micros`.
#[wasm_bindgen]
pub fn ticket_retry_pause(attempts: u32, elapsed: &JsValue) -> Result<JsValue, JsValue> {
    Ok(Detached::retry_pause(attempts, Micros::from_js(elapsed)?, None).to_js())
}

impl TicketContents {
    fn borrowed(&self) -> Ticket<'_> {
        Ticket { lock: self.name.as_bytes(), scope: self.scope.borrowed(), grant: self.grant }
    }
}

impl TicketScope {
    fn borrowed(&self) -> Scope<'_> {
        let Self { kind, database, namespace, address } = self;
        Scope { kind, database, namespace, address }
    }
}
