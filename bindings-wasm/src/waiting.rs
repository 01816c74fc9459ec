//! The core's rules for local waiters. JavaScript keeps a streak and a slow link as plain values,
//! so that a queue has nothing to free.

use tenure_core::{Instant, LeaseConfig, SlowLink, Streak, TimedOut};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    js::{
        convert::{Converted, FromJs as _, ToJs as _},
        declare::js_struct,
    },
    vocabulary::Micros,
};

js_struct! {
    /// Consecutive grants to one process.
    Streak: FromJs, ToJs { follows_own_holder: bool, since: Option<Instant> }
}

js_struct! {
    /// The streak after a release, and how long to leave the lock free, if at all.
    struct PassedOn: ToJs { streak: Streak, pause: Option<Micros> }
}

js_struct! {
    /// A request that has timed out: its waiter's limit, and how long it had.
    TimedOut: FromJs, ToJs { limit: Micros, after: Micros }
}

/// Returns the `Streak` after a grant at this time, or without one after a refusal by the store.
#[wasm_bindgen]
pub fn streak_after(streak: &JsValue, granted_at: &JsValue) -> Result<JsValue, JsValue> {
    let mut streak = Streak::from_js(streak)?;
    match Option::from_js(granted_at)? {
        Some(now) => streak.granted(now),
        None => streak.found_other_holder(),
    }
    Ok(streak.to_js())
}

/// Returns a `PassedOn`, for a holder with `config` that releases to a local waiter.
pub(crate) fn pass_on(streak: &JsValue, now: Instant, config: &LeaseConfig) -> Converted<JsValue> {
    let mut streak = Streak::from_js(streak)?;
    streak.found_own_holder();
    let pause = streak.released(now, config);
    Ok(PassedOn { streak, pause }.to_js())
}

/// Returns a link's longest `TimedOut`, after `request` has timed out or was answered.
#[wasm_bindgen]
pub fn slow_link_after(
    longest: &JsValue,
    request: &JsValue,
    timed_out: bool,
) -> Result<JsValue, JsValue> {
    let mut link = SlowLink { longest: Option::from_js(longest)? };
    let request = TimedOut::from_js(request)?;
    if timed_out {
        link.timed_out(request);
    } else {
        link.replied(request.after);
    }
    Ok(link.longest.to_js())
}
