//! An executor that runs a test on embassy's mock clock.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
};

use embassy_time::{Duration, MockDriver};

/// The tests of a process share one mock clock, so they run one at a time.
static CLOCK: Mutex<()> = Mutex::new(());

/// How many polls and clock ticks a test may take.
const MAX_STEPS: u32 = 1_000_000;

/// Runs `test` to its end, and advances the clock by 1 ms whenever it is idle.
pub(crate) fn simulate(test: impl Future<Output = ()>) {
    let _exclusive = CLOCK.lock().unwrap_or_else(PoisonError::into_inner);
    let clock = MockDriver::get();
    clock.reset();

    let woken = Arc::new(Woken(AtomicBool::new(true)));
    let waker = Waker::from(Arc::clone(&woken));
    let mut test = pin!(test);
    for _ in 0..MAX_STEPS {
        if !woken.0.swap(false, Ordering::Relaxed) {
            clock.advance(Duration::from_millis(1));
        } else if let Poll::Ready(()) = test.as_mut().poll(&mut Context::from_waker(&waker)) {
            return;
        }
    }
    panic!("the test did not end within {MAX_STEPS} steps");
}

/// Polls `future` only when it has been woken itself, like a task of its own.
pub(crate) async fn task<F: Future>(future: F) -> F::Output {
    let parent = poll_fn(|cx| Poll::Ready(cx.waker().clone())).await;
    let task = Arc::new(Task { is_woken: AtomicBool::new(true), parent });
    let mut future = pin!(future);
    let waker = Waker::from(Arc::clone(&task));
    poll_fn(|_| {
        if !task.is_woken.swap(false, Ordering::Relaxed) {
            return Poll::Pending;
        }
        future.as_mut().poll(&mut Context::from_waker(&waker))
    })
    .await
}

struct Task {
    is_woken: AtomicBool,
    parent: Waker,
}

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Relaxed);
        self.parent.wake_by_ref();
    }
}

/// A waker that sets a flag.
pub(crate) struct Woken(pub(crate) AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}
