//! Blocks one of the program's threads until a future completes.
//!
//! On macOS, `std::thread::park` and the channels that use it abort in a forked child: the thread's
//! semaphore is not inherited. So each wait has a new condition variable.

use std::{
    pin::pin,
    task::{Context, Poll, Waker},
    time::Duration,
};

use tokio::task::coop::unconstrained;

/// Polls `future` until it completes. Before each sleep, it calls `longest_sleep` for a limit. If
/// that returns `None`, the wait ends without a result.
pub fn wait<F: Future>(
    future: F,
    longest_sleep: impl Fn() -> Option<Duration>,
) -> Option<F::Output> {
    // Inside a tokio task, the future must not wait for that task's budget to be renewed.
    let mut future = pin!(unconstrained(future));
    let (parker, unparker) = parking::pair();
    let waker = Waker::from(unparker);
    loop {
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
            return Some(output);
        }
        parker.park_timeout(longest_sleep()?);
    }
}

/// Waits for a value, also inside a runtime. Returns `None` if the sender is dropped.
pub fn receive<T>(receiver: tokio::sync::oneshot::Receiver<T>) -> Option<T> {
    wait(receiver, || Some(Duration::from_secs(60)))?.ok()
}
