//! Operations that take one or more round trips to a store.
//!
//! JavaScript does the I/O and the module keeps no state between calls. So each call replays the
//! operation from its start with all responses so far, and stops at the first message that has none.
//! An operation must therefore be deterministic.

use alloc::string::{String, ToString as _};
use core::{fmt::Display, marker::PhantomData};

use tenure_core::{Failure, RequestKind as Request};
use wasm_bindgen::JsValue;

use crate::js::{
    convert::{Bytes, Converted, FromJs, ToJs, read_field, variant, write_field},
    declare::js_struct,
    host::{self, Name},
};

js_struct! {
    /// A request about a lock.
    struct LockRequest: FromJs { lock: String, request: Request }
}

js_struct! {
    /// A message for a store. `path` is empty if the protocol has none.
    struct Message: ToJs { path: String, body: Bytes }
}

impl Message {
    pub(crate) fn new(path: &dyn Display, body: &dyn Display) -> Self {
        Self { path: path.to_string(), body: Bytes(body.to_string().into_bytes()) }
    }
}

/// Why an operation has no result.
pub(crate) enum Stop {
    /// JavaScript must send this message, and call again.
    Send(JsValue),
    /// JavaScript got no response, and knows why.
    NoResponse(Failure),
    Failed(Failure, String),
    /// JavaScript passed a value of the wrong type.
    Invalid(JsValue),
}

impl Stop {
    pub(crate) fn failed(failure: Failure, message: &dyn Display) -> Self {
        Self::Failed(failure, message.to_string())
    }

    /// Reclassifies a missing response, for an operation whose earlier steps had an effect.
    pub(crate) fn interrupted(self, classify: impl FnOnce(Failure) -> Failure) -> Self {
        if let Self::NoResponse(failure) = self {
            Self::NoResponse(classify(failure))
        } else {
            self
        }
    }
}

impl From<JsValue> for Stop {
    fn from(error: JsValue) -> Self {
        Self::Invalid(error)
    }
}

/// The replayed connection to a store, which takes messages `S` and gives responses `A`.
pub(crate) struct Exchange<'a, S = Message, A = Bytes> {
    /// An array of `{ answer }` and `{ failure }`.
    responses: &'a JsValue,
    next: u32,
    types: PhantomData<fn(S) -> A>,
}

impl<'a, S: ToJs, A: FromJs> Exchange<'a, S, A> {
    pub(crate) const fn new(responses: &'a JsValue) -> Self {
        Self { responses, next: 0, types: PhantomData }
    }

    /// Returns the response to the next message, or stops the operation so that it is sent.
    pub(crate) fn send(&mut self, message: impl FnOnce() -> S) -> Result<A, Stop> {
        self.receive()?.ok_or_else(|| Stop::Send(message().to_js()))
    }

    #[inline(never)]
    fn receive(&mut self) -> Result<Option<A>, Stop> {
        let response = host::item(self.responses, self.next);
        self.next += 1;
        if host::is_absent(&response) {
            return Ok(None);
        }
        match read_field(&response, "failure")? {
            Some(failure) => Err(Stop::NoResponse(failure)),
            None => Ok(Some(read_field(&response, "answer")?)),
        }
    }
}

/// Converts the outcome of a replay to the `Step` of `js/stores/converse.ts`.
#[inline(never)]
pub(crate) fn step(outcome: Result<JsValue, Stop>) -> Converted<JsValue> {
    let with = |kind, value| {
        let step = variant(kind);
        Name("value").set(&step, value);
        step
    };
    Ok(match outcome {
        Ok(result) => with("done", result),
        Err(Stop::Send(message)) => with("send", message),
        Err(Stop::NoResponse(failure)) => with("failed", failure.to_js()),
        Err(Stop::Failed(failure, message)) => {
            let step = with("failed", failure.to_js());
            write_field(&step, "message", &message);
            step
        }
        Err(Stop::Invalid(error)) => return Err(error),
    })
}

/// The text of an HTTP head or another response that must be UTF-8. Anything else reads as empty.
pub(crate) fn text(bytes: &Bytes) -> &str {
    str::from_utf8(&bytes.0).unwrap_or_default()
}

/// Exports operations, and adds their types to the TypeScript interface `Dialects`.
macro_rules! dialect {
    ($(
        $(#[doc = $doc:literal])*
        fn $name:ident($question:tt: $Question:ty, $exchange:ident: Exchange<$Send:ty, $Answer:ty>)
            -> Result<$Result:ty, Stop> $body:block
    )*) => {$(
        #[wasm_bindgen::prelude::wasm_bindgen]
        pub fn $name(
            question: &wasm_bindgen::JsValue,
            responses: &wasm_bindgen::JsValue,
        ) -> Result<wasm_bindgen::JsValue, wasm_bindgen::JsValue> {
            fn replay(
                $question: $Question,
                $exchange: &mut $crate::conversation::Exchange<'_, $Send, $Answer>,
            ) -> Result<$Result, $crate::conversation::Stop> $body

            let question = $crate::js::convert::FromJs::from_js(question)?;
            let outcome = replay(question, &mut $crate::conversation::Exchange::new(responses));
            $crate::conversation::step(outcome.map(|result| $crate::js::convert::ToJs::to_js(&result)))
        }

        $crate::js::declare::typescript!(
            "export interface Dialects {\n", $crate::js::declare::jsdoc!($($doc)*), stringify!($name), ": { question: ", stringify!($Question),
            "; send: ", stringify!($Send), "; answer: ", stringify!($Answer),
            "; result: ", stringify!($Result), "; }\n}"
        );
    )*};
}
pub(crate) use dialect;
