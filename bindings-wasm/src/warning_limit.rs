//! The core's limit on warnings, which leases and transactions' locks share.

use tenure_core::{Instant, WarningLimit, WarningVerdict};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::js::{convert::ToJs as _, declare::js_strings};

js_strings! {
    /// What to do with a warning.
    WarningVerdict { Log, FirstLeftOut, LeftOut }
}

/// The limit on a process's warnings about long waits.
#[wasm_bindgen]
pub(crate) struct RawWarningLimit(WarningLimit);

#[wasm_bindgen]
impl RawWarningLimit {
    /// Returns a `WarningVerdict`.
    pub fn ask(&mut self, now: f64) -> JsValue {
        self.0.ask(Instant::from_micros(now as u64)).to_js()
    }

    /// Counts a warning that is given in any case, and so is never left out.
    pub fn note(&mut self, now: f64) {
        let mut limit = self.0;
        if limit.ask(Instant::from_micros(now as u64)) == WarningVerdict::Log {
            self.0 = limit;
        }
    }

    pub fn take_left_out(&mut self) -> u32 {
        self.0.take_left_out()
    }
}

#[wasm_bindgen]
pub fn new_warning_limit() -> RawWarningLimit {
    RawWarningLimit(WarningLimit::default())
}
