//! Wakes a task at a given time, with the host's timers.

use alloc::boxed::Box;
use core::{pin::Pin, task::Context, time::Duration};

use tenure_core::Instant;

use crate::host::Host;

/// Timers may stop during a suspend, so the clock is read at least this often.
pub(crate) const LONGEST_SLEEP: Duration = Duration::from_secs(1);

/// A sleep, and the instant at which it should end.
pub(crate) struct Alarm<H: Host>(Option<(Instant, Pin<Box<H::Sleep>>)>);

impl<H: Host> Alarm<H> {
    pub(crate) const fn new() -> Self {
        Self(None)
    }

    /// Wakes the task at `until` or earlier.
    pub(crate) fn wake_by(&mut self, until: Instant, host: &H, cx: &mut Context<'_>) {
        let now = host.now();

        // The current sleep is kept if it is still running, and ends in time.
        if let Some((end, sleep)) = &mut self.0
            && now < *end
            && *end <= until
            && sleep.as_mut().poll(cx).is_pending()
        {
            return;
        }

        self.0 = None;
        let duration = until.saturating_since(now).min(LONGEST_SLEEP);
        if !duration.is_zero() {
            let mut sleep = Box::pin(host.sleep(duration));
            if sleep.as_mut().poll(cx).is_pending() {
                self.0 = Some((after(now, duration), sleep));
                return;
            }
        }

        // The time has already come.
        cx.waker().wake_by_ref();
    }
}

/// Adds `duration` to `now`. The result is `NEVER` if that overflows.
pub(crate) fn after(now: Instant, duration: Duration) -> Instant {
    now.checked_add(duration).unwrap_or(Instant::NEVER)
}
