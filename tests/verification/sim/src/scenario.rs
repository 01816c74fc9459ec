//! The parameters that a seed chooses before a run: the stores, the clients and the faults.

use std::time::Duration;

use tenure_core::{Assurance, Drift, LeaseConfig, Token, Waiting};

use crate::{
    bounds,
    clock::{MILLIS, Micros, SECONDS},
    random::{Ppm, Random},
    settings::{Profile, Settings},
    store::{ClockTokens, StorePlan},
    violation::Violation,
};

/// The kind of store in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Kind {
    /// A lock with a TTL, which waiters poll.
    Polled,
    /// Like `Polled`, but the store also notifies waiters.
    Hinted,
    /// A FIFO queue whose entries have a TTL.
    Queue,
    /// A lock tied to a session, which waiters poll.
    Session,
    /// A lock tied to a session, whose acquire blocks until the lock is free.
    Blocking,
    /// Three nodes, with a majority of two.
    Quorum3,
    /// Four nodes, with a majority of three. A tie is possible.
    Quorum4,
    /// Five nodes, with a majority of three.
    Quorum5,
}

impl Kind {
    /// All kinds. Seed `n` gets the one at index `n` modulo their number.
    pub const ALL: [Self; 8] = [
        Self::Polled,
        Self::Hinted,
        Self::Queue,
        Self::Session,
        Self::Blocking,
        Self::Quorum3,
        Self::Quorum4,
        Self::Quorum5,
    ];

    pub(crate) fn is_session(self) -> bool {
        matches!(self, Self::Session | Self::Blocking)
    }

    pub(crate) fn is_quorum(self) -> bool {
        self.sites() > 1
    }

    /// Returns the number of nodes, or 1 for a single store.
    pub(crate) fn sites(self) -> usize {
        match self {
            Self::Polled | Self::Hinted | Self::Queue | Self::Session | Self::Blocking => 1,
            Self::Quorum3 => 3,
            Self::Quorum4 => 4,
            Self::Quorum5 => 5,
        }
    }

    pub(crate) fn majority(self) -> usize {
        self.sites() / 2 + 1
    }
}

/// The parameters of a run, which are all chosen before it starts.
#[derive(Clone, Debug)]
pub(crate) struct Scenario {
    pub(crate) kind: Kind,
    /// The maximum drift between a client and a store in ppm, of which the store may use
    /// `store_drift_bound`.
    pub(crate) bound: i32,
    pub(crate) store_drift_bound: i32,
    pub(crate) clients: Vec<ClientPlan>,
    pub(crate) sites: Vec<SitePlan>,
    pub(crate) faults: Faults,
    /// Whether the run has no faults.
    pub(crate) faultless: bool,
    /// Whether the first two clients share a host, and so its clock and its pauses.
    pub(crate) same_host: bool,
    /// Whether the resource also enforces the order of each holder's writes.
    pub(crate) ordered: bool,
    /// Whether a holder installs its token before its first read.
    pub(crate) installs: bool,
    /// Whether the resource loses its fence when it restarts.
    pub(crate) resource_loses_fence: bool,
    /// Whether the first two clients draw the same entropy.
    pub(crate) clones: bool,
    pub(crate) amnesia: Amnesia,
    /// Whether nodes may lose their counters unnoticed. Such a loss sets `World::lost_data`.
    pub(crate) may_regress: bool,
    /// When fault injection ends. Every client must then acquire the lock.
    pub(crate) faults_stop_at: Micros,
}

/// The parameters of a store, or of one node.
#[derive(Clone, Debug)]
pub(crate) struct SitePlan {
    pub(crate) store: StorePlan,
    pub(crate) clock: ClockPlan,
}

/// How a node behaves after it restarts without its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Amnesia {
    /// It detects the loss, because a marker key (the *sentinel*) is missing. It refuses to vote
    /// until an operator *seeds* it, which restores its token counter.
    Sentinel,
    /// It votes at once.
    Unnoticed,
    /// It stays down for longer than any TTL, and then votes.
    Delayed,
}

