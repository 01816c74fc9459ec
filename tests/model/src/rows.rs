//! The table of models and their expected results.

use std::fmt;

use tenure_core::{Election, Lease, Quorum};

use crate::{
    config::TICK,
    naive::Naive,
    search::{Ending, Found, exhaust, shortest},
    store::{Memory, Rule},
    timed::{Fault, Rules, Timed},
    tokens::{TokenRules, Tokens},
};

/// A model, its state limits and its expected result.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Row {
    /// The name in the report, which `--row` matches.
    pub name: &'static str,
    /// The invariant that the search must find violated, or `None` if all must hold.
    pub breaks: Option<&'static str>,
    /// The state limit of the regular run.
    pub short: u64,
    /// The state limit of the deep run. If it is 0, the deep run skips the model, and the regular
    /// run must not reach its limit.
    pub deep: u64,
    /// Whether the deep run must visit every state.
    must_end: bool,
    world: World,
}

impl Row {
    /// Explores up to `max_states` states of the model.
    #[must_use]
    pub fn explore(&self, most: u64) -> Found {
        match (self.world, self.breaks) {
            (World::Naive, _) => shortest(Naive::first(), most),
            (World::Lease(rules), None) => exhaust(Timed::<Lease>::first(rules), most),
            (World::Lease(rules), Some(_)) => shortest(Timed::<Lease>::first(rules), most),
            (World::Election(rules), None) => exhaust(Timed::<Election>::first(rules), most),
            (World::Election(rules), Some(_)) => shortest(Timed::<Election>::first(rules), most),
            (World::Quorum(rules), None) => exhaust(Timed::<Quorum<3>>::first(rules), most),
            (World::Quorum(rules), Some(_)) => shortest(Timed::<Quorum<3>>::first(rules), most),
            (World::Tokens(rules), None) => exhaust(Tokens::first(rules), most),
            (World::Tokens(rules), Some(_)) => shortest(Tokens::first(rules), most),
        }
    }

    /// Whether `found` is the expected result of exploring up to `max_states` states.
    #[must_use]
    pub fn expects(&self, found: &Found, most: u64) -> bool {
        match (&found.ending, self.breaks) {
            (Ending::Exhausted, None) => true,
            (Ending::Stopped, None) => self.deep > 0 && !(self.must_end && most >= self.deep),
            (Ending::Broken { violation, .. }, Some(breaks)) => violation.invariant == breaks,
            (Ending::Exhausted | Ending::Stopped, Some(_)) | (Ending::Broken { .. }, None) => false,
        }
    }

    /// Returns the model's parameters, for printing.
    #[must_use]
    pub fn rules(&self) -> &dyn fmt::Debug {
        &self.world
    }
}

