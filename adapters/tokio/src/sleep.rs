//! How long to sleep before reading a lock's clock again.

use std::time::Duration;

use tenure_core::Instant;

/// The longest time between two readings of the clock.
///
/// tokio's timers stop while the machine is suspended, and the lock's clock does not. A sleep that
/// spans a suspend therefore ends late, by at most its own length.
pub(crate) const MAX_SLEEP: Duration = Duration::from_secs(1);

/// Returns half of a lease's `remaining` time, if that is under [`MAX_SLEEP`]. Sleeps are capped at
/// this near the deadline, which does not cut short a sleep until the next renewal.
pub(crate) fn near_deadline(remaining: Option<Duration>) -> Option<Duration> {
    const TIMER_RESOLUTION: Duration = Duration::from_millis(1);
    let half = (remaining? / 2).max(TIMER_RESOLUTION);
    (half < MAX_SLEEP).then_some(half)
}

/// Returns how long to sleep for something that is due after `wait`.
pub(crate) fn capped(wait: Duration, remaining: Option<Duration>) -> Duration {
    wait.min(near_deadline(remaining).unwrap_or(MAX_SLEEP))
}

/// Delays `alarm` to the next multiple of 60 ms if there is plenty of `slack` before the holder
/// must be warned. Leases then fall due together, and share a batch of renewals.
pub(crate) fn coalesce(alarm: Instant, slack: Duration) -> Instant {
    const STEP_MICROS: u64 = 60_000;
    const PLENTY: Duration = Duration::from_millis(1_500);
    if slack < PLENTY {
        return alarm;
    }
    Instant::from_micros(alarm.as_micros().next_multiple_of(STEP_MICROS))
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(millis: u64) -> Instant {
        Instant::from_micros(millis * 1_000)
    }

    #[test]
    fn alarms_with_slack_fall_due_together() {
        let slack = Duration::from_secs(10);
        assert_eq!(coalesce(ms(1_021), slack), coalesce(ms(1_079), slack));
        assert!(coalesce(ms(1_021), slack) <= ms(1_081));
    }

    #[test]
    fn an_alarm_near_the_warning_is_not_delayed() {
        for slack in [0, 1_499].map(Duration::from_millis) {
            assert_eq!(coalesce(ms(1_021), slack), ms(1_021));
        }
    }
}