/// The parameters of one client.
#[derive(Clone, Debug)]
pub(crate) struct ClientPlan {
    pub(crate) config: LeaseConfig,
    /// The parameters with which the simulator computes deadlines (D1), independently of the core.
    pub(crate) deductions: Deductions,
    pub(crate) clock: ClockPlan,
    pub(crate) app: AppPlan,
    /// How long before the deadline `Stopping` is due.
    pub(crate) grace: Micros,
    /// The shortest and the longest pause between two polls.
    pub(crate) poll: (Micros, Micros),
    /// Whether to skip checking the arithmetic of deadlines.
    pub(crate) outcomes_only: bool,
    /// Whether the client runs an election instead of a plain lock.
    pub(crate) elects: bool,
    /// The result of the checks in `bounds::build`.
    pub(crate) config_check: Result<(), Violation>,
}

/// The amounts subtracted from a TTL to get a safe deadline.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deductions {
    /// The bound on clock drift.
    pub(crate) drift: Ppm,
    /// The resolution of the store's clock.
    pub(crate) quantum: Micros,
    pub(crate) margin: Micros,
}

impl Deductions {
    /// Returns the TTL minus the drift, the store's clock resolution and the margin (D1).
    pub(crate) fn usable(&self, ttl: Duration) -> Micros {
        let ttl = ttl.as_micros();
        let drift = (ttl * u128::from(self.drift)).div_ceil(1_000_000);
        let off = drift + u128::from(self.quantum + self.margin);
        ttl.saturating_sub(off) as Micros
    }

    /// Returns how long after its last renewal a lease has certainly expired (L1).
    pub(crate) fn max_lifetime(&self, ttl: Duration) -> Micros {
        let ttl = ttl.as_micros();
        let drift = (ttl * u128::from(self.drift)).div_ceil(1_000_000);
        (ttl + drift) as Micros + self.quantum
    }
}

#[derive(Clone, Debug)]
pub(crate) struct ClockPlan {
    pub(crate) reading: Micros,
    /// The clock's rate is one of these, in parts per million off true time.
    pub(crate) rates: [i32; 2],
}

/// The parameters of a client's application.
#[derive(Clone, Debug)]
pub(crate) struct AppPlan {
    pub(crate) start_delay: Micros,
    pub(crate) hold: Micros,
    pub(crate) step: Micros,
    /// The probability per step of cancelling a wait.
    pub(crate) cancel_chance: Ppm,
    /// The probability per step of an `Acquire` while the machine is in use.
    pub(crate) reacquire_chance: Ppm,
    /// The longest delay between checking the lease and the write's arrival at the resource.
    pub(crate) write_delay: Micros,
}

/// The rates and durations of faults. Zero disables a fault. `*_every` is a mean interval, and
/// `*_for` a maximum duration.
#[derive(Clone, Debug, Default)]
pub(crate) struct Faults {
    pub(crate) latency: Micros,
    pub(crate) loss: Ppm,
    pub(crate) duplicate: Ppm,
    pub(crate) slow: Ppm,
    pub(crate) slow_by: Micros,
    pub(crate) hint_loss: Ppm,
    pub(crate) not_sent: Ppm,
    pub(crate) refused: Ppm,
    /// The share of lost messages that the driver reports as `Unknown`. The others time out.
    pub(crate) reports: Ppm,
    pub(crate) misdelivered: Ppm,
    /// The probability of a reply of the wrong kind, or for the wrong attempt.
    pub(crate) garbled: Ppm,
    /// The probability that a renewal's reply has an `as_of` time.
    pub(crate) early_exchange: Ppm,
    pub(crate) late_wake: Micros,
    /// The probability that a driver stops polling for a while after a drain.
    pub(crate) undrained: Ppm,
    pub(crate) pause_every: Micros,
    pub(crate) pause_for: Micros,
    pub(crate) stall_every: Micros,
    pub(crate) stall_for: Micros,
    pub(crate) partition_every: Micros,
    pub(crate) partition_for: Micros,
    pub(crate) crash_every: Micros,
    pub(crate) locked_out_every: Micros,
    pub(crate) clock_back_every: Micros,
    pub(crate) clock_ahead_every: Micros,
    pub(crate) rate_change_every: Micros,
    pub(crate) break_every: Micros,
    pub(crate) flush_every: Micros,
    pub(crate) spurious_hint_every: Micros,
    pub(crate) ttl_change_every: Micros,
    pub(crate) node_crash_every: Micros,
    pub(crate) amnesia_every: Micros,
    pub(crate) failover_every: Micros,
    pub(crate) resource_restart_every: Micros,
}