#[derive(Clone, Copy, Debug)]
enum World {
    Lease(&'static Rules),
    Election(&'static Rules),
    Quorum(&'static Rules),
    Tokens(&'static TokenRules),
    Naive,
}

/// All models.
pub const ROWS: &[Row] = &[
    Row {
        name: "lease: 2 clients, TTL 5, clocks at the bound, any one fault",
        short: 600_000,
        deep: 110_000_000,
        ..well(World::Lease(&LEASE))
    },
    Row {
        name: "lease: 1 client, TTL 10, clocks at the bound, held over renewals",
        ..well(World::Lease(&RENEWED))
    },
    Row {
        name: "lease: a clock 1 ppm beyond the bound",
        ..broken("S1", World::Lease(&BEYOND_THE_BOUND))
    },
    Row {
        name: "lease: a new holder that reads without `install`",
        ..broken("S18", World::Lease(&NO_INSTALL))
    },
    Row { name: "takeover: TTL 3", ..well(World::Lease(&TAKEOVER)) },
    Row {
        name: "takeover: TTL 3; a clock 1 ppm beyond the bound",
        ..broken("S1", World::Lease(&beyond_the_bound(TAKEOVER, &[-250_001])))
    },
    Row { name: "takeover: TTL 3, two slow networks", ..large(World::Lease(&TWO_SLOW_NETWORKS)) },
    Row {
        name: "takeover: TTL 3, two slow networks; a clock 1 ppm beyond the bound",
        ..broken("S1", World::Lease(&beyond_the_bound(TWO_SLOW_NETWORKS, &[-250_001])))
    },
    Row { name: "takeover: TTL 5, waiting, a fenced resource", ..large(World::Lease(&WAITING)) },
    Row {
        name: "takeover: TTL 5, waiting, a fenced resource; a clock 1 ppm beyond the bound",
        ..broken("S1", World::Lease(&beyond_the_bound(WAITING, &[-200_001])))
    },
    Row { name: "takeover: TTL 10, slow replies, retries", ..large(World::Lease(&RETRIES)) },
    Row {
        name: "takeover: TTL 10, slow replies, retries; a clock 1 ppm beyond the bound",
        ..broken("S1", World::Lease(&beyond_the_bound(RETRIES, &[-100_001])))
    },
    Row { name: "takeover: TTL 10, a lost message", ..large(World::Lease(&LOSS)) },
    Row {
        name: "takeover: TTL 10, a lost message; the host reports a renewal",
        ..broken("S1", World::Lease(&mishandled(LOSS)))
    },
    Row { name: "takeover: TTL 10, a refusal", ..large(World::Lease(&REFUSAL)) },
    Row {
        name: "takeover: TTL 10, a refusal; the host reports a renewal",
        ..broken("S1", World::Lease(&mishandled(REFUSAL)))
    },
    Row { name: "takeover: TTL 3, a duplicated message", ..large(World::Lease(&DUPLICATE)) },
    Row {
        name: "takeover: TTL 3, a duplicated message; the host takes it for the next reply",
        ..broken("S1", World::Lease(&mishandled(DUPLICATE)))
    },
    Row { name: "takeover: TTL 3, a crash", ..large(World::Lease(&CRASH)) },
    Row {
        name: "takeover: TTL 3, a crash; the host reuses its entropy",
        ..broken("S1", World::Lease(&mishandled(CRASH)))
    },
    Row { name: "takeover: TTL 3, a pause of two ticks", ..large(World::Lease(&PAUSE)) },
    Row {
        name: "takeover: TTL 3, a pause of two ticks; the host's clock stops",
        ..broken("S1", World::Lease(&mishandled(PAUSE)))
    },
    Row {
        name: "election: 2 observing candidates, clocks at the bound, any one fault, 8 ticks",
        short: 300_000,
        deep: 20_000_000,
        ..well(World::Election(&ELECTION))
    },
    Row {
        name: "election: an observer whose clock is 1 ppm beyond the bound",
        ..broken("S31", World::Election(&OBSERVER_BEYOND_THE_BOUND))
    },
    Row {
        name: "quorum: 1 client, clocks at the bound, held over renewals",
        short: 600_000,
        deep: 10_000_000,
        ..well(World::Quorum(&RENEWED_QUORUM))
    },
    Row {
        name: "quorum: 2 clients, clocks at the bound",
        short: 300_000,
        deep: 10_000_000,
        ..well(World::Quorum(&QUORUM))
    },
    Row {
        name: "quorum: 2 clients, clocks at the bound, any one fault or data loss",
        short: 300_000,
        deep: 10_000_000,
        ..well(World::Quorum(&FAULTY_QUORUM))
    },
    Row {
        name: "tokens: one phase, the highest of what each node counts",
        ..broken("S13", World::Naive)
    },
    Row { name: "tokens: one round with a guess", ..well(World::Tokens(&GUESS)) },
    Row { name: "tokens: two phases", ..well(World::Tokens(&TWO_PHASES)) },
    Row {
        name: "tokens: two phases, without checking the owner",
        ..well(World::Tokens(&NO_OWNER_CHECK))
    },
    Row {
        name: "tokens: two phases, timeouts, a duplicated message",
        short: 300_000,
        deep: 10_000_000,
        ..well(World::Tokens(&TIME_OUTS))
    },
    Row {
        name: "tokens: two phases, accept if equal",
        ..broken("S13", World::Tokens(&ACCEPTS_EQUAL))
    },
    Row { name: "tokens: a node loses its data", ..broken("S13", World::Tokens(&AMNESIA)) },
    Row {
        name: "tokens: a node loses its data, and returns when every lease is over",
        ..broken("S13", World::Tokens(&DELAYED_RESTART))
    },
    Row {
        name: "tokens: a node loses its data, detects it and stops voting",
        ..well(World::Tokens(&SENTINEL))
    },
];

/// A model in which every invariant must hold.
const fn well(world: World) -> Row {
    Row { name: "", breaks: None, short: 20_000_000, deep: 0, must_end: false, world }
}

/// A model that the deep run explores to its end.
const fn large(world: World) -> Row {
    Row { short: 200_000, deep: 200_000_000, must_end: true, ..well(world) }
}

/// A model with a planted flaw that must violate the given invariant.
const fn broken(breaks: &'static str, world: World) -> Row {
    // A breadth-first search keeps its frontier in memory, at about 3 kB per state.
    Row { breaks: Some(breaks), short: 2_000_000, ..well(world) }
}

const LEASE: Rules = Rules {
    clients: 2,
    term: 5,
    attempt_timeout: TICK / 2,
    rates: &[-200_000, 0, 200_000],
    attempts: 1,
    waits: &[0, 2],
    hold_ticks: 6,
    faults: 1,
    ticks: 0,
    kinds: &[Fault::Loss, Fault::Double, Fault::Refusal, Fault::Crash, Fault::Late],
    packets: 3,
    fast_clients: 0,
    uses: true,
    installs: true,
    flawed: false,
    unjudged: &[],
};

// The TTL leaves time for three attempts at a renewal, and the application can hold the lease for
// longer than one renewal extends it.
const RENEWED: Rules = Rules {
    clients: 1,
    term: 10,
    rates: &[-100_000, 0, 100_000],
    waits: &[0],
    hold_ticks: 16,
    faults: 0,
    packets: 2,
    uses: false,
    ..LEASE
};

// The slow client first violates S2. Ignoring that makes the search go on to two holders (S1).
const BEYOND_THE_BOUND: Rules =
    Rules { rates: &[-200_001, 0], faults: 0, waits: &[0], unjudged: &["S2"], ..LEASE };

const NO_INSTALL: Rules = Rules { rates: &[0], faults: 0, waits: &[0], installs: false, ..LEASE };

// Two clients, reduced until the search can end. The first has a slow network, on which a message
// can overtake another or outlast the lease. Its lease can be renewed, or expire and be taken over
// by the second. The slow rate is listed last: it has the most states, and gets the unused part of
// the state limit.
const TAKEOVER: Rules = Rules {
    term: 3,
    attempt_timeout: TICK / 5,
    rates: &[250_000, -250_000],
    waits: &[0],
    hold_ticks: 4,
    faults: 0,
    packets: 2,
    fast_clients: 1,
    uses: false,
    ..LEASE
};

// The states of two slow networks multiply, so each holds only one message.
const TWO_SLOW_NETWORKS: Rules = Rules { packets: 1, fast_clients: 0, ..TAKEOVER };

const WAITING: Rules =
    Rules { rates: &[200_000, -200_000], faults: 0, packets: 2, fast_clients: 1, ..LEASE };

// A reply that takes a tick is still in time, and a failed request can be retried successfully.
const RETRIES: Rules = Rules {
    term: 10,
    attempt_timeout: TICK / 5 * 6,
    rates: &[100_000, -100_000],
    hold_ticks: 11,
    ..TAKEOVER
};

// Recovering from these two faults takes a retry.
const LOSS: Rules = Rules { faults: 1, kinds: &[Fault::Loss], packets: 1, ..RETRIES };
const REFUSAL: Rules = Rules { kinds: &[Fault::Refusal], ..LOSS };

// These two leave an old message in flight, so they need room for another.
const DUPLICATE: Rules = Rules { faults: 1, kinds: &[Fault::Double], ..TAKEOVER };
const CRASH: Rules = Rules { kinds: &[Fault::Crash], ..DUPLICATE };

// A holder can sleep from its first renewal time until the takeover.
const PAUSE: Rules = Rules { faults: 2, kinds: &[Fault::Late], ..TAKEOVER };

// A flaw may first violate S2 or S13. Ignoring those makes the search go on to the takeover.
const fn mishandled(rules: Rules) -> Rules {
    let (_, slow) = rules.rates.split_at(1);
    Rules { rates: slow, flawed: true, unjudged: &["S2", "S13"], ..rules }
}

const fn beyond_the_bound(rules: Rules, rates: &'static [i64]) -> Rules {
    Rules { rates, unjudged: &["S2"], ..rules }
}

const ELECTION: Rules = Rules { ticks: 8, uses: false, waits: &[0], packets: 4, ..LEASE };

// The only candidate observes itself. Its slow clock also violates S2, which other models check.
const OBSERVER_BEYOND_THE_BOUND: Rules =
    Rules { clients: 1, rates: &[-200_001], faults: 0, unjudged: &["S2"], ..ELECTION };

// The fenced resource is left out, because it does not depend on the number of stores.
const QUORUM: Rules = Rules { faults: 0, waits: &[0], packets: 9, uses: false, ..LEASE };

const RENEWED_QUORUM: Rules = Rules { clients: 1, hold_ticks: 8, packets: 6, ..QUORUM };

// Data loss can leave a holder without a majority of records (S2), but S1 must still hold.
const FAULTY_QUORUM: Rules = Rules {
    faults: 1,
    kinds: &[Fault::Loss, Fault::Double, Fault::Refusal, Fault::Crash, Fault::Late, Fault::Amnesia],
    unjudged: &["S2"],
    ..QUORUM
};

const GUESS: TokenRules = TokenRules {
    rule: Rule::RIGHT,
    counters: &[[0, 0, 0]],
    amnesia: Memory::Whole,
    wakes: 0,
    doubles: 0,
    highest: 4,
};

// Earlier holders have left counters behind that a first guess does not exceed.
const TWO_PHASES: TokenRules = TokenRules { counters: &[[1, 1, 1]], ..GUESS };

const NO_OWNER_CHECK: TokenRules =
    TokenRules { rule: Rule { asks_for_owner: false, ..Rule::RIGHT }, ..TWO_PHASES };

const TIME_OUTS: TokenRules =
    TokenRules { counters: &[[0, 0, 0], [1, 1, 1], [2, 1, 0]], wakes: 1, doubles: 1, ..GUESS };

// With the owner check it takes a copy of a first request to go wrong, and a world with copies is large.
const ACCEPTS_EQUAL: TokenRules =
    TokenRules { rule: Rule { accepts_equal: true, asks_for_owner: false }, ..TWO_PHASES };

const AMNESIA: TokenRules = TokenRules { amnesia: Memory::Lost, ..GUESS };

const DELAYED_RESTART: TokenRules = TokenRules { amnesia: Memory::Away, ..GUESS };

const SENTINEL: TokenRules = TokenRules { amnesia: Memory::LostAndKnown, ..GUESS };
