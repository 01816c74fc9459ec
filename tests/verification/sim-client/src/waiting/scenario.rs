//! What a seed decides before the run: the store, the callers and the faults.

use std::{ops::Range, time::Duration};

use crate::{
    random::Random,
    time::{MILLIS, Micros, SECONDS, micros},
};

/// When the faults end.
pub(super) const CALM: Micros = 8 * SECONDS;
/// The longest poll pause, which is the default.
pub(super) const POLL: Micros = SECONDS;
/// The time limit of a caller with [`Settings::TimeLimit`].
pub(super) const AT_MOST: Micros = 5 * SECONDS;
/// How long the adapter of a blocking store waits for a silent server before it gives up.
pub(super) const SILENCE_LIMIT: Micros = 5 * SECONDS;

/// The parameters of one run.
#[derive(Clone, Debug)]
pub(super) struct Scenario {
    pub(super) seed: u64,
    pub(super) workload: Workload,
    pub(super) store: StoreKind,
    /// The longest round trip without a fault.
    pub(super) round_trip: Micros,
    /// Each process's longest round trip, if they differ. Its shortest is a tenth less.
    pub(super) round_trips: Vec<Micros>,
    /// How the adapter of a blocking store waits.
    pub(super) blocking: BlockingAdapter,
    /// The semaphore's limit.
    pub(super) limit: u32,
    pub(super) fault: Fault,
    pub(super) processes: usize,
    /// How many clients of another library lock in a loop beside them.
    pub(super) foreign_processes: usize,
    pub(super) callers: Vec<Caller>,
    /// If each caller locks in a loop, the mean length of a hold and of the pause after it.
    pub(super) loop_hold: Option<Micros>,
    /// The mean length of that pause, if it differs.
    pub(super) loop_rest: Option<Micros>,
    /// When the callers of a steady load stop arriving.
    pub(super) arrivals_end: Micros,
    /// When every call must have ended. An overload is cut off then.
    pub(super) end: Micros,
}

/// The variants of a blocking store's adapter, and of its callers.
#[derive(Clone, Copy, Debug)]
pub(super) struct BlockingAdapter {
    /// Whether it reports the progress of a wait, like PostgreSQL's. Otherwise it only blocks.
    pub(super) reports_progress: bool,
    /// Whether the callers have an `on_contended` callback, for which it reads the holder.
    pub(super) has_callbacks: bool,
    /// How long it takes to open a session.
    pub(super) connect_time: Micros,
}

impl BlockingAdapter {
    /// The seed's last digit selects the workload, so the other digits select the variant.
    const fn of(seed: u64) -> Self {
        let variant = seed / 10 % 3;
        Self { has_callbacks: variant != 1, reports_progress: variant != 2, connect_time: 0 }
    }
}

/// The pattern of callers in a run. The seed's last digit selects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Workload {
    /// Callers arrive faster than grants, and give up.
    Overload,
    /// A burst of callers meets one slow reply.
    SlowReply,
    /// Short timeouts fall into the pause for other processes, or between two polls.
    ShortTimeouts,
    /// Some callers have a TTL that is too short for the link.
    ShortTtl,
    /// Callers of one mode with equal settings, who never give up.
    Crowd,
    /// Exclusive callers with any settings, who give up at any point.
    Exclusive,
    /// Like `Exclusive`, but with readers and permits too.
    Mixed,
    /// A row of `scenarios.tsv`.
    Load,
}

/// The kind of store, which determines how callers wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StoreKind {
    /// The store has no wake-ups, so waiters poll.
    Polled,
    /// Waiters race after a wake-up, and a permit is one request.
    Notifying,
    Quorum,
    /// The store keeps its waiters in a FIFO queue.
    Queue,
    Etcd,
    /// Session locks, whose acquire is answered once it is granted.
    Blocking,
}

/// The fault of a run. Each run has only one kind, so that the oracles allow only for the delay
/// that this kind can cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    None,
    /// The store does nothing for less than an attempt timeout.
    Stall(Range<Micros>),
    /// Some replies arrive just after their timeouts.
    LateReplies,
    /// Requests and replies are lost, or take longer than their timeouts.
    Lossy,
    /// The store is down. It ignores requests if `is_silent` is set, and otherwise refuses them.
    Outage {
        during: Range<Micros>,
        is_silent: bool,
    },
    /// One server of the quorum is down for the whole run.
    NodeDown(u8),
    /// One server of the quorum keeps the lock of a client that never got a majority.
    NodeTaken(u8),
    /// Wake-ups are late or lost.
    WakeUps,
    /// The queue loses its first waiters' entries, or moves them to the end if `keeps` is set.
    Displace {
        at: Micros,
        keeps: bool,
    },
    /// An operator breaks the lock.
    Break(Micros),
    /// The first process dies.
    Death(Micros),
    /// The first process closes its store.
    Close(Micros),
}