impl Scenario {
    pub(crate) fn new(seed: u64, settings: Settings) -> (Self, Random) {
        let mut random = Random::new(seed);
        let mut scenario = match settings.profile {
            Profile::DriftAtBound => Self::of_drift(seed, &mut random, 0),
            Profile::DriftBeyondBound => Self::of_drift(seed, &mut random, 1),
            profile => Self::swarm(seed, &mut random, profile),
        };
        for client in &mut scenario.clients {
            client.outcomes_only = settings.outcomes_only;
        }
        settings.limit(&mut scenario);
        (scenario, random)
    }

    /// Builds a scenario with a random store, random clients and a random subset of the faults.
    fn swarm(seed: u64, random: &mut Random, profile: Profile) -> Self {
        let nodes = [Kind::Quorum3, Kind::Quorum4, Kind::Quorum5];
        let clock_tokens = ClockTokens::of(profile);
        let kinds = match profile {
            _ if clock_tokens.is_some() => &[Kind::Polled, Kind::Hinted][..],
            Profile::Amnesia | Profile::DelayedRestart => &nodes[..],
            _ => &Kind::ALL[..],
        };
        let kind = kinds[(seed % kinds.len() as u64) as usize];

        // The drift bound is split between the store's clock and the clients'.
        let bound: i32 = random.pick(&[1_000, 1_000, 20_000, 100_000, 150_000]);
        let some = random.between(0, bound as u64) as i32;
        let at_store = random.pick(&[0, bound / 2, bound, some]);
        let tick = random.pick(&[1, MILLIS, MILLIS, 100 * MILLIS]);
        let base_ttl = random.between(10, 50) * SECONDS;
        let mut sites: Vec<_> = (0..kind.sites())
            .map(|_| SitePlan {
                store: StorePlan::new(random, kind, tick, base_ttl),
                clock: ClockPlan::new(random, at_store),
            })
            .collect();
        for site in &mut sites {
            // Derived from the seed directly, to leave the random sequence unchanged.
            site.store.hands_off = seed / kinds.len() as u64 % 2 == 1;
        }

        let deductions = Deductions { drift: bound as Ppm, quantum: tick, margin: MILLIS };
        let mut clients: Vec<_> = (0..random.between(2, 5))
            .map(|_| {
                let clock = ClockPlan::new(random, bound - at_store);
                ClientPlan::new(random, kind, base_ttl, deductions, clock)
            })
            .collect();
        let one_in = if kind.is_quorum() { 4 } else { 2 };
        for client in &mut clients {
            client.elects = seed / (2 * kinds.len() as u64) % one_in == one_in - 1;
        }
        let same_host = random.between(0, 3) == 0;
        if same_host {
            clients[1].clock = clients[0].clock.clone();
        }

        let faultless = profile == Profile::Swarm && random.between(0, 15) == 0;
        let may_regress = kind.is_quorum() && random.between(0, 3) == 0;
        let mut faults =
            if faultless { Faults::none(random) } else { Faults::swarm(random, kind, may_regress) };
        let amnesia = if may_regress {
            random.pick(&[Amnesia::Unnoticed, Amnesia::Delayed])
        } else {
            Amnesia::Sentinel
        };
        let mut scenario = Self {
            kind,
            bound,
            store_drift_bound: at_store,
            clients,
            sites,
            faultless,
            same_host,
            ordered: random.coin(),
            installs: profile != Profile::NoInstall,
            resource_loses_fence: profile == Profile::ResourceLosesFence,
            clones: profile == Profile::Clones,
            amnesia,
            may_regress,
            faults_stop_at: random.between(200, 500) * SECONDS,
            faults: Faults::default(),
        };

        if let Profile::Amnesia | Profile::DelayedRestart = profile {
            // Nodes lose data, but the checks stay enabled, so they must fail.
            faults.amnesia_every = random.between(25, 100) * SECONDS;
            scenario.may_regress = false;
            let delayed = profile == Profile::DelayedRestart;
            scenario.amnesia = if delayed { Amnesia::Delayed } else { Amnesia::Unnoticed };
        }
        if profile == Profile::ResourceLosesFence {
            faults.resource_restart_every = random.between(5, 25) * SECONDS;
        }
        if clock_tokens.is_some() {
            faults.flush_every = random.between(10, 60) * SECONDS;
            let store = &mut scenario.sites[0].store;
            store.clock_tokens = clock_tokens;
            store.initial_counter = 0;
        }
        scenario.faults = faults;
        scenario
    }

