//! The table of models and their expected results.
//!
//! The *regular* run explores every model up to a small limit. The *deep* run (`--deep`) explores
//! only the large ones, much further. In a model's name, "takeover" means that one client reclaims
//! the lock after another's lease has expired.

use std::fmt;

use tenure_core::{Election, Lease, Quorum};

use crate::{
    config::TICK,
    search::{Outcome, SearchResult, breadth_first, depth_first},
    store::DataState,
    timed::{Fault, Parameters, Timed},
    tokens::{TokenParameters, Tokens},
};

/// A model, its state limits and its expected result.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Row {
    /// The name in the report, which `--row` matches.
    pub name: &'static str,
    /// The invariant that the search must find violated, or `None` if all must hold.
    pub violates: Option<&'static str>,
    /// The state limit of the regular run.
    pub regular_limit: u64,
    /// The state limit of the deep run. If it is 0, the deep run skips the model, and the regular
    /// run must not reach its limit.
    pub deep_limit: u64,
    /// Whether the deep run must visit every state.
    must_end: bool,
    model: Model,
}

impl Row {
    /// Explores up to `max_states` states of the model. A model that must violate an invariant is
    /// searched breadth-first, which finds the shortest trace.
    #[must_use]
    pub fn explore(&self, max_states: u64) -> SearchResult {
        match (self.model, self.violates) {
            (Model::Lease(parameters), None) => {
                depth_first(Timed::<Lease>::initial_states(parameters), max_states)
            }
            (Model::Lease(parameters), Some(_)) => {
                breadth_first(Timed::<Lease>::initial_states(parameters), max_states)
            }
            (Model::Election(parameters), None) => {
                depth_first(Timed::<Election>::initial_states(parameters), max_states)
            }
            (Model::Election(parameters), Some(_)) => {
                breadth_first(Timed::<Election>::initial_states(parameters), max_states)
            }
            (Model::Quorum(parameters), None) => {
                depth_first(Timed::<Quorum<3>>::initial_states(parameters), max_states)
            }
            (Model::Quorum(parameters), Some(_)) => {
                breadth_first(Timed::<Quorum<3>>::initial_states(parameters), max_states)
            }
            (Model::Tokens(parameters), None) => {
                depth_first(Tokens::initial_states(parameters), max_states)
            }
            (Model::Tokens(parameters), Some(_)) => {
                breadth_first(Tokens::initial_states(parameters), max_states)
            }
        }
    }

    /// Returns whether `found` is the expected result of exploring up to `max_states` states.
    #[must_use]
    pub fn expects(&self, found: &SearchResult, max_states: u64) -> bool {
        match (&found.outcome, self.violates) {
            (Outcome::Exhausted, None) => true,
            (Outcome::LimitReached, None) => {
                let has_deep_run = self.deep_limit > 0;
                let should_have_ended = self.must_end && max_states >= self.deep_limit;
                has_deep_run && !should_have_ended
            }
            (Outcome::Violated { violation, .. }, Some(violates)) => {
                violation.invariant == violates
            }
            (Outcome::Exhausted | Outcome::LimitReached, Some(_))
            | (Outcome::Violated { .. }, None) => false,
        }
    }

    /// Returns the model's parameters, for printing.
    #[must_use]
    pub fn parameters(&self) -> &dyn fmt::Debug {
        &self.model
    }
}