/// One planned call: when it starts, how it acquires the lock, and how long it holds it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Caller {
    pub(super) process: usize,
    pub(super) at: Micros,
    pub(super) mode: Mode,
    pub(super) settings: Settings,
    pub(super) wait: Wait,
    pub(super) hold: Micros,
    /// Whether it writes its ID into the store's record of the holder.
    pub(super) has_label: bool,
    /// Whether its lock has seen a higher token than the store will grant.
    pub(super) has_seen_higher: bool,
}

/// The kind of lock that a caller acquires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Plain,
    Writer,
    /// A writer that takes the turnstile only once it has seen readers.
    LazyWriter,
    Reader,
    Permit,
    /// A multi-lock, whose second member nobody else wants.
    Pair,
}

/// How a caller's lock is configured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Settings {
    Usual,
    LongTtl,
    ShortTtl,
    TimeLimit,
    /// The lock has a clock of its own, which is ahead of the others.
    OtherClock,
}

/// How long a caller waits. `Cancel` drops the future instead of passing a timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    Forever,
    Once,
    Timeout(Micros),
    Cancel(Micros),
}

const ROUND_TRIPS: [Micros; 4] = [2 * MILLIS, 10 * MILLIS, 40 * MILLIS, 100 * MILLIS];
const EXCLUSIVE: [Mode; 3] = [Mode::Plain, Mode::Writer, Mode::LazyWriter];

impl StoreKind {
    pub(super) const fn has_queue(self) -> bool {
        matches!(self, Self::Queue | Self::Etcd)
    }
}

impl Mode {
    pub(super) fn is_exclusive(self) -> bool {
        EXCLUSIVE.contains(&self)
    }
}

impl Settings {
    /// The attempt timeout is a sixth of it, and the longest retry pause a twelfth.
    pub(super) const fn ttl(self) -> Micros {
        match self {
            Self::ShortTtl => 2 * SECONDS,
            Self::Usual | Self::TimeLimit | Self::OtherClock => 12 * SECONDS,
            Self::LongTtl => 18 * SECONDS,
        }
    }
}

impl Caller {
    pub(super) const PLAIN: Self = Self {
        process: 0,
        at: 0,
        mode: Mode::Plain,
        settings: Settings::Usual,
        wait: Wait::Forever,
        hold: 2 * MILLIS,
        has_label: false,
        has_seen_higher: false,
    };
}

impl Scenario {
    pub(super) fn new(seed: u64) -> Self {
        use StoreKind::{Blocking, Etcd, Notifying, Polled, Queue, Quorum};
        let random = &mut Random::new(seed);
        let workload = match seed % 10 {
            0 => Workload::Overload,
            1 => Workload::SlowReply,
            2 => Workload::ShortTimeouts,
            3 => Workload::ShortTtl,
            4 | 5 => Workload::Crowd,
            6 | 7 => Workload::Exclusive,
            _ => Workload::Mixed,
        };
        let store = random.pick(match workload {
            Workload::SlowReply | Workload::ShortTimeouts => &[Polled, Notifying, Blocking],
            Workload::Overload => &[Polled, Notifying, Quorum, Blocking],
            Workload::ShortTtl => &[Polled, Notifying, Quorum],
            Workload::Crowd => &[Polled, Notifying, Quorum, Queue, Queue, Queue, Etcd, Blocking],
            Workload::Exclusive => {
                &[Polled, Polled, Notifying, Notifying, Quorum, Queue, Etcd, Blocking]
            }
            Workload::Mixed | Workload::Load => &[Polled, Notifying, Etcd],
        });
        let mut scenario = Self::empty(seed, workload, store, random.pick(&ROUND_TRIPS));
        scenario.populate(random);
        scenario
    }