    /// Builds a scenario whose clients' clocks are `excess` ppm slower than the bound. Partitions
    /// make leases expire. There is no margin and almost no latency to hide an error.
    fn of_drift(seed: u64, random: &mut Random, excess: i32) -> Self {
        let kinds = [Kind::Polled, Kind::Queue, Kind::Quorum3];
        let kind = kinds[(seed % kinds.len() as u64) as usize];
        let bound: i32 = random.pick(&[100, 1_000, 20_000, 100_000]);
        let base_ttl = random.between(30, 60) * SECONDS;
        let sites = (0..kind.sites())
            .map(|_| SitePlan {
                store: StorePlan::plain(1),
                clock: ClockPlan { reading: random.between(0, SECONDS), rates: [0, 0] },
            })
            .collect();
        let deductions = Deductions { drift: bound as Ppm, quantum: 1, margin: 0 };
        let clients = (0..2)
            .map(|_| {
                let rate = -(bound + excess);
                let clock = ClockPlan { reading: random.between(0, SECONDS), rates: [rate, rate] };
                let plan = ClientPlan::new(random, kind, base_ttl, deductions, clock);
                let app = AppPlan {
                    hold: 4 * base_ttl,
                    cancel_chance: 0,
                    reacquire_chance: 0,
                    ..plan.app
                };
                ClientPlan { app, ..plan }
            })
            .collect();
        Self {
            kind,
            bound,
            store_drift_bound: 0,
            clients,
            sites,
            faults: Faults {
                latency: 3,
                reports: 1_000_000,
                partition_every: 20 * SECONDS,
                partition_for: 2 * base_ttl,
                ..Faults::default()
            },
            faultless: false,
            same_host: false,
            ordered: true,
            installs: true,
            resource_loses_fence: false,
            clones: false,
            amnesia: Amnesia::Sentinel,
            may_regress: false,
            faults_stop_at: 600 * SECONDS,
        }
    }

    pub(crate) fn has_clock_tokens(&self) -> bool {
        self.sites[0].store.clock_tokens.is_some()
    }

    /// Returns how long a node that lost its data must wait for all earlier attempts to end.
    pub(crate) fn rejoin_delay(&self) -> Micros {
        2 * self.max_ttl()
    }

    pub(crate) fn max_ttl(&self) -> Micros {
        let asked = self.clients.iter().map(|plan| plan.config.ttl().as_micros() as Micros).max();
        let granted = self.sites.iter().map(|site| site.store.ttl_range.0).max();
        asked.max(granted).unwrap_or(0)
    }
}

