//! Applies a request to a *reader list*, the stored text that lists the readers of a shared lock.
//! It is for a store whose server is written in JavaScript.

use alloc::string::{String, ToString as _};

use tenure_core::{Instant, Nonce, Token};
use tenure_dialects::readers::{Outcome as ListOutcome, ReaderList, Request as ListRequest};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    js::{
        convert::{FromJs as _, ToJs as _},
        declare::{js_enum, js_struct},
    },
    vocabulary::Micros,
};

js_enum! {
    /// What a reader asks of the list.
    ListRequest: FromJs {
        Acquire { nonce: Nonce, term: Micros, next_token: Token },
        Renew { nonce: Nonce, term: Micros },
        Release { nonce: Nonce },
    }
}

js_enum! {
    /// The result of a `ListRequest`.
    ListOutcome: ToJs {
        Joined { token: Token },
        Listed { token: Token },
        Full { retry_after: Micros },
        Renewed,
        Removed,
        Gone,
    }
}

js_struct! {
    /// A request for the `stored` list, or for a new one. `now` counts from 1970.
    struct ListQuestion: FromJs { stored: Option<String>, now: Instant, request: ListRequest }
}

js_struct! {
    /// `list` is set if it has changed and must be stored. Without `expires`, it is empty.
    struct ListAnswer: ToJs { outcome: ListOutcome, list: Option<String>, expires: Option<Instant> }
}

/// Returns the `ListAnswer` to a `ListQuestion`, or `undefined` if the stored list is malformed.
#[wasm_bindgen]
pub fn apply_to_readers(question: &JsValue) -> Result<JsValue, JsValue> {
    let ListQuestion { stored, now, request } = ListQuestion::from_js(question)?;
    let stored = stored.as_deref().unwrap_or(tenure_dialects::readers::PREFIX);
    let answer = ReaderList::decode(stored.as_bytes(), now.as_micros()).ok().map(|mut list| {
        let outcome = list.apply(request);
        ListAnswer {
            outcome,
            list: outcome.changed().then(|| list.to_string()),
            expires: list.expires_at().map(Instant::from_micros),
        }
    });
    Ok(answer.to_js())
}
