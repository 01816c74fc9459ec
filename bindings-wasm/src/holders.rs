//! The queries for the record that a lease on PostgreSQL gets at its first renewal, and for a job's
//! last attempt.

use alloc::{
    string::{String, ToString as _},
    vec::Vec,
};

use tenure_core::Token;
use tenure_dialects::{
    postgres::{attempt, default_record},
    sql::Key,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::js::{
    convert::{FromJs as _, ToJs as _},
    declare::js_struct,
};

js_struct! {
    struct PostgresHolder: FromJs {
        name: String, token: Token, record: Option<String>
    }
}

/// Returns the query that stores the record of each `PostgresHolder`, or else deletes it.
#[wasm_bindgen]
pub fn postgres_holder_changes(holders: &JsValue) -> Result<JsValue, JsValue> {
    let holders = Vec::<PostgresHolder>::from_js(holders)?;
    let changes = holders.iter().map(|holder| default_record::Change {
        key: Key::of(holder.name.as_bytes()),
        token: holder.token,
        record: holder.record.as_deref().unwrap_or_default().as_bytes(),
    });
    let changes: Vec<_> = changes.collect();
    Ok(default_record::Changes { changes: &changes, owns_connection: false }.to_string().to_js())
}

/// Returns the query that stores a `PostgresHolder` as the last attempt of a scheduled job.
#[wasm_bindgen]
pub fn postgres_attempt(attempt: &JsValue) -> Result<JsValue, JsValue> {
    let PostgresHolder { name, token, record } = PostgresHolder::from_js(attempt)?;
    let record = record.as_deref().unwrap_or_default().as_bytes();
    Ok(attempt::Write { key: Key::of(name.as_bytes()), token, record }.to_string().to_js())
}

/// Returns the statement that reads a lock's records, or the query that must pass before it.
#[wasm_bindgen]
pub fn postgres_holder_read(is_probe: bool) -> JsValue {
    String::from(if is_probe { default_record::BEFORE_READ } else { default_record::READ }).to_js()
}
