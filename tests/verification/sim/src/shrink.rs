//! Minimises a failing run.

use crate::{
    run::{Failure, run},
    settings::{Settings, Without},
};

/// The fewest and the most clients that a run can have.
const MIN_CLIENTS: usize = 2;
const MAX_CLIENTS: usize = 5;

/// Reduces a failing run's clients, kinds of fault and duration while it still breaks the same
/// invariant. Returns the smallest failure found, or `None` if the seed passes.
#[must_use]
pub fn shrink(seed: u64, settings: Settings) -> Option<Failure> {
    let mut smallest = run(seed, settings).err()?;
    let mut best = settings;
    loop {
        let before = best;
        // Applies a change, and keeps it if the run still breaks the same invariant.
        let mut attempt = |change: &dyn Fn(Settings, &Failure) -> Settings| {
            let smaller = change(best, &smallest);
            if smaller == best {
                return;
            }
            if let Err(failure) = run(seed, smaller)
                && failure.invariant() == smallest.invariant()
            {
                best = smaller;
                smallest = failure;
            }
        };

        // Try fewer clients, and then try without each kind of fault.
        for fewer in MIN_CLIENTS..MAX_CLIENTS {
            attempt(&|best, _| Settings {
                clients: Some(best.clients.unwrap_or(MAX_CLIENTS).min(fewer)),
                ..best
            });
        }
        for fault in Without::each() {
            attempt(&|best, _| Settings { without: best.without.and(fault), ..best });
        }

        // Try to stop the faults at a fraction of the time of the failure.
        for (numerator, denominator) in [(1, 4), (1, 2), (3, 4), (7, 8), (1, 1)] {
            attempt(&|best, failure| {
                let seconds = (failure.seconds() * numerator / denominator).max(1);
                Settings { seconds: Some(best.seconds.map_or(seconds, |s| s.min(seconds))), ..best }
            });
        }

        if best == before {
            return Some(smallest);
        }
    }
}
