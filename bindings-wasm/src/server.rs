//! What `tenure/server` checks before it acts for a page.

use alloc::{string::String, vec::Vec};
use core::time::Duration;

use tenure_core::{Detached, Drift, Nonce, Role, Token};
use tenure_dialects::{
    postgres::lease::{Sight, inspect_own},
    redis::{is_reserved, ticket::confirm},
};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::{
    conversation::{Stop, dialect},
    js::declare::js_struct,
    postgres::{self, SqlResponse, SqlStatement},
    redis::{self, RedisAnswer, RedisKeyspace},
};

js_struct! {
    struct RedisGrant: FromJs { keyspace: RedisKeyspace, name: String, nonce: Nonce, token: Token }
}

js_struct! {
    struct PostgresGrant: FromJs { name: String, nonce: Nonce, token: Token }
}

dialect! {
    /// Returns whether the nonce holds the lock with this token. A replica fails.
    fn redis_holds(question: RedisGrant, exchange: Exchange<Vec<String>, RedisAnswer>) -> Result<bool, Stop> {
        let RedisGrant { keyspace, name, nonce, token } = question;
        // `confirm` reads only the nonce and the token. It deletes the holder's record, but a page has none.
        let grant = Detached { nonce, token, ttl: Duration::ZERO, drift: Drift::from_ppm(0), margin: Duration::ZERO };
        Ok(redis::run(&keyspace, confirm(name.as_bytes(), &grant), exchange)?.is_some())
    }

    fn postgres_holds(question: PostgresGrant, exchange: Exchange<SqlStatement, SqlResponse>) -> Result<bool, Stop> {
        let found = postgres::run(inspect_own(question.name.as_bytes(), question.nonce), exchange)?;
        Ok(matches!(found, Sight::Held { token, .. } if token == question.token))
    }
}

/// Returns whether Tenure uses `name` itself, in any of the endpoint's stores.
#[wasm_bindgen]
pub fn is_reserved_name(name: &str) -> bool {
    // `split` finds no suffix after the empty name, which JavaScript can lock.
    let prefixed = [b" ", name.as_bytes()].concat();
    is_reserved(name.as_bytes()) || Role::split(&prefixed).1 != Role::Lock
}
