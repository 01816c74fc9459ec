//! The outages, delays and losses in the simulation of periods.

use std::ops::Range;

use tenure_core::RecordFailure;

use crate::{
    clock::{MILLIS, Micros, SECONDS},
    random::{Ppm, Random},
};

/// The faults between the machines and the store.
#[derive(Debug)]
pub(super) struct Network {
    /// The chance of each of a refusal, a long delay and a loss, for each message.
    faults: Ppm,
    outages: Vec<Outage>,
}

#[derive(Debug)]
struct Outage {
    during: Range<Micros>,
    failure: RecordFailure,
    /// Whether the lock fails too. If not, only the fence fails, as when its table is locked or a
    /// permission is missing.
    includes_lock: bool,
}

impl Network {
    /// Plans up to four outages, which start within `length`.
    pub(super) fn new(random: &mut Random, length: Micros) -> Self {
        let outages = (0..random.between(0, 4)).map(|_| {
            use RecordFailure::{Denied, Permanent, Temporary};
            let start = random.between(0, length);
            Outage {
                during: start..start + random.between(SECONDS, 70 * SECONDS),
                failure: random.pick(&[Temporary, Temporary, Denied, Permanent]),
                includes_lock: random.coin(),
            }
        });
        Self { outages: outages.collect(), faults: random.pick(&[0, 10_000, 100_000]) }
    }

    /// Returns the failure of a request that is not sent, or that the store refuses.
    pub(super) fn refusal(
        &self,
        random: &mut Random,
        now: Micros,
        for_lock: bool,
    ) -> Option<RecordFailure> {
        let hits = |it: &&Outage| it.during.contains(&now) && (it.includes_lock || !for_lock);
        if let Some(outage) = self.outages.iter().find(hits) {
            return Some(outage.failure);
        }
        random.chance(self.faults).then_some(RecordFailure::Temporary)
    }

    /// Returns how long a request or a reply takes, or `None` if it is lost.
    pub(super) fn delay(&self, random: &mut Random) -> Option<Micros> {
        let longest = if random.chance(self.faults) { 40 * SECONDS } else { 50 * MILLIS };
        if random.chance(self.faults) { None } else { Some(random.between(1, longest)) }
    }
}
