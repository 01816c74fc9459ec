//! What `js/stores/redis/batches.ts` needs from the dialect to send a batch. Its requests stay
//! outside of the module, because copying them in and out would cost more than a batch saves.

use alloc::{string::String, vec::Vec};
use core::iter;

use tenure_dialects::redis::batch::{self, Outcome};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    js::convert::{FromJs as _, ToJs as _},
    redis::{RedisAnswer, RedisKeyspace, text},
};

/// Returns the command of a batch without requests.
#[wasm_bindgen]
pub fn redis_empty_batch(keyspace: &JsValue) -> Result<JsValue, JsValue> {
    let keyspace = RedisKeyspace::from_js(keyspace)?;
    let mut command = Vec::new();
    batch::write(&keyspace.namespace(), iter::empty(), |parts| {
        let mut joined = String::new();
        for part in parts {
            joined.push_str(&text(part.as_bytes()));
        }
        command.push(joined);
    });
    Ok(command.to_js())
}

/// Returns the source of the script.
#[wasm_bindgen]
pub fn redis_batch_script() -> JsValue {
    batch::source().to_js()
}

/// Returns the name of the dialect's `Outcome` for a batch of `count` requests.
#[wasm_bindgen]
pub fn redis_batch_outcome(answer: &JsValue, count: usize) -> Result<JsValue, JsValue> {
    let outcome = match batch::read(RedisAnswer::from_js(answer)?.borrowed(), count) {
        Outcome::Ran(_) => "ran",
        Outcome::Refused => "refused",
        Outcome::NotLoaded => "notLoaded",
        Outcome::Unsupported => "unsupported",
        Outcome::Unknown => "unknown",
    };
    Ok(outcome.to_js())
}
