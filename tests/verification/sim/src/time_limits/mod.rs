//! Simulates a real `TimeLimit` around a real `Lease`. The limit must only shorten the lease, warn
//! one grace period before its end, and then end the lease (S44).
//!
//! One holder acquires again and again. Its renewals fail, its timers are late, and it pauses and
//! starts the limit as a multi-lock does while it waits for later members.

mod oracle;
mod seen;

use std::time::Duration;

use tenure_core::{
    Event, Failure, Input, Instant, Lease, LeaseConfig, OpId, Output, RequestKind, TimeLimit, Wait,
};

use self::oracle::Oracle;
use crate::{
    clock::{MILLIS, Micros, SECONDS},
    event_queue::EventQueue,
    random::{Ppm, Random},
    single_lock::SingleLock,
    tally::Tally,
    violation::Violation,
};

const TTL: Micros = 9 * SECONDS;
const LENGTH: Micros = 200 * SECONDS;

/// Runs these seeds of the simulation of time limits.
///
/// # Errors
///
/// The first failure, as `INVARIANT broken by seed N` and a line with the reason.
pub fn run_time_limits(seeds: impl Iterator<Item = u64>) -> Result<Tally, String> {
    Tally::of(seen::ALL, seeds, |seed, tally| World::new(seed, tally).run())
}

enum SimEvent {
    Lease(Input),
    /// A request reaches the store.
    Executes(OpId, RequestKind),
    /// The holder pauses the limit, because it waits for another lease.
    Pause,
    /// The holder restarts the limit, because it has got its last lease.
    Start,
}

struct World<'t> {
    random: Random,
    now: Micros,
    events: EventQueue<SimEvent>,
    wake_at: Option<Instant>,
    /// The chance of a fault for each message.
    faults: Ppm,
    lock: SingleLock,
    lease: Lease,
    limit: TimeLimit,
    /// The length of the time limit.
    length: Micros,
    oracle: Oracle<'t>,
}

impl<'t> World<'t> {
    fn new(seed: u64, tally: &'t mut Tally) -> Self {
        let mut random = Random::new(seed);
        let config = LeaseConfig::builder().ttl(Duration::from_micros(TTL)).build();
        let config = config.unwrap_or_else(|error| unreachable!("{error}"));
        let length = random.pick(&[1, 5, 12, 30]) * SECONDS;
        let grace = if random.coin() { Some(random.between(0, length - 1)) } else { None };
        let limit = TimeLimit::new(
            Duration::from_micros(length),
            grace.map(Duration::from_micros),
            &config,
        );
        let default_grace = (config.grace().as_micros() as Micros).min(length / 2);
        Self {
            faults: random.pick(&[0, 100_000, 300_000]),
            random,
            now: 0,
            events: EventQueue::new(),
            wake_at: None,
            lock: SingleLock::default(),
            lease: Lease::new(config, 0),
            limit: limit.unwrap_or_else(|error| unreachable!("{error}")),
            length,
            oracle: Oracle::new(length, grace.unwrap_or(default_grace), tally),
        }
    }

    fn run(mut self) -> Result<(), Violation> {
        self.acquire();
        while let Some((at, sim_event)) = self.events.pop().filter(|(at, _)| *at < LENGTH) {
            // The process may be suspended. Everything that it missed then happens at once.
            let pause = if self.random.chance(self.faults / 10) { TTL } else { 0 };
            self.now = self.now.max(at + self.random.between(0, pause));
            let now = self.instant();
            let held = self.lease.held(now).is_some();
            let input = match sim_event {
                SimEvent::Lease(input) => input,
                SimEvent::Executes(op, kind) => {
                    let reply = self.lock.execute(self.now, kind);
                    self.transmit(SimEvent::Lease(Input::Reply { op, reply, as_of: None }));
                    continue;
                }
                SimEvent::Pause | SimEvent::Start if !held => continue,
                SimEvent::Pause => {
                    self.limit.pause(now);
                    self.oracle.on_pause(self.now);
                    self.within(2 * self.length, SimEvent::Start);
                    Input::Tick
                }
                SimEvent::Start => {
                    self.limit.start(now);
                    self.oracle.on_restart(self.now);
                    Input::Tick
                }
            };
            self.drive(input)?;
        }
        Ok(())
    }

    /// Passes an input to the lease and polls it, as the documentation of `TimeLimit` prescribes.
    fn drive(&mut self, input: Input) -> Result<(), Violation> {
        let now = self.instant();
        if input == Input::Release {
            self.limit.cancel();
            self.oracle.releases();
        }
        self.lease.handle(now, input);

        // Poll until both the lease and the limit are idle. `next` is their earliest wake-up time.
        let next = loop {
            match self.lease.poll() {
                Output::Request { op, .. } if self.random.chance(self.faults) => {
                    let failed = Input::Failed { op, failure: Failure::NotSent };
                    self.within(MILLIS, SimEvent::Lease(failed));
                }
                Output::Request { op, kind, .. } => self.transmit(SimEvent::Executes(op, kind)),
                Output::Event { event, .. } => {
                    let reported = self.limit.filter(now, event);
                    self.oracle.check_filter(self.now, event, reported)?;
                    self.react(event);
                }
                Output::Wait(next) => {
                    let reported = self.limit.poll(now);
                    self.oracle.check_poll(self.now, reported)?;
                    match reported {
                        Some(Event::Lost { .. }) => self.lease.handle(now, Input::Release),
                        Some(_) => {}
                        None => break next.into_iter().chain(self.limit.due()).min(),
                    }
                }
            }
        };

        if let Some(at) = next
            && self.wake_at != next
        {
            self.wake_at = next;
            self.events.add(at.as_micros(), SimEvent::Lease(Input::Tick));
        }

        let validity = self.lease.held(now).map(|held| (held.basis, self.limit.cap(held.basis)));
        self.oracle.waits(self.now, self.limit.due(), validity)
    }

    fn react(&mut self, event: Event) {
        match event {
            Event::Acquired { .. } => {
                for sim_event in [SimEvent::Pause, SimEvent::Lease(Input::Release)] {
                    if self.random.chance(300_000) {
                        self.within(self.length, sim_event);
                    }
                }
            }
            Event::Closed => self.acquire(),
            _ => {}
        }
    }

    fn acquire(&mut self) {
        let acquire = Input::Acquire { entropy: self.random.bytes(), wait: Wait::Forever };
        self.within(SECONDS, SimEvent::Lease(acquire));
    }

    fn transmit(&mut self, message: SimEvent) {
        if !self.random.chance(self.faults) {
            self.within(50 * MILLIS, message);
        }
    }

    fn within(&mut self, longest: Micros, sim_event: SimEvent) {
        self.events.add(self.now + self.random.between(1, longest), sim_event);
    }

    const fn instant(&self) -> Instant {
        Instant::from_micros(self.now)
    }
}
