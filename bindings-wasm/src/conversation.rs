//! Operations that take one or more round trips to a store.
//!
//! JavaScript does the I/O and the module keeps no state between calls. So each call replays the
//! operation from its start with all responses so far, and stops at the first message that has
//! none. An operation must therefore be deterministic, and short: see `resumable.rs` otherwise.
//!
//! The *step* is one JavaScript object whose fields are the *question* (the operation's argument),
//! the responses and the outcome. It is open during the call, so the functions of [`host`] read and
//! write its fields. `js/stores/converse.ts` declares it as `History` and `Step`.

use alloc::string::{String, ToString as _};
use core::{fmt::Display, marker::PhantomData};

use tenure_core::{Failure, RequestKind as Request, Token};
use wasm_bindgen::JsValue;

use crate::js::{
    convert::{Bytes, Converted, FromJs, ToJs},
    declare::js_struct,
    host::{self, index, key},
};

js_struct! {
    /// A request about a lock.
    struct LockRequest: FromJs { lock: String, request: Request }
}

js_struct! {
    /// A token for the fence of a resource.
    struct FenceOffer: FromJs { resource: String, token: Token }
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

/// Why an operation has no result. The details are already in the step.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stop {
    /// JavaScript must send a message, and call again.
    Send,
    /// JavaScript got no response, and knows why.
    NoResponse,
    Failed,
}

impl Stop {
    #[inline(never)]
    pub(crate) fn failed(failure: Failure, message: &dyn Display) -> Self {
        failure.write(key!("value"));
        message.to_string().write(key!("message"));
        Self::Failed
    }

    /// Reclassifies a missing response, for an operation whose earlier steps had an effect.
    pub(crate) fn interrupted(self, classify: impl FnOnce(Failure) -> Failure) -> Self {
        if self == Self::NoResponse {
            classify(Failure::read(key!("value"))).write(key!("value"));
        }
        self
    }
}

/// The replayed connection to a store, which takes messages `S` and gives responses `A`.
pub(crate) struct Exchange<S = Message, A = Bytes> {
    next: u32,
    types: PhantomData<fn(S) -> A>,
}

impl<S: ToJs, A: FromJs> Exchange<S, A> {
    pub(crate) const fn new() -> Self {
        Self { next: 0, types: PhantomData }
    }

    /// Returns the response to the next message, or stops the operation so that it is sent.
    pub(crate) fn send(&mut self, message: impl FnOnce() -> S) -> Result<A, Stop> {
        match select_response(&mut self.next) {
            Ok(()) => Ok(self.answer()),
            Err(stop) => {
                if stop == Stop::Send {
                    message().write(key!("value"));
                }
                Err(stop)
            }
        }
    }

    #[inline(never)]
    fn answer(&self) -> A {
        host::open(key!("answers"));
        let answer = A::read(index(self.next - 1));
        host::close();
        answer
    }
}

/// Advances to the next response, and checks that it is an answer. The step has the arrays
/// `answers` and `failures`, and each response is in one of them.
#[inline(never)]
fn select_response(next: &mut u32) -> Result<(), Stop> {
    let at = *next;
    *next += 1;
    if at >= u32::read(key!("responses")) {
        return Err(Stop::Send);
    }
    host::open(key!("failures"));
    let failure = Option::<Failure>::read(index(at));
    host::close();
    let Some(failure) = failure else { return Ok(()) };
    failure.write(key!("value"));
    Err(Stop::NoResponse)
}

/// Runs `replay` with `step` open, and sets the step's `kind`.
pub(crate) fn advance(step: &JsValue, replay: impl FnOnce() -> Result<(), Stop>) -> Converted<()> {
    open_step(step);
    close_step(replay())
}

#[inline(never)]
fn open_step(step: &JsValue) {
    host::load(step);
    host::open(index(0));
}

#[inline(never)]
fn close_step(outcome: Result<(), Stop>) -> Converted<()> {
    let kind = match outcome {
        Ok(()) => key!("done"),
        Err(Stop::Send) => key!("send"),
        Err(Stop::NoResponse | Stop::Failed) => key!("failed"),
    };
    host::put_name(key!("kind"), kind);
    host::close();
    host::unload().map_or(Ok(()), Err)
}

/// Unwraps a value that is always there. `expect` would add its formatting code to the module.
pub(crate) fn certain<T>(value: Option<T>) -> T {
    value.unwrap_or_else(|| unreachable!())
}

/// Returns the text of an HTTP head or another UTF-8 response, or an empty string if it is invalid.
pub(crate) fn text(bytes: &Bytes) -> &str {
    str::from_utf8(&bytes.0).unwrap_or_default()
}

/// Exports operations, and adds their types to the TypeScript interface `Dialects`.
macro_rules! dialect {
    ($(
        $(#[doc = $doc:literal])*
        $(#[cfg($cfg:meta)])?
        fn $name:ident(
            $question:tt: $Question:ty,
            $exchange:ident: Exchange<$Send:ty, $Answer:ty> $(,)?
        ) -> Result<$Result:ty, Stop> $body:block
    )*) => {$(
        $(#[cfg($cfg)])?
        #[wasm_bindgen::prelude::wasm_bindgen]
        pub fn $name(step: &wasm_bindgen::JsValue) -> Result<(), wasm_bindgen::JsValue> {
            fn replay(
                $question: $Question,
                $exchange: &mut $crate::conversation::Exchange<$Send, $Answer>,
            ) -> Result<$Result, $crate::conversation::Stop> $body

            $crate::conversation::advance(step, || {
                let question = $crate::js::declare::read_field!(question: $Question);
                let result = replay(question, &mut $crate::conversation::Exchange::new())?;
                $crate::js::declare::write_field!(value: $Result = &result);
                Ok(())
            })
        }

        $(#[cfg($cfg)])?
        $crate::js::declare::typescript!(
            "export interface Dialects {\n", $crate::js::declare::jsdoc!($($doc)*),
            stringify!($name), ": { question: ", stringify!($Question),
            "; send: ", stringify!($Send), "; answer: ", stringify!($Answer),
            "; result: ", stringify!($Result), "; }\n}"
        );
    )*};
}
pub(crate) use dialect;