    pub(super) fn empty(
        seed: u64,
        workload: Workload,
        store: StoreKind,
        round_trip: Micros,
    ) -> Self {
        let end = 900 * SECONDS;
        Self {
            seed,
            workload,
            store,
            round_trip,
            round_trips: Vec::new(),
            blocking: BlockingAdapter::of(seed),
            limit: 2,
            fault: Fault::None,
            processes: 1,
            foreign_processes: 0,
            callers: Vec::new(),
            loop_hold: None,
            loop_rest: None,
            arrivals_end: end,
            end,
        }
    }

    /// Returns whether the callers have an `on_contended` callback.
    pub(super) fn has_callbacks(&self) -> bool {
        self.store != StoreKind::Blocking || self.blocking.has_callbacks
    }

    pub(super) fn round_trip_of(&self, process: usize) -> Micros {
        self.round_trips.get(process).copied().unwrap_or(self.round_trip)
    }

    /// Adds callers like `caller`, on average one in each `interval`, for 200 round trips.
    /// They come almost evenly, which is the worst case: no gap between two timeouts fits a
    /// request.
    fn flood(&mut self, random: &mut Random, mut caller: Caller, interval: Micros) {
        self.end = 200 * self.round_trip;
        self.arrivals_end = self.end;
        while caller.at < self.end {
            caller.process = self.callers.len() % self.processes;
            self.callers.push(caller);
            caller.at += around(random, interval);
        }
    }

    pub(super) fn longest_ttl(&self) -> Micros {
        self.callers.iter().map(|it| it.settings.ttl()).fold(Settings::Usual.ttl(), Micros::max)
    }

    fn populate(&mut self, random: &mut Random) {
        let plain = Caller::PLAIN;
        match self.workload {
            Workload::Load => unreachable!("the table has its callers"),
            Workload::Overload => {
                self.round_trip = 100 * MILLIS;
                self.processes = random.pick(&[1, 1, 2]);
                let limit = random.pick(&[5, 10, 20]) * self.round_trip;
                let wait = random.pick(&[Wait::Timeout(limit), Wait::Cancel(limit)]);
                let is_pair = wait == Wait::Timeout(20 * self.round_trip) && random.coin();
                let caller = Caller {
                    mode: if is_pair { Mode::Pair } else { random.pick(&EXCLUSIVE) },
                    wait,
                    has_label: random.coin(),
                    ..plain
                };
                let interval = random.pick(&[50, 80, 150]) * MILLIS / self.processes as u64;
                self.flood(random, caller, interval);
            }
            Workload::SlowReply => {
                let stall = time(random, SECONDS..1_700 * MILLIS);
                self.fault = Fault::Stall(0..stall);
                self.callers = vec![Caller { wait: Wait::Timeout(stall * 5 / 3), ..plain }; 30];
            }
            Workload::ShortTimeouts => {
                self.round_trip = random.pick(&[2, 2, 100]) * MILLIS;
                if random.chance(250_000) {
                    // The first pause after each of the holds below.
                    self.fault = Fault::Close(random.pick(&[1_300, 2_700]) * MILLIS);
                }
                self.callers =
                    vec![Caller { hold: random.pick(&[200, 1_300]) * MILLIS, ..plain }; 15];
                if random.coin() {
                    self.processes = 2;
                    self.callers = vec![
                        Caller { process: 1, hold: 2 * SECONDS, ..plain },
                        Caller { at: 10 * MILLIS, ..plain },
                    ];
                }
                for _ in 0..25 {
                    let wait = Wait::Timeout(time(random, 10 * MILLIS..150 * MILLIS));
                    self.callers.push(Caller {
                        at: time(random, SECONDS..3 * SECONDS),
                        wait,
                        ..plain
                    });
                }
            }
            Workload::ShortTtl => {
                self.round_trip = 400 * MILLIS;
                let short = Caller {
                    settings: Settings::ShortTtl,
                    wait: Wait::Timeout(30 * SECONDS),
                    ..plain
                };
                self.callers.push(short);
                for _ in 0..random.between(1, 8) {
                    self.callers.push(Caller {
                        at: time(random, MILLIS..CALM),
                        ..random.pick(&[short, plain, plain])
                    });
                }
            }
            Workload::Crowd | Workload::Exclusive | Workload::Mixed => {
                self.processes = random.pick(&[1, 1, 2, 3]);
                self.fault = self.any_fault(random);
                self.spread_out(random);
                let has_readers = !matches!(
                    self.store,
                    StoreKind::Queue | StoreKind::Quorum | StoreKind::Blocking
                );
                let mode =
                    if has_readers && random.chance(250_000) { Mode::Permit } else { Mode::Plain };
                for process in 0..self.processes {
                    let spread = random.pick(&[100 * MILLIS, 3 * SECONDS, 2 * CALM]);
                    let start = time(random, 0..CALM);
                    let longest_hold = random.pick(&[5, 100, 800]) * MILLIS;
                    for _ in 0..random.between(1, 40) {
                        let longest = if random.chance(30_000) { CALM } else { longest_hold };
                        let at = time(random, start..start + spread);
                        let hold = time(random, MILLIS..longest);
                        self.callers
                            .push(self.vary(random, Caller { process, at, mode, hold, ..plain }));
                    }
                }
            }
        }
    }

