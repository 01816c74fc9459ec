//! Converts between embassy's time and the core's.

use core::{pin::pin, task::Context};

use embassy_time::{Duration, Timer};
use tenure_core::Instant;

const DAY_MICROS: u64 = 86_400_000_000;

pub(crate) fn now() -> Instant {
    Instant::from_micros(embassy_time::Instant::now().as_micros())
}

/// Returns a timer that fires at `due`, or up to a tick later. One that fired early would be set
/// again in a busy loop.
pub(crate) fn alarm(due: Instant) -> Timer {
    let left = due.as_micros().saturating_sub(now().as_micros());
    Timer::after(Duration::from_micros(left))
}

/// Wakes the task at `due`, or after a day if that is earlier.
pub(crate) fn wake_at(cx: &mut Context<'_>, due: Instant) {
    if due == Instant::NEVER {
        return;
    }
    // The conversion to ticks would overflow for a huge timeout.
    let due = due.min(Instant::from_micros(now().as_micros() + DAY_MICROS));
    // A timer's first poll schedules the wake-up, and is never ready.
    let _ = pin!(alarm(due)).poll(cx);
}
