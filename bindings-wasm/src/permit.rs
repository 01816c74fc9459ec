//! Lets one lease hold a semaphore's permit, which is a slot and a shared hold on the name.
//!
//! The core's `PermitLease` translates that lease's requests and replies. This module keeps no
//! state between calls, so each call rebuilds the `PermitLease` from a `PermitState`.

use core::time::Duration;

use tenure_core::{
    Nonce, PermitLease, PermitReply, PermitRequest, Reply, RequestKind as Request, SlotGrant, Token,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::js::{
    convert::{FromJs as _, ToJs as _},
    declare::js_struct,
};

js_struct! {
    /// The slot of a permit, and the token from its counter.
    SlotGrant: FromJs, ToJs { number: u32, token: Token }
}

js_struct! {
    /// The reply for a permit's lease, and the slot if that is a grant.
    PermitReply: FromJs, ToJs { reply: Reply, slot: Option<SlotGrant> }
}

js_struct! {
    /// `granted` is the first grant for the nonce of the request or reply.
    struct PermitState: FromJs {
        limit: u32, first: u32, holds_queue: bool, granted: Option<PermitReply>
    }
}

impl PermitState {
    pub(crate) fn request(&self, request: Request) -> PermitRequest {
        self.restore().request(request)
    }

    fn restore(&self) -> PermitLease {
        let mut permit = PermitLease::new(self.limit, self.first, self.holds_queue);
        if let Some(granted @ PermitReply { reply: Reply::Granted { nonce, .. }, .. }) =
            self.granted
        {
            // Replay the acquire and its grant, so that the permit knows its slot.
            permit.request(Request::Acquire { nonce, term: Duration::ZERO, block: false });
            permit.reply(granted);
        }
        permit
    }
}

/// Returns the `Reply` that the lease gets for a `PermitReply`.
#[wasm_bindgen]
pub fn permit_reply(state: &JsValue, reply: &JsValue) -> Result<JsValue, JsValue> {
    Ok(PermitState::from_js(state)?.restore().reply(PermitReply::from_js(reply)?).to_js())
}

/// Returns the nonce that holds the slot of the lease `nonce`.
#[wasm_bindgen]
pub fn permit_slot_nonce(nonce: &JsValue) -> Result<JsValue, JsValue> {
    Ok(PermitLease::slot_nonce(Nonce::from_js(nonce)?).to_js())
}