impl ClockTokens {
    fn of(profile: Profile) -> Option<Self> {
        let sound = Self { setback: 0, old_client: None };
        match profile {
            Profile::ClockTokens => Some(sound),
            Profile::ClockTokensBehind => Some(Self { setback: 60 * SECONDS, ..sound }),
            Profile::ClockTokensMixed => Some(Self { old_client: Some(0), ..sound }),
            _ => None,
        }
    }
}

impl StorePlan {
    fn new(random: &mut Random, kind: Kind, tick: Micros, base_ttl: Micros) -> Self {
        let ttl_range = match random.between(0, 7) {
            0 => (base_ttl * 5 / 2, Micros::MAX),
            1 => (0, base_ttl * 9 / 10),
            _ => (0, Micros::MAX),
        };
        Self {
            tick,
            ttl_range,
            reports_remaining: random.coin(),
            reports_holder: random.coin(),
            hands_off: false,
            queue_grants: random.coin(),
            renews_exactly: random.coin(),
            initial_counter: match random.between(0, 39) {
                0 if matches!(kind, Kind::Polled | Kind::Hinted | Kind::Queue) => {
                    Token::MAX.get() - random.between(1, 20)
                }
                _ => 0,
            },
            renews_falsely: matches!(kind, Kind::Polled | Kind::Hinted)
                && random.between(0, 15) == 0,
            clock_tokens: None,
        }
    }

    /// Returns a store that grants the requested TTL and has no unusual behaviour.
    pub(crate) fn plain(tick: Micros) -> Self {
        Self {
            tick,
            ttl_range: (0, Micros::MAX),
            reports_remaining: false,
            reports_holder: false,
            hands_off: false,
            queue_grants: true,
            renews_exactly: false,
            initial_counter: 0,
            renews_falsely: false,
            clock_tokens: None,
        }
    }
}

impl ClientPlan {
    fn new(
        random: &mut Random,
        kind: Kind,
        base_ttl: Micros,
        deductions: Deductions,
        clock: ClockPlan,
    ) -> Self {
        // Clients may request different TTLs, as during a rolling upgrade.
        let ttl = base_ttl * random.pick(&[100, 100, 100, 80, 130]) / 100;
        let floor = random.between(25, 250) * MILLIS;
        let waiting = match kind {
            Kind::Polled | Kind::Session | Kind::Quorum3 | Kind::Quorum4 | Kind::Quorum5 => {
                Waiting::Poll
            }
            Kind::Hinted => Waiting::PollAndWatch,
            Kind::Queue => Waiting::Queue,
            Kind::Blocking => Waiting::Block,
        };

        // Use the default grace period, or a random one that leaves room for two renewals.
        let usual = (ttl / 10).clamp(100 * MILLIS, 5 * SECONDS);
        let chosen = if random.coin() { Some(ttl / random.between(9, 30)) } else { None };
        let mut builder = LeaseConfig::builder();
        if let Some(grace) = chosen {
            builder = builder.grace(Duration::from_micros(grace));
        }
        let grace = chosen.unwrap_or(usual);
        let ceiling = floor * random.between(4, 30);

        let builder = builder
            .ttl(Duration::from_micros(ttl))
            .drift(Drift::from_ppm(deductions.drift))
            .quantum(Duration::from_micros(deductions.quantum))
            .margin(Duration::from_micros(deductions.margin))
            .attempt_timeout(Duration::from_micros(ttl / random.between(8, 16)))
            .poll_pause(Duration::from_micros(floor), Duration::from_micros(ceiling))
            .waiting(waiting)
            // Two clients in three. This draws no number, so a seed keeps its other choices.
            .retry_refusals(!(floor / MILLIS).is_multiple_of(3))
            .assurance(if kind.is_session() { Assurance::Session } else { Assurance::Term });
        let built = bounds::build(builder, ttl, grace, deductions);
        Self {
            config: builder.build().unwrap_or_default(),
            config_check: built.map(|_| ()),
            grace,
            poll: (floor, ceiling),
            deductions,
            clock,
            app: AppPlan::new(random, ttl),
            outcomes_only: false,
            elects: false,
        }
    }
}

