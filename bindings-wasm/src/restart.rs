//! Holds acquires back after a restart of Redis. The module keeps no state, so JavaScript keeps the
//! reply to each connection's check.

use alloc::{string::String, vec::Vec};

use tenure_core::Failure;
use tenure_dialects::redis::{
    Answer, Step,
    restart::{self, Run, RunId},
    settings::Settings,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    conversation::dialect,
    js::{
        convert::{FromJs as _, ToJs as _},
        declare::js_struct,
    },
    redis::{self, RedisAnswer, RedisKeyspace},
    vocabulary::Micros,
};

js_struct! {
    /// `knew` is a `run_id` that this client has seen.
    struct RedisRestart: FromJs { keyspace: RedisKeyspace, knew: Option<String> }
}

js_struct! {
    /// A request for `ttl`, which comes `elapsed` after the `reply` to the check.
    struct RedisStart: FromJs { reply: String, elapsed: Micros, ttl: Micros }
}

js_struct! {
    /// The error of a request that must not be sent yet.
    struct HeldBack: ToJs { failure: Failure, message: String }
}

dialect! {
    /// Compares the server's run with the stored one. Returns whether the server revealed its run.
    fn redis_restart(
        question: RedisRestart,
        exchange: Exchange<Vec<String>, RedisAnswer>,
    ) -> Result<bool, Stop> {
        let knew = question.knew.and_then(|id| RunId::read(id.as_bytes()));
        Ok(redis::run(&question.keyspace, restart::check(knew), exchange)?.is_some())
    }
}

/// Returns a `HeldBack` if a `RedisStart` must wait, on a server that may lose writes.
#[wasm_bindgen]
pub fn redis_hold_back(start: &JsValue) -> Result<JsValue, JsValue> {
    let RedisStart { reply, elapsed, ttl } = RedisStart::from_js(start)?;
    let left = read_run(&reply).and_then(|run| run.hold_back(&Settings::default(), elapsed, ttl));
    let held_back = left.map(|left| HeldBack {
        failure: restart::failure(left),
        message: restart::HELD_BACK.into(),
    });
    Ok(held_back.to_js())
}

fn read_run(reply: &str) -> Option<Run> {
    let (mut conversation, _) = restart::check(None);
    let Step::Done(outcome) = conversation.next(Answer::Text(reply.as_bytes())) else {
        return None;
    };
    outcome.ok().flatten()
}
