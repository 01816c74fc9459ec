//! Measures how many callers each kind of store and lock serves under overload.

use super::{
    overload::served_with,
    scenario::{Caller, Mode, Scenario, StoreKind, Wait, Workload, around, random_arrivals},
};
use crate::{
    random::Random,
    report::Report,
    time::{MILLIS, Micros, SECONDS},
};

const ROUND_TRIPS: [Micros; 2] = [20 * MILLIS, 100 * MILLIS];
const LENGTH: Micros = 40 * SECONDS;
const GIVE_UP_AFTER: Micros = 2 * SECONDS;
const EXCLUSIVE_HOLD: Micros = 20 * MILLIS;
const SHARED_HOLD: Micros = 100 * MILLIS;
/// The factor by which callers arrive faster than the lock can serve them. Serving one takes a hold
/// and a round trip.
const OVERLOAD: u64 = 3;

/// One row of the table: a kind of store and of lock.
struct Kind {
    name: &'static str,
    store: StoreKind,
    /// Each caller picks one of these modes at random.
    modes: &'static [Mode],
    /// How many callers can hold the lock at once. Readers have no limit, so for them it only sets
    /// the rate of arrivals.
    width: u32,
}

/// The rows. The last argument of each is its `width`.
const KINDS: [Kind; 13] = {
    use Mode::{LazyWriter, Pair, Permit, Plain, Reader, Writer};
    use StoreKind::{Blocking, Etcd, Notifying, Polled};
    [
        Kind::new("Exclusive, polling", Polled, &[Plain], 1),
        Kind::new("Exclusive, with wake-ups", Notifying, &[Plain], 1),
        Kind::new("Exclusive, blocking", Blocking, &[LazyWriter], 1),
        Kind::new("Exclusive, in etcd's queue", Etcd, &[Plain], 1),
        Kind::new("Multi-lock of two, with wake-ups", Notifying, &[Pair], 1),
        Kind::new("Two permits, polling", Polled, &[Permit], 2),
        Kind::new("Two permits, one request each", Notifying, &[Permit], 2),
        Kind::new("Two permits, on etcd", Etcd, &[Permit], 2),
        Kind::new("Ten permits, polling", Polled, &[Permit], 10),
        Kind::new("Ten permits, one request each", Notifying, &[Permit], 10),
        Kind::new("Readers, with wake-ups", Notifying, &[Reader], 10),
        Kind::new("Writers, with wake-ups", Notifying, &[Writer], 1),
        Kind::new("Half readers, half writers", Notifying, &[Reader, Writer], 2),
    ]
};

/// Returns a report whose figures are the lines of a Markdown table.
pub(crate) fn run() -> Report {
    let mut figures = vec![
        "| Lock | 20 ms: never give up | Time out | Are cancelled \
         | 100 ms: never give up | Time out | Are cancelled |"
            .to_owned(),
        "|---|---|---|---|---|---|---|".to_owned(),
    ];

    for kind in &KINDS {
        let mut cells = Vec::new();
        for round_trip in ROUND_TRIPS {
            let scenario = kind.scenario(round_trip);
            let possible = served_with(&scenario, Wait::Forever);
            cells.push(possible.to_string());

            for wait in [Wait::Timeout(GIVE_UP_AFTER), Wait::Cancel(GIVE_UP_AFTER)] {
                cells.push(format!("{}%", served_with(&scenario, wait) * 100 / possible));
            }
        }
        figures.push(format!("| {} | {} |", kind.name, cells.join(" | ")));
    }
    Report { figures, ..Report::default() }
}

impl Kind {
    const fn new(name: &'static str, store: StoreKind, modes: &'static [Mode], width: u32) -> Self {
        Self { name, store, modes, width }
    }

    fn scenario(&self, round_trip: Micros) -> Scenario {
        let mut scenario = Scenario::empty(0, Workload::Overload, self.store, round_trip);
        scenario.limit = self.width;
        scenario.arrivals_end = LENGTH;

        let mean_hold = if self.width == 1 { EXCLUSIVE_HOLD } else { SHARED_HOLD };
        let interval = (mean_hold + round_trip) / (OVERLOAD * u64::from(self.width));
        let random = &mut Random::new(scenario.seed);
        for at in random_arrivals(random, interval, LENGTH) {
            let mode = random.pick(self.modes);
            let hold = around(random, mean_hold);
            scenario.callers.push(Caller { at, mode, hold, ..Caller::PLAIN });
        }
        scenario
    }
}
