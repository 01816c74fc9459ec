use alloc::rc::Rc;
use core::{
    cell::RefCell,
    pin::Pin,
    task::{Context, Poll, Waker},
    time::Duration,
};

use wasm_bindgen::prelude::{Closure, JsValue, wasm_bindgen};

#[wasm_bindgen]
extern "C" {
    // Returns a number in a page, and an object in Node and in some Workers.
    #[wasm_bindgen(js_name = setTimeout)]
    fn set_timeout(callback: &JsValue, millis: i32) -> JsValue;

    #[wasm_bindgen(js_name = clearTimeout)]
    fn clear_timeout(timer: &JsValue);
}

/// A timer that is cleared when it is dropped.
pub(super) struct Sleep {
    timer: JsValue,
    /// `None` once the timer has fired.
    waker: Rc<RefCell<Option<Waker>>>,
    _callback: Closure<dyn FnMut()>,
}

impl Sleep {
    pub(super) fn start(duration: Duration) -> Self {
        let waker = Rc::new(RefCell::new(Some(Waker::noop().clone())));
        let shared = Rc::clone(&waker);
        let callback = Closure::<dyn FnMut()>::own_assert_unwind_safe(move || {
            if let Some(waker) = shared.take() {
                waker.wake();
            }
        });
        let timer = set_timeout(callback.as_js_value(), millis(duration));
        Self { timer, waker, _callback: callback }
    }
}

/// Rounds up, because a Worker's clock advances only by the time that a timer was set for.
fn millis(duration: Duration) -> i32 {
    duration.as_nanos().div_ceil(1_000_000).try_into().unwrap_or(i32::MAX)
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let Some(waker) = &mut *self.waker.borrow_mut() else { return Poll::Ready(()) };
        waker.clone_from(cx.waker());
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        clear_timeout(&self.timer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delay_is_rounded_up_and_does_not_wrap() {
        let delays = [0, 1, 1_000_000, 1_000_001, u64::MAX].map(Duration::from_nanos);
        assert_eq!(delays.map(millis), [0, 1, 1, 2, i32::MAX]);
    }
}