/// The kind of model, with its parameters.
#[derive(Clone, Copy, Debug)]
enum Model {
    Lease(&'static Parameters),
    Election(&'static Parameters),
    Quorum(&'static Parameters),
    Tokens(&'static TokenParameters),
}

/// All models. In a `sound` or `large` row every invariant must hold. A `flawed` row breaks an
/// assumption, and must violate the invariant that it names, such as mutual exclusion (S1), or the
/// rejection of stale writes after an install (S18). Drifts are in parts per million.
pub const ROWS: &[Row] = &[
    Row {
        name: "lease: 2 clients, TTL 5, clocks at the bound, any one fault",
        regular_limit: 600_000,
        deep_limit: 110_000_000,
        ..sound(Model::Lease(&LEASE))
    },
    Row {
        name: "lease: 1 client, TTL 10, clocks at the bound, held over renewals",
        ..sound(Model::Lease(&RENEWED))
    },
    Row {
        name: "lease: a clock 1 ppm beyond the bound",
        ..flawed("S1", Model::Lease(&BEYOND_THE_BOUND))
    },
    Row {
        name: "lease: a new holder that reads without `install`",
        ..flawed("S18", Model::Lease(&NO_INSTALL))
    },
    Row { name: "takeover: TTL 3", ..sound(Model::Lease(&TAKEOVER)) },
    Row {
        name: "takeover: TTL 3; a clock 1 ppm beyond the bound",
        ..flawed("S1", Model::Lease(&beyond_the_bound(TAKEOVER, &[-250_001])))
    },
    Row { name: "takeover: TTL 3, two slow networks", ..large(Model::Lease(&TWO_SLOW_NETWORKS)) },
    Row {
        name: "takeover: TTL 3, two slow networks; a clock 1 ppm beyond the bound",
        ..flawed("S1", Model::Lease(&beyond_the_bound(TWO_SLOW_NETWORKS, &[-250_001])))
    },
    Row { name: "takeover: TTL 5, waiting, a fenced resource", ..large(Model::Lease(&WAITING)) },
    Row {
        name: "takeover: TTL 5, waiting, a fenced resource; a clock 1 ppm beyond the bound",
        ..flawed("S1", Model::Lease(&beyond_the_bound(WAITING, &[-200_001])))
    },
    Row { name: "takeover: TTL 10, slow replies, retries", ..large(Model::Lease(&RETRIES)) },
    Row {
        name: "takeover: TTL 10, slow replies, retries; a clock 1 ppm beyond the bound",
        ..flawed("S1", Model::Lease(&beyond_the_bound(RETRIES, &[-100_001])))
    },
    Row { name: "takeover: TTL 10, a lost message", ..large(Model::Lease(&LOSS)) },
    Row {
        name: "takeover: TTL 10, a lost message; the host reports a renewal",
        ..flawed("S1", Model::Lease(&mishandled(LOSS)))
    },
    Row { name: "takeover: TTL 10, a refusal", ..large(Model::Lease(&REFUSAL)) },
    Row {
        name: "takeover: TTL 10, a refusal; the host reports a renewal",
        ..flawed("S1", Model::Lease(&mishandled(REFUSAL)))
    },
    Row { name: "takeover: TTL 3, a duplicated message", ..large(Model::Lease(&DUPLICATE)) },
    Row {
        name: "takeover: TTL 3, a duplicated message; the host takes it for the next reply",
        ..flawed("S1", Model::Lease(&mishandled(DUPLICATE)))
    },
    Row { name: "takeover: TTL 3, a crash", ..large(Model::Lease(&CRASH)) },
    Row {
        name: "takeover: TTL 3, a crash; the host reuses its entropy",
        ..flawed("S1", Model::Lease(&mishandled(CRASH)))
    },
    Row { name: "takeover: TTL 3, a pause of two ticks", ..large(Model::Lease(&PAUSE)) },
    Row {
        name: "takeover: TTL 3, a pause of two ticks; the host's clock stops",
        ..flawed("S1", Model::Lease(&mishandled(PAUSE)))
    },
    Row {
        name: "election: 2 observing candidates, clocks at the bound, any one fault, 8 ticks",
        regular_limit: 300_000,
        deep_limit: 20_000_000,
        ..sound(Model::Election(&ELECTION))
    },
    Row {
        name: "election: an observer whose clock is 1 ppm beyond the bound",
        ..flawed("S31", Model::Election(&OBSERVER_BEYOND_THE_BOUND))
    },
    Row {
        name: "quorum: 1 client, clocks at the bound, held over renewals",
        regular_limit: 600_000,
        deep_limit: 10_000_000,
        ..sound(Model::Quorum(&RENEWED_QUORUM))
    },
    Row {
        name: "quorum: 2 clients, clocks at the bound",
        regular_limit: 300_000,
        deep_limit: 10_000_000,
        ..sound(Model::Quorum(&QUORUM))
    },
    Row {
        name: "quorum: 2 clients, clocks at the bound, any one fault or data loss",
        regular_limit: 300_000,
        deep_limit: 10_000_000,
        ..sound(Model::Quorum(&FAULTY_QUORUM))
    },
    Row { name: "tokens: one round with a guess", ..sound(Model::Tokens(&GUESS)) },
    Row { name: "tokens: two phases", ..sound(Model::Tokens(&TWO_PHASES)) },
    Row {
        name: "tokens: two phases, timeouts, a duplicated message",
        regular_limit: 300_000,
        deep_limit: 10_000_000,
        ..sound(Model::Tokens(&TIMEOUTS))
    },
    Row { name: "tokens: a node loses its data", ..flawed("S13", Model::Tokens(&DATA_LOSS)) },
    Row {
        name: "tokens: a node loses its data, and returns when every lease is over",
        ..flawed("S13", Model::Tokens(&DELAYED_RESTART))
    },
    Row {
        name: "tokens: a node loses its data, detects it and stops voting",
        ..sound(Model::Tokens(&DETECTED_DATA_LOSS))
    },
];

/// A model in which every invariant must hold.
const fn sound(model: Model) -> Row {
    Row {
        name: "",
        violates: None,
        regular_limit: 20_000_000,
        deep_limit: 0,
        must_end: false,
        model,
    }
}

/// A model that the deep run explores to its end.
const fn large(model: Model) -> Row {
    Row { regular_limit: 200_000, deep_limit: 200_000_000, must_end: true, ..sound(model) }
}

/// A model with a planted flaw that must violate the given invariant.
const fn flawed(violates: &'static str, model: Model) -> Row {
    // A breadth-first search keeps its frontier in memory, at about 3 kB per state.
    Row { violates: Some(violates), regular_limit: 2_000_000, ..sound(model) }
}

const LEASE: Parameters = Parameters {
    clients: 2,
    ttl: 5,
    attempt_timeout: TICK / 2,
    rates: &[-200_000, 0, 200_000],
    attempts: 1,
    waits: &[0, 2],
    hold_ticks: 6,
    faults: 1,
    ticks: 0,
    kinds: &[Fault::Loss, Fault::Duplicate, Fault::Refusal, Fault::Crash, Fault::Pause],
    packets: 3,
    fast_clients: 0,
    uses_resource: true,
    installs_fence: true,
    flawed: false,
    ignored: &[],
};

// The TTL leaves time for three attempts at a renewal, and the application can hold the lease for
// longer than one renewal extends it.
const RENEWED: Parameters = Parameters {
    clients: 1,
    ttl: 10,
    rates: &[-100_000, 0, 100_000],
    waits: &[0],
    hold_ticks: 16,
    faults: 0,
    packets: 2,
    uses_resource: false,
    ..LEASE
};

// The slow client first violates S2. Ignoring that makes the search go on to two holders (S1).
const BEYOND_THE_BOUND: Parameters =
    Parameters { rates: &[-200_001, 0], faults: 0, waits: &[0], ignored: &["S2"], ..LEASE };

const NO_INSTALL: Parameters =
    Parameters { rates: &[0], faults: 0, waits: &[0], installs_fence: false, ..LEASE };

// Two clients, reduced until the search can end. The first has a slow network, on which a message
// can overtake another or outlast the lease. Its lease can be renewed, or expire and be taken over
// by the second. The slow rate is listed last: it has the most states, and gets the unused part of
// the state limit.
const TAKEOVER: Parameters = Parameters {
    ttl: 3,
    attempt_timeout: TICK / 5,
    rates: &[250_000, -250_000],
    waits: &[0],
    hold_ticks: 4,
    faults: 0,
    packets: 2,
    fast_clients: 1,
    uses_resource: false,
    ..LEASE
};

// The states of two slow networks multiply, so each holds only one message.
const TWO_SLOW_NETWORKS: Parameters = Parameters { packets: 1, fast_clients: 0, ..TAKEOVER };

const WAITING: Parameters =
    Parameters { rates: &[200_000, -200_000], faults: 0, packets: 2, fast_clients: 1, ..LEASE };

// A reply that takes a tick is still in time, and a failed request can be retried successfully.
const RETRIES: Parameters = Parameters {
    ttl: 10,
    attempt_timeout: TICK / 5 * 6,
    rates: &[100_000, -100_000],
    hold_ticks: 11,
    ..TAKEOVER
};

// Recovering from these two faults takes a retry.
const LOSS: Parameters = Parameters { faults: 1, kinds: &[Fault::Loss], packets: 1, ..RETRIES };
const REFUSAL: Parameters = Parameters { kinds: &[Fault::Refusal], ..LOSS };

// These two leave an old message in flight, so they need room for another.
const DUPLICATE: Parameters = Parameters { faults: 1, kinds: &[Fault::Duplicate], ..TAKEOVER };
const CRASH: Parameters = Parameters { kinds: &[Fault::Crash], ..DUPLICATE };

// A holder can sleep from its first renewal time until the takeover.
const PAUSE: Parameters = Parameters { faults: 2, kinds: &[Fault::Pause], ..TAKEOVER };

// A flaw may first violate S2 or S13. Ignoring those makes the search go on to the takeover.
const fn mishandled(parameters: Parameters) -> Parameters {
    let (_, slow) = parameters.rates.split_at(1);
    Parameters { rates: slow, flawed: true, ignored: &["S2", "S13"], ..parameters }
}

const fn beyond_the_bound(parameters: Parameters, rates: &'static [i64]) -> Parameters {
    Parameters { rates, ignored: &["S2"], ..parameters }
}

const ELECTION: Parameters =
    Parameters { ticks: 8, uses_resource: false, waits: &[0], packets: 4, ..LEASE };

// The only candidate observes itself. Its slow clock also violates S2, which other models check.
const OBSERVER_BEYOND_THE_BOUND: Parameters =
    Parameters { clients: 1, rates: &[-200_001], faults: 0, ignored: &["S2"], ..ELECTION };

// The fenced resource is left out, because it does not depend on the number of stores.
const QUORUM: Parameters =
    Parameters { faults: 0, waits: &[0], packets: 9, uses_resource: false, ..LEASE };

const RENEWED_QUORUM: Parameters = Parameters { clients: 1, hold_ticks: 8, packets: 6, ..QUORUM };

// Data loss can leave a holder without a majority of records (S2), but S1 must still hold.
const FAULTY_QUORUM: Parameters = Parameters {
    faults: 1,
    kinds: &[
        Fault::Loss,
        Fault::Duplicate,
        Fault::Refusal,
        Fault::Crash,
        Fault::Pause,
        Fault::DataLoss,
    ],
    ignored: &["S2"],
    ..QUORUM
};

const GUESS: TokenParameters = TokenParameters {
    counters: &[[0, 0, 0]],
    data_loss: DataState::Intact,
    wakes: 0,
    duplicates: 0,
    highest: 4,
};

// Earlier holders have left counters behind that a first guess does not exceed.
const TWO_PHASES: TokenParameters = TokenParameters { counters: &[[1, 1, 1]], ..GUESS };

const TIMEOUTS: TokenParameters = TokenParameters {
    counters: &[[0, 0, 0], [1, 1, 1], [2, 1, 0]],
    wakes: 1,
    duplicates: 1,
    ..GUESS
};

const DATA_LOSS: TokenParameters = TokenParameters { data_loss: DataState::Lost, ..GUESS };

const DELAYED_RESTART: TokenParameters = TokenParameters { data_loss: DataState::Offline, ..GUESS };

const DETECTED_DATA_LOSS: TokenParameters =
    TokenParameters { data_loss: DataState::LossDetected, ..GUESS };