impl ClockPlan {
    /// Picks rates within ±`bound`, usually exactly at the bound.
    fn new(random: &mut Random, bound: i32) -> Self {
        let within = random.between(0, 2 * bound as u64) as i32 - bound;
        let rates = random.pick(&[[-bound, -bound], [bound, bound], [-bound, bound], [0, within]]);
        Self { reading: random.between(0, 1_000 * SECONDS), rates }
    }
}

impl AppPlan {
    fn new(random: &mut Random, ttl: Micros) -> Self {
        Self {
            start_delay: random.between(1, 15_000) * MILLIS,
            hold: ttl * random.between(1, 30) / 10,
            step: random.between(250, 4_000) * MILLIS,
            cancel_chance: random.pick(&[0, 10_000, 100_000]),
            reacquire_chance: random.pick(&[0, 0, 20_000]),
            write_delay: random.pick(&[10 * MILLIS, SECONDS, 2 * ttl]),
        }
    }
}

impl Faults {
    fn none(random: &mut Random) -> Self {
        Self { latency: random.between(1, 20) * MILLIS, ..Self::default() }
    }

    /// Enables each fault in about one run of three, at a random rate.
    fn swarm(random: &mut Random, kind: Kind, may_regress: bool) -> Self {
        let mut faults = Self::none(random);
        let on = |random: &mut Random| random.between(0, 2) == 0;
        let rate = |random: &mut Random, most: Ppm| {
            if on(random) { random.between(1, u64::from(most)) as Ppm } else { 0 }
        };
        faults.loss = rate(random, 200_000);
        faults.duplicate = rate(random, 200_000);
        faults.slow = rate(random, 200_000);
        faults.hint_loss = rate(random, 1_000_000);
        if random.between(0, 7) == 0 {
            faults.hint_loss = 1_000_000;
        }
        faults.garbled = rate(random, 50_000);
        faults.partition_for = 75 * SECONDS;
        faults.not_sent = rate(random, 200_000);
        faults.refused = rate(random, 200_000);
        faults.misdelivered = rate(random, 100_000);
        faults.undrained = rate(random, 30_000);
        faults.early_exchange = rate(random, 500_000);

        faults.reports = random.pick(&[0, 500_000, 1_000_000]);
        faults.slow_by = random.pick(&[3 * SECONDS, 15 * SECONDS, 75 * SECONDS]);
        faults.late_wake = random.pick(&[0, 0, 30 * MILLIS, 2_500 * MILLIS]);
        faults.pause_for = random.pick(&[5 * SECONDS, 25 * SECONDS, 125 * SECONDS]);
        faults.stall_for = random.pick(&[5 * SECONDS, 40 * SECONDS]);

        let every = |random: &mut Random, least: u64| {
            if on(random) { random.between(5 * least, 200) * SECONDS } else { 0 }
        };
        faults.pause_every = every(random, 3);
        faults.stall_every = every(random, 5);
        faults.partition_every = every(random, 4);
        faults.crash_every = every(random, 5);
        faults.spurious_hint_every = every(random, 1);
        faults.rate_change_every = every(random, 1);
        faults.clock_ahead_every = every(random, 5);
        faults.locked_out_every = if random.coin() { every(random, 10) } else { 0 };
        faults.clock_back_every = if random.coin() { every(random, 8) } else { 0 };
        faults.break_every = if kind.is_session() { every(random, 4) } else { 0 };
        let flushed = !kind.is_quorum() && random.between(0, 3) == 0;
        faults.flush_every = if flushed { every(random, 15) } else { 0 };
        faults.node_crash_every = if kind.is_quorum() { every(random, 2) } else { 0 };
        faults.amnesia_every = if kind.is_quorum() { every(random, 5) } else { 0 };
        faults.failover_every = if may_regress { every(random, 5) } else { 0 };
        faults.resource_restart_every = every(random, 5);
        faults.ttl_change_every = if random.coin() { every(random, 10) } else { 0 };
        faults
    }
}
