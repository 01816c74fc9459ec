//! `Fence` and `SharedFence`. Their state is a few numbers, which JavaScript keeps and passes with
//! each call.
//!
//! A shared fence also has a *note*, which a reader writes when it is installed: the highest token
//! at that time (`at`), and the last writer's token (`written`).

use tenure_core::{
    Fence, OutOfOrder, ReadNote, ReadToken, SharedFence, StaleToken, Token, WriteRefused,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::js::{
    convert::{FromJs as _, ToJs as _},
    declare::{js_enum, js_struct},
};

js_struct! {
    /// The highest token that a fence has seen, and the last write number admitted with it.
    struct FenceState: FromJs, ToJs { highest: Option<Token>, last_write: Option<u64> }
}

js_enum! {
    /// A fence's decision about a token.
    enum FenceResult: ToJs {
        Admitted { state: FenceState },
        Stale { offered: Token, highest: Token },
        OutOfOrder { offered: u64, last: u64 },
    }
}

/// Checks `token`, and the number `write` if there is one. Returns a `FenceResult`.
#[wasm_bindgen]
pub fn fence_admit(state: &JsValue, token: &JsValue, write: &JsValue) -> Result<JsValue, JsValue> {
    let mut fence = restore(&FenceState::from_js(state)?);
    let token = Token::from_js(token)?;
    let decision = match Option::from_js(write)? {
        Some(write) => fence.admit_in_order(token, write),
        None => fence.admit(token).map_err(WriteRefused::from),
    };
    let result = match decision {
        Ok(()) => FenceResult::Admitted { state: save(fence, token) },
        Err(WriteRefused::Stale(StaleToken { offered, highest, .. })) => {
            FenceResult::Stale { offered, highest }
        }
        Err(WriteRefused::OutOfOrder(OutOfOrder { offered, last, .. })) => {
            FenceResult::OutOfOrder { offered, last }
        }
        Err(_) => unreachable!("a refusal is missing from `FenceResult`"),
    };
    Ok(result.to_js())
}

js_struct! {
    /// The highest token that a shared fence has seen, and the fields of its readers' note.
    struct SharedFenceState: FromJs, ToJs {
        highest: Option<Token>, at: Option<Token>, written: Option<Token>
    }
}

/// Installs a reader's `token`. Returns the new `SharedFenceState`, or the token of a later writer.
#[wasm_bindgen]
pub fn fence_install_read(state: &JsValue, token: &JsValue) -> Result<JsValue, JsValue> {
    let SharedFenceState { highest, at, written } = SharedFenceState::from_js(state)?;
    let mut fence = SharedFence::restored(highest, at.map(|at| ReadNote { at, written }));
    if let Err(stale) = fence.install_read(ReadToken::from_grant(Token::from_js(token)?)) {
        return Ok(stale.highest.to_js());
    }

    let note = fence.note();
    let state = SharedFenceState {
        highest: fence.highest(),
        at: note.map(|note| note.at),
        written: note.and_then(|note| note.written),
    };
    Ok(state.to_js())
}

fn restore(state: &FenceState) -> Fence {
    let Some(highest) = state.highest else { return Fence::new() };
    let mut fence = Fence::restored(highest);
    if let Some(write) = state.last_write {
        // A restored fence admits any number.
        let _ = fence.admit_in_order(highest, write);
    }
    fence
}

/// Returns a fence's state. A fence reveals its last write number only by refusing a lower one.
fn save(mut fence: Fence, highest: Token) -> FenceState {
    // Probe with write number 0, which is never above the last one. `fence` is only a copy.
    let last_write = match fence.admit_in_order(highest, 0) {
        Err(WriteRefused::OutOfOrder(refused)) => Some(refused.last),
        Ok(()) | Err(_) => None,
    };
    FenceState { highest: Some(highest), last_write }
}
