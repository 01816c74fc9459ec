//! Simulated clocks that drift and jump.

/// A time or a duration in microseconds.
pub(crate) type Micros = u64;

pub(crate) const MILLIS: Micros = 1_000;
pub(crate) const SECONDS: Micros = 1_000_000;

/// The clock of a client or a store: a piecewise linear function of true time.
#[derive(Clone, Debug)]
pub(crate) struct Clock {
    /// The true time of the last change, at which the clock showed `reading`.
    since: Micros,
    reading: Micros,
    /// The drift in parts per million. A positive rate is faster than true time.
    rate: i32,
}

impl Clock {
    /// Creates a clock that shows `reading` at true time zero, and runs `rate` ppm fast.
    pub(crate) fn new(reading: Micros, rate: i32) -> Self {
        Self { since: 0, reading, rate }
    }

    /// Returns what the clock shows at the true time `now`.
    pub(crate) fn read(&self, now: Micros) -> Micros {
        self.reading + (now - self.since) * self.speed() / MILLION
    }

    /// Returns the first true instant, from `now` on, at which the clock shows `reading` or more.
    pub(crate) fn when(&self, now: Micros, reading: Micros) -> Micros {
        let ahead = reading.saturating_sub(self.reading);
        // If the product saturates, the result is still later than the end of any run.
        let elapsed = ahead.saturating_mul(MILLION).div_ceil(self.speed());
        self.since.saturating_add(elapsed).max(now)
    }

    pub(crate) fn set_rate(&mut self, now: Micros, rate: i32) {
        *self = Self { since: now, reading: self.read(now), rate };
    }

    pub(crate) fn jump_forward(&mut self, now: Micros, by: Micros) {
        *self = Self { since: now, reading: self.read(now) + by, ..*self };
    }

    pub(crate) fn jump_back(&mut self, now: Micros, by: Micros) {
        *self = Self { since: now, reading: self.read(now).saturating_sub(by), ..*self };
    }

    /// Returns how many microseconds the clock advances in one true second.
    fn speed(&self) -> u64 {
        MILLION.saturating_add_signed(self.rate.into())
    }
}

const MILLION: u64 = 1_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn when_is_the_first_instant_that_shows_the_reading() {
        const RATE_CHANGE: Micros = 1_003;

        // The clock starts at 77. The first reading is already past when the rate changes.
        for rate in [-200_000, -1, 0, 1, 137, 200_000] {
            let mut clock = Clock::new(77, 0);
            clock.set_rate(RATE_CHANGE, rate);
            for reading in [78, 5_000, 1_234_567] {
                let at = clock.when(RATE_CHANGE, reading);
                assert!(clock.read(at) >= reading, "{rate} {reading}");
                assert!(at == RATE_CHANGE || clock.read(at - 1) < reading, "{rate} {reading}");
            }
        }
    }
}
