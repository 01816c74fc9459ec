//! Operations that keep their state in the module between round trips.
//!
//! A [replayed](crate::conversation) operation reads all earlier responses again for each message,
//! which is quadratic. One whose length depends on the user's input is therefore a future, which
//! JavaScript polls once for each response. `js/wasm/resumable.ts` does that, and frees it.

use alloc::boxed::Box;
use core::{
    future::poll_fn,
    mem,
    pin::Pin,
    task::{Context, Poll, Waker},
};

use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::{
    conversation::{Stop, advance},
    js::{
        convert::{FromJs, ToJs},
        host::key,
    },
};

/// An operation in the module's memory.
#[wasm_bindgen]
pub(crate) struct RawOperation(Pin<Box<dyn Future<Output = ()>>>);

impl RawOperation {
    /// `operation` must await only [`send`].
    pub(crate) fn new(operation: impl Future<Output: ToJs> + 'static) -> Self {
        Self(Box::pin(async { operation.await.write(key!("value")) }))
    }
}

#[wasm_bindgen]
impl RawOperation {
    /// Reads the step's `answer` to the last message, if there was one, and writes the next message
    /// or the result. Do not call it after the result.
    pub fn resume(&mut self, step: &JsValue) -> Result<(), JsValue> {
        advance(step, || match self.0.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(()) => Ok(()),
            Poll::Pending => Err(Stop::Send),
        })
    }
}

/// Passes `message` to JavaScript, and resolves to its response.
pub(crate) fn send<Answer: FromJs>(
    message: &dyn ToJs,
) -> impl Future<Output = Answer> + use<Answer> {
    message.write(key!("value"));

    let mut is_sent = false;
    poll_fn(move |_| {
        if mem::replace(&mut is_sent, true) {
            Poll::Ready(Answer::read(key!("answer")))
        } else {
            Poll::Pending
        }
    })
}
