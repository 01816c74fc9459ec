//! Simulates transfers: two real `Lease`s compete for a lock, and *detach* their grants, which
//! turns them into tickets. The store must keep each lease for as long as its ticket's owner relies
//! on it (S45).
//!
//! Messages are lost, delayed and duplicated, timers are late, and the clients' clock is at the
//! drift bound. The store's clock is the true time.

mod holder;
mod seen;

use std::time::Duration;

use tenure_core::{
    Detached, Drift, Event, Input, Instant, Lease, LeaseConfig, OpId, Output, Reply, RequestKind,
    Token, Wait,
};

use self::holder::Holder;
use crate::{
    clock::{Clock, MILLIS, Micros, SECONDS},
    event_queue::EventQueue,
    random::{Ppm, Random},
    single_lock::SingleLock,
    tally::Tally,
    violation::{Violation, require},
};

const TTL: Micros = 9 * SECONDS;
const DRIFT_PPM: i32 = 50_000;
/// The resolution of the store's clock: a lease can end this much before its TTL.
const QUANTUM: Micros = 100 * MILLIS;
const MARGIN: Micros = MILLIS;
/// The length of a run.
const LENGTH: Micros = 200 * SECONDS;

/// The chance that the application detaches right after an input.
const EARLY_DETACH_PPM: Ppm = 20_000;

/// Runs these seeds of the simulation of transfers.
///
/// # Errors
///
/// The first failure, as `INVARIANT broken by seed N` and a line with the reason.
pub fn run_hand_over(seeds: impl Iterator<Item = u64>) -> Result<Tally, String> {
    Tally::of(seen::ALL, seeds, |seed, tally| World::new(seed, tally).run())
}

/// A scheduled event. The numbers are indices of clients.
#[derive(Clone, Copy)]
enum Step {
    Input(usize, Input),
    Detach(usize),
    /// A client's request reaches the store.
    Execute(OpId, RequestKind),
    /// A ticket's owner sends a request to extend its lease.
    SendExtension(Detached),
    /// That request reaches the store.
    ExecuteExtension {
        grant: Detached,
        sent: Instant,
        ttl: Duration,
    },
    /// The store's reply reaches the ticket's owner.
    Extended {
        grant: Detached,
        sent: Instant,
        remaining: Duration,
    },
}

/// The state of one run.
struct World<'t> {
    random: Random,
    now: Micros,
    clock: Clock,
    events: EventQueue<Step>,
    /// The chance of a fault for each message.
    faults: Ppm,
    lock: SingleLock,
    /// The TTL of a grant before its first renewal.
    first_ttl: Duration,
    holders: [Holder; 2],
    timers: [Option<Instant>; 2],
    /// The deadlines that the owners of tickets rely on.
    tickets: Vec<(Token, Instant)>,
    tally: &'t mut Tally,
}

impl<'t> World<'t> {
    fn new(seed: u64, tally: &'t mut Tally) -> Self {
        let mut random = Random::new(seed);
        let settings = tenure_monitor::Settings {
            ttl: Duration::from_micros(TTL),
            grace: Duration::from_micros(TTL / 10),
            drift_ppm: DRIFT_PPM.unsigned_abs(),
            margin: Duration::from_micros(QUANTUM + MARGIN),
        };
        let config = LeaseConfig::builder()
            .ttl(settings.ttl)
            .grace(settings.grace)
            .drift(Drift::from_ppm(settings.drift_ppm))
            .quantum(Duration::from_micros(QUANTUM))
            .margin(Duration::from_micros(MARGIN))
            .build()
            .unwrap_or_else(|error| unreachable!("{error}"));

        Self {
            clock: Clock::new(1, random.pick(&[-DRIFT_PPM, DRIFT_PPM])),
            faults: random.pick(&[0, 100_000, 250_000]),
            first_ttl: Duration::from_micros(random.pick(&[TTL, TTL / 3])),
            random,
            now: 0,
            events: EventQueue::new(),
            lock: SingleLock::default(),
            holders: [0, 1].map(|instance| Holder::new(Lease::new(config, instance), settings)),
            timers: [None; 2],
            tickets: Vec::new(),
            tally,
        }
    }

    fn run(mut self) -> Result<(), Violation> {
        for client in 0..self.holders.len() {
            self.acquire(client);
        }

        while let Some((at, step)) = self.events.pop().filter(|(at, _)| *at < LENGTH) {
            self.now = at;
            self.take(step)?;
            self.check_deadlines()?;
        }
        self.holders.iter().try_for_each(|holder| holder.monitor.result())
    }

