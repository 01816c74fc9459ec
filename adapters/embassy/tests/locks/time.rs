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

/// There is one clock for all tests of the process.
static CLOCK: Mutex<()> = Mutex::new(());

/// Runs `play` to its end, and turns the clock whenever nothing else moves.
pub(crate) fn play(play: impl Future<Output = ()>) {
    let _turn = CLOCK.lock().unwrap_or_else(PoisonError::into_inner);
    let clock = MockDriver::get();
    clock.reset();
    let woken = Arc::new(Woken(AtomicBool::new(true)));
    let waker = Waker::from(Arc::clone(&woken));
    let mut play = pin!(play);
    for _ in 0..1_000_000 {
        if !woken.0.swap(false, Ordering::Relaxed) {
            clock.advance(Duration::from_millis(1));
        } else if let Poll::Ready(()) = play.as_mut().poll(&mut Context::from_waker(&waker)) {
            return;
        }
    }
    panic!("it has no end");
}

/// Polls `future` only when it has been woken itself, like a task of its own.
pub(crate) async fn task<F: Future>(future: F) -> F::Output {
    let parent = poll_fn(|cx| Poll::Ready(cx.waker().clone())).await;
    let task = Arc::new(Task { is_woken: AtomicBool::new(true), parent });
    let (mut future, waker) = (pin!(future), Waker::from(Arc::clone(&task)));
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

pub(crate) struct Woken(pub(crate) AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}