    /// Moves some processes nearer to the store than the first.
    fn spread_out(&mut self, random: &mut Random) {
        self.round_trips = vec![self.round_trip; self.processes];
        for round_trip in &mut self.round_trips[1..] {
            *round_trip = random.pick(&ROUND_TRIPS).min(self.round_trip);
        }
    }

    fn vary(&self, random: &mut Random, caller: Caller) -> Caller {
        use Settings::{LongTtl, OtherClock, TimeLimit, Usual};
        if self.workload == Workload::Crowd {
            return caller;
        }
        let longest = random.pick(&[4 * self.round_trip, POLL, CALM]);
        let limit = time(random, MILLIS..longest);
        let timeout = Wait::Timeout(limit);
        let cancel = Wait::Cancel(limit);
        let shares = self.workload == Workload::Mixed && random.coin();
        Caller {
            mode: random.pick(if shares { &[Mode::Reader, Mode::Permit] } else { &EXCLUSIVE }),
            settings: random.pick(&[Usual, Usual, Usual, Usual, LongTtl, TimeLimit, OtherClock]),
            wait: random.pick(&[
                Wait::Forever,
                Wait::Forever,
                Wait::Once,
                timeout,
                timeout,
                timeout,
                cancel,
                cancel,
            ]),
            has_label: random.chance(250_000),
            has_seen_higher: !shares && self.store != StoreKind::Quorum && random.chance(250_000),
            ..caller
        }
    }

    fn any_fault(&self, random: &mut Random) -> Fault {
        let at = time(random, SECONDS..CALM - SECONDS);
        match (random.between(0, 11), self.store) {
            (0, _) => Fault::Stall(at..at + 500 * MILLIS),
            // The model of sessions has no single message that is lost, and no dead client.
            (1 | 2 | 5, StoreKind::Blocking) => Fault::None,
            (1, _) | (10, StoreKind::Queue) => Fault::LateReplies,
            (2, _) => Fault::Lossy,
            (3 | 4, _) => Fault::Outage { during: at / 2..CALM, is_silent: random.coin() },
            (5, _) => Fault::Death(at),
            (6, _) => Fault::Close(at),
            (7 | 8, StoreKind::Quorum) => Fault::NodeDown(random.pick(&[0, 1, 2])),
            (7, _) => Fault::WakeUps,
            (8 | 9, StoreKind::Queue) => {
                Fault::Displace { at: CALM, keeps: random.chance(750_000) }
            }
            (8, StoreKind::Polled | StoreKind::Notifying)
                if self.workload == Workload::Exclusive =>
            {
                Fault::Break(at)
            }
            _ => Fault::None,
        }
    }
}

/// Returns the times before `end` of a Poisson process with this mean `interval`.
pub(super) fn random_arrivals(random: &mut Random, interval: Micros, end: Micros) -> Vec<Micros> {
    const STEPS: u64 = 1 << 32;

    let mut arrivals = Vec::new();
    let mut at = 0;
    while at < end {
        arrivals.push(at / MILLIS * MILLIS);
        let uniform = random.between(1, STEPS) as f64 / STEPS as f64;
        at += micros(Duration::from_micros(interval).mul_f64(uniform.ln().abs()));
    }
    arrivals
}

/// Returns between half and one and a half times `mean`.
pub(super) fn around(random: &mut Random, mean: Micros) -> Micros {
    time(random, mean / 2..mean * 3 / 2)
}

/// Returns whole milliseconds, which is the resolution of tokio's timers.
pub(super) fn time(random: &mut Random, within: Range<Micros>) -> Micros {
    random.between(within.start.div_ceil(MILLIS), within.end / MILLIS) * MILLIS
}
