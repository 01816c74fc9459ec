//! Computes a waiter's *seniority*: the ID and the age that its acquire sends to a store with
//! reservations, so that a long waiter can reserve the next grant.

use alloc::string::String;

use tenure_core::{Instant, Refusal, Reserver, Seniority, Wait, Waiting};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::js::{
    convert::{Entropy, FromJs as _, ToJs as _},
    declare::js_struct,
};

js_struct! {
    /// A waiter's ID and age, and whether a refusal reserves the next grant for it.
    Seniority: FromJs, ToJs { id: u64, age_ms: u32, reserves: bool }
}

js_struct! {
    /// The input that began a wait, and its time.
    struct WaitStart: FromJs { lock: String, since: Instant, entropy: Entropy, wait: Wait }
}

/// Returns the `Seniority` of a `WaitStart` in a store with wake-ups, or `undefined` if that wait
/// ignores reservations.
#[wasm_bindgen]
pub fn seniority(start: &JsValue, now: &JsValue) -> Result<JsValue, JsValue> {
    let WaitStart { lock, since, entropy, wait } = WaitStart::from_js(start)?;
    let now = Instant::from_js(now)?;

    let reserver = Reserver::new(since, lock.as_bytes(), Waiting::PollAndWatch, entropy, wait);
    Ok(reserver.map(|reserver| reserver.seniority(now)).to_js())
}

/// Returns how many waits of a process may poll often at the same time.
#[wasm_bindgen]
pub fn max_fast_pollers() -> usize {
    Refusal::MAX_FAST_POLLERS
}
