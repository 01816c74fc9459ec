//! Limits how many long waits a process logs.

use std::{collections::VecDeque, time::Duration};

use tenure_core::Instant;

/// At most [`MAX_WARNINGS`] are logged in any span of this length.
pub(super) const WINDOW: Duration = Duration::from_secs(60);
const MAX_WARNINGS: usize = 10;

#[derive(Default)]
pub(super) struct Allowance {
    /// When the warnings of the last window were allowed.
    allowed: VecDeque<Instant>,
    /// When the last [`Verdict::FirstLeftOut`] was given.
    first_left_out: Option<Instant>,
    /// How many warnings were left out, and have not been reported.
    pub(super) left_out: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Log,
    /// The warning is left out, and the caller reports the count after one window.
    FirstLeftOut,
    LeftOut,
}

impl Allowance {
    pub(super) fn ask(&mut self, now: Instant) -> Verdict {
        let is_recent = |time: &Instant| now.saturating_since(*time) < WINDOW;
        self.allowed.retain(is_recent);
        if self.allowed.len() < MAX_WARNINGS {
            self.allowed.push_back(now);
            return Verdict::Log;
        }

        self.left_out += 1;
        if self.first_left_out.as_ref().is_some_and(is_recent) {
            return Verdict::LeftOut;
        }
        self.first_left_out = Some(now);
        Verdict::FirstLeftOut
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_minute_has_more_than_ten_warnings_and_one_count() {
        let mut allowance = Allowance::default();
        let mut logged = Vec::new();
        let mut counts = Vec::new();
        for second in 0..130 {
            match allowance.ask(Instant::from_micros(second * 1_000_000)) {
                Verdict::Log => logged.push(second),
                Verdict::FirstLeftOut => counts.push(second),
                Verdict::LeftOut => {}
            }
        }

        assert_eq!(logged, (0..10).chain(60..70).chain(120..130).collect::<Vec<_>>());
        assert_eq!(counts, [10, 70]);
        assert_eq!(allowance.left_out, 100);
    }
}
