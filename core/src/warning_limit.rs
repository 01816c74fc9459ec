//! Limits how many long waits a process logs. For Tenure's own drivers; not a stable API.

use core::{mem, time::Duration};

use crate::Instant;

const MAX_WARNINGS: usize = 10;

/// Allows ten warnings in any [`WINDOW`](Self::WINDOW), and counts the rest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WarningLimit {
    /// When the latest warnings were allowed, in any order.
    allowed: [Option<Instant>; MAX_WARNINGS],
    /// When the last [`WarningVerdict::FirstLeftOut`] was given.
    first_left_out: Option<Instant>,
    /// How many warnings were left out, and have not been reported.
    left_out: u32,
}

/// What to do with a warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver must handle every verdict")]
pub enum WarningVerdict {
    /// Log it.
    Log,
    /// Leave it out, and report [the count](WarningLimit::take_left_out) after one window.
    FirstLeftOut,
    /// Leave it out.
    LeftOut,
}

impl WarningLimit {
    /// One minute.
    pub const WINDOW: Duration = Duration::from_secs(60);

    /// Decides about a warning that is due.
    pub fn ask(&mut self, now: Instant) -> WarningVerdict {
        let is_recent =
            |time: Option<Instant>| time.is_some_and(|at| now.saturating_since(at) < Self::WINDOW);
        if let Some(place) = self.allowed.iter_mut().find(|time| !is_recent(**time)) {
            *place = Some(now);
            return WarningVerdict::Log;
        }

        self.left_out = self.left_out.saturating_add(1);
        if is_recent(self.first_left_out) {
            return WarningVerdict::LeftOut;
        }
        self.first_left_out = Some(now);
        WarningVerdict::FirstLeftOut
    }

    /// Returns how many warnings were left out since the last call.
    pub fn take_left_out(&mut self) -> u32 {
        mem::take(&mut self.left_out)
    }
}
