//! Runs the seeds of a small simulation, and counts the situations that they reach.

use std::{collections::BTreeMap, fmt};

use crate::violation::Violation;

/// How often each situation that a small simulation should reach has occurred.
#[derive(Clone, Debug)]
pub struct Tally {
    seeds: u64,
    counts: BTreeMap<&'static str, u64>,
}

impl Tally {
    /// Returns the situations that never occurred.
    #[must_use]
    pub fn missing(&self) -> Vec<&'static str> {
        self.counts.iter().filter(|(_, count)| **count == 0).map(|(what, _)| *what).collect()
    }

    /// Runs each seed, and stops at the first violation.
    pub(crate) fn of(
        situations: &[&'static str],
        seeds: impl Iterator<Item = u64>,
        run: impl Fn(u64, &mut Self) -> Result<(), Violation>,
    ) -> Result<Self, String> {
        let counts = situations.iter().map(|what| (*what, 0)).collect();
        let mut tally = Self { seeds: 0, counts };
        for seed in seeds {
            tally.seeds += 1;
            run(seed, &mut tally)
                .map_err(|it| format!("{} broken by seed {seed}\n{}", it.invariant, it.why))?;
        }
        Ok(tally)
    }

    pub(crate) fn count(&mut self, situation: &'static str) {
        *self.counts.entry(situation).or_default() += 1;
    }

    pub(crate) fn count_if(&mut self, occurred: bool, situation: &'static str) {
        if occurred {
            self.count(situation);
        }
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} seeds, no violation", self.seeds)?;
        self.counts.iter().try_for_each(|(what, count)| write!(f, "\n{count:>9} {what}"))
    }
}

/// Defines a constant for each situation, and `ALL`.
macro_rules! situations {
    ($($name:ident = $text:literal;)*) => {
        $(pub(super) const $name: &str = $text;)*
        pub(super) const ALL: &[&str] = &[$($name),*];
    };
}
pub(crate) use situations;
