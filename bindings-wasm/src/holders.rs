//! The queries for the record that a lease on PostgreSQL gets at its first renewal.

use alloc::{
    string::{String, ToString as _},
    vec::Vec,
};

use tenure_core::Token;
use tenure_dialects::{postgres::holder_blocks, sql::Key};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::js::{
    convert::{FromJs as _, ToJs as _},
    declare::js_struct,
};

js_struct! {
    struct PostgresHolder: FromJs {
        name: String, token: Token, is_shared: bool, record: Option<String>
    }
}

/// Returns the query that stores the record of each `PostgresHolder`, or else deletes it.
#[wasm_bindgen]
pub fn postgres_holder_changes(holders: &JsValue) -> Result<JsValue, JsValue> {
    let holders = Vec::<PostgresHolder>::from_js(holders)?;
    let changes = holders.iter().map(|holder| holder_blocks::Change {
        key: Key::of(holder.name.as_bytes()),
        token: holder.token,
        is_shared: holder.is_shared,
        record: holder.record.as_ref().map(String::as_bytes),
    });
    Ok(holder_blocks::Changes(&changes.collect::<Vec<_>>()).to_string().to_js())
}

/// Returns the statement that reads a lock's records, or the query that must pass before it.
#[wasm_bindgen]
pub fn postgres_holder_read(is_probe: bool) -> JsValue {
    String::from(if is_probe { holder_blocks::BEFORE_READ } else { holder_blocks::READ }).to_js()
}
