//! Pages and Workers. This compiles for every target, but panics outside JavaScript.

mod clock;
mod fetch;
mod sleep;

use alloc::{boxed::Box, format};
use core::{fmt, pin::Pin, time::Duration};

use js_sys::{Date, Uint8Array};
use spin::mutex::SpinMutex;
use tenure_core::Instant;
use wasm_bindgen::prelude::wasm_bindgen;

pub use self::fetch::Fetch;
use self::{clock::Clock, sleep::Sleep};
use crate::{endpoint::Endpoint, host::Host, locks::Locks};

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_namespace = performance, js_name = now)]
    fn performance_now() -> f64;

    #[wasm_bindgen(thread_local_v2, js_namespace = performance, js_name = timeOrigin)]
    static TIME_ORIGIN: Option<f64>;

    #[wasm_bindgen(js_namespace = crypto, js_name = getRandomValues)]
    fn get_random_values(array: &Uint8Array);

    #[wasm_bindgen(js_namespace = console, js_name = warn)]
    fn console_warn(message: &str);
}

/// Creates a client of the lock endpoint at `url`. In a page the URL can be relative, and requests
/// carry the page's cookies. If it is invalid, each call fails with
/// [`Invalid`](crate::Error::Invalid).
pub fn endpoint(url: &str) -> Locks<Js, Endpoint<Fetch>> {
    Locks::endpoint(Js, Fetch::new(url))
}

/// The host for pages and Workers, which logs to the console.
///
/// Its clock is `performance.now()`, plus any suspend that only `Date.now()` has seen. Setting the
/// system's time forward therefore ends leases early. Setting it back has no effect.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::exhaustive_structs, reason = "it has no state")]
pub struct Js;

impl Js {
    /// The spawn function for a [`Client`](crate::Client). A Worker stops such a task when its
    /// request ends, so pass a function that calls the context's `wait_until` there.
    pub fn spawn(future: impl Future<Output = ()> + 'static) {
        js_sys::futures::spawn_local(future);
    }
}

impl Host for Js {
    const CLOCK_MARGIN: Duration = clock::MARGIN;

    type Sleep = Pin<Box<dyn Future<Output = ()>>>;

    fn now(&self) -> Instant {
        // The clock contains only numbers and no JavaScript values, so the requests of a Worker can
        // share it.
        static CLOCK: SpinMutex<Option<Clock>> = SpinMutex::new(None);
        // Threads that share a memory have different origins.
        let monotonic = TIME_ORIGIN.with(|origin| origin.unwrap_or(0.0)) + performance_now();
        let wall = Date::now();
        CLOCK.lock().get_or_insert_with(|| Clock::new(monotonic, wall)).advance(monotonic, wall)
    }

    fn sleep(&self, duration: Duration) -> Self::Sleep {
        Box::pin(Sleep::start(duration))
    }

    fn entropy(&self) -> [u8; 16] {
        // `getRandomValues` refuses a view of a shared memory.
        let array = Uint8Array::new_with_length(16);
        let mut bytes = [0; 16];
        get_random_values(&array);
        array.copy_to(&mut bytes);
        bytes
    }

    fn warn(&self, message: &dyn fmt::Display) {
        console_warn(&format!("tenure: {message}"));
    }
}
