use core::task::{Context, Waker};

use tenure_core::Instant;

use crate::clock;

/// How often a task polls if there was no room for its waker.
const POLL_MICROS: u64 = 20_000;

/// The tasks that wait on one lock.
///
/// It does not use embassy-sync's registrations. Those wake the other tasks when they are full, so
/// one task too many would make them all spin.
#[derive(Default)]
pub(crate) struct Waiters([Option<Waker>; 4]);

impl Waiters {
    pub(crate) fn register(&mut self, cx: &mut Context<'_>) {
        // The places fill in order, and are emptied together.
        for place in &mut self.0 {
            let waker = place.get_or_insert_with(|| cx.waker().clone());
            if waker.will_wake(cx.waker()) {
                return;
            }
        }

        // There is no room, so the task polls.
        clock::wake_at(cx, Instant::from_micros(clock::now().as_micros() + POLL_MICROS));
    }

    pub(crate) fn wake(&mut self) {
        for waker in self.0.iter_mut().filter_map(Option::take) {
            waker.wake();
        }
    }
}