    /// Applies one event.
    fn take(&mut self, step: Step) -> Result<(), Violation> {
        let now = self.instant();
        match step {
            Step::Input(client, input) => {
                self.holders[client].handle(now, input, self.tally);
                // Sometimes the application detaches before the events of this input are polled.
                if self.random.chance(EARLY_DETACH_PPM) {
                    self.holders[client].detaching = true;
                }
                self.drive(client)?;
            }
            Step::Detach(client) => {
                self.holders[client].detaching = true;
                self.drive(client)?;
            }
            Step::Execute(op, mut kind) => {
                if let RequestKind::Acquire { term: ttl, .. } = &mut kind {
                    *ttl = self.first_ttl;
                }
                let client = op.instance as usize;
                let reply = self.lock.execute(self.now, kind);
                let is_late = self.holders[client].detached.contains(&kind.nonce());
                self.tally.count_if(
                    is_late && matches!(reply, Reply::Renewed { .. }),
                    seen::LATE_RENEWAL,
                );
                self.transmit(Step::Input(client, Input::Reply { op, reply, as_of: None }));
            }
            Step::SendExtension(grant) => {
                let ttl = self.random.pick(&[grant.ttl / 4, grant.ttl, grant.ttl * 3]);
                self.transmit(Step::ExecuteExtension { grant, sent: now, ttl });
            }
            Step::ExecuteExtension { grant, sent, ttl } => match self.extend(grant, ttl) {
                Some(remaining) => self.transmit(Step::Extended { grant, sent, remaining }),
                None => self.tally.count(seen::STALE),
            },
            Step::Extended { grant, sent, remaining } => {
                let left = grant.time_left(remaining, now.saturating_since(sent));
                self.tally.count_if(!left.is_zero(), seen::EXTENDED);
                if let Some(until) = now.checked_add(left) {
                    self.tickets.push((grant.token, until));
                }
            }
        }
        Ok(())
    }

    /// The loop that the documentation of `Lease::detach` asks of a driver.
    fn drive(&mut self, client: usize) -> Result<(), Violation> {
        let now = self.instant();
        if self.holders[client].detaching
            && let Some((grant, until)) = self.holders[client].detach(now, self.tally)?
        {
            self.tickets.push((grant.token, until));
            self.within(TTL, Step::SendExtension(grant));
        }
        let timer = loop {
            match self.holders[client].poll(now, self.tally)? {
                Output::Request { op, kind, .. } => self.transmit(Step::Execute(op, kind)),
                Output::Event { event: Event::Acquired { .. }, .. } => {
                    let longest = self.random.pick(&[MILLIS, 2 * TTL]);
                    self.within(longest, Step::Detach(client));
                    self.within(4 * TTL, Step::Input(client, Input::Release));
                }
                Output::Event { event: Event::Closed, .. } => self.acquire(client),
                Output::Event { .. } => {}
                Output::Wait(timer) => break timer,
            }
        };
        if timer != std::mem::replace(&mut self.timers[client], timer)
            && let Some(timer) = timer
        {
            let at = self.clock.when(self.now, timer.as_micros()) + self.delay();
            self.events.add(at, Step::Input(client, Input::Tick));
        }
        Ok(())
    }

    /// Returns the remaining TTL, or `None` if the grant has ended.
    fn extend(&mut self, grant: Detached, ttl: Duration) -> Option<Duration> {
        self.lock.expiry(grant.token)?;
        self.lock.execute(self.now, RequestKind::Renew { nonce: grant.nonce, term: ttl });
        self.lock.expiry(grant.token).map(|expiry| Duration::from_micros(expiry - self.now))
    }

    /// The store keeps each grant for as long as a machine or a ticket relies on it. This implies
    /// S1.
    fn check_deadlines(&mut self) -> Result<(), Violation> {
        let now = self.instant();
        self.tickets.retain(|(_, until)| now < *until);
        let held = self.holders.iter().filter_map(|holder| holder.held(now));
        held.chain(self.tickets.iter().copied()).try_for_each(|(token, until)| {
            let end = self.clock.when(self.now, until.as_micros());
            let expiry = self.lock.expiry(token);
            require(expiry.is_some_and(|expiry| end + QUANTUM <= expiry), "S2", || {
                format!("token {token} is relied on until {end} µs, but expires at {expiry:?}")
            })
        })
    }

    fn acquire(&mut self, client: usize) {
        let acquire = Input::Acquire { entropy: self.random.bytes(), wait: Wait::Forever };
        self.within(SECONDS, Step::Input(client, acquire));
    }

    fn transmit(&mut self, message: Step) {
        let copies = if self.random.chance(self.faults) { self.random.pick(&[0, 2]) } else { 1 };
        for _ in 0..copies {
            let at = self.now + self.delay();
            self.events.add(at, message);
        }
    }

    fn delay(&mut self) -> Micros {
        let longest = if self.random.chance(self.faults) { TTL } else { 50 * MILLIS };
        self.random.between(1, longest)
    }

    fn within(&mut self, longest: Micros, step: Step) {
        self.events.add(self.now + self.random.between(1, longest), step);
    }

    fn instant(&self) -> Instant {
        Instant::from_micros(self.clock.read(self.now))
    }
}
