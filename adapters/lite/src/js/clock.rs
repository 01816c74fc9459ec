//! A clock for JavaScript that counts a suspend, built from a monotonic clock and the wall clock.
//!
//! A *step* is the time between two readings. The npm package's `clock.ts` is the same clock, and
//! both pass the test vectors in `clock.json`.

use core::time::Duration;

use tenure_core::Instant;

/// How far the two clocks may differ by chance, in ms.
const NOISE: f64 = 20.0;

/// The time that may have passed without being counted yet.
pub(super) const MARGIN: Duration = Duration::from_millis(NOISE as u64 + 1);

/// The longest step that is counted, in ms. It is long enough to end any lease, and short enough
/// that later readings stay exact in an `f64`.
const MAX_STEP: f64 = 366.0 * 86_400_000.0;

/// How far the monotonic clock may go back, in ms, as it does between the requests of a Worker. If
/// it goes back further, it has been reset.
const MAX_LAG: f64 = 1_000.0;

/// Adds up the steps of the monotonic clock, and time that only the wall clock has seen, all in ms.
pub(super) struct Clock {
    monotonic: f64,
    wall: f64,
    /// The time that the wall clock has seen and that is not counted yet.
    lead: f64,
    elapsed: f64,
    latest: Instant,
}

impl Clock {
    pub(super) const fn new(monotonic: f64, wall: f64) -> Self {
        Self { monotonic, wall, lead: 0.0, elapsed: 0.0, latest: Instant::ZERO }
    }

    /// Takes new readings of both clocks, and returns the current time.
    pub(super) fn advance(&mut self, monotonic: f64, wall: f64) -> Instant {
        let mut step = monotonic - self.monotonic;
        if step < -MAX_LAG {
            step = 0.0;
        }

        // The wall clock is clearly ahead after a suspend, which the monotonic clock has missed.
        let lead = self.lead + (wall - self.wall);
        if lead > step + NOISE {
            step = lead;
        }

        self.monotonic = monotonic;
        self.wall = wall;
        self.lead = (lead - step).max(0.0);
        self.elapsed += step.min(MAX_STEP);
        self.latest = self.latest.max(Instant::from_micros((self.elapsed * 1_000.0) as u64));
        self.latest
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_str, from_value};

    use super::*;

    #[test]
    fn passes_the_vectors() {
        let vectors: Value = from_str(include_str!("clock.json")).unwrap();
        assert_eq!(MARGIN, Duration::from_micros(vectors["margin"].as_u64().unwrap()));
        for (title, readings) in vectors["cases"].as_object().unwrap() {
            let mut clock = Clock::new(0.0, 0.0);
            for reading in readings.as_array().unwrap() {
                let (monotonic, wall, micros) = from_value(reading.clone()).unwrap();
                assert_eq!(clock.advance(monotonic, wall), Instant::from_micros(micros), "{title}");
            }
        }
    }
}
