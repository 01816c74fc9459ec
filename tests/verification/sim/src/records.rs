//! Leases on a compare-and-swap store whose versions are hashes of the content, as S3's are.
//!
//! The lock is one document, the *record*, which a client replaces only if its version is
//! unchanged. If two writes had the same content, a waiter could mistake a renewed lease for an
//! expired one. So this checks that every write is new (S41), and that holders never overlap (S1).
//!
//! The real machines run the real record dialect, one operation at a time, over a network that
//! delays, reorders and loses messages. Clocks drift within the bound, and clients crash.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    time::Duration,
};

use tenure_core::{Event, Input, Instant, Lease, LeaseConfig, OpId, Output, Token, Wait, Waiting};
use tenure_dialects::record::{
    self, Answer, Conversation, Document, Operation, Seen, Step, Version,
};

use crate::{
    clock::{Clock, MILLIS, Micros, SECONDS},
    random::{Ppm, Random},
    violation::{Violation, require},
};

const TTL: Micros = 3 * SECONDS;
const LENGTH: Micros = 60 * SECONDS;

/// Totals of the runs that passed.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct RecordCoverage {
    /// How often the lock was acquired.
    pub grants: u64,
    /// How often a holder rewrote its own record.
    pub renewals: u64,
    /// How often a client reclaimed a record that still named another holder.
    pub takeovers: u64,
}

/// Runs these seeds on the record store. With `outcomes_only`, a repeated document is not a failure
/// by itself.
///
/// # Errors
///
/// The first failure, as `INVARIANT broken by seed N` and a line with the reason.
pub fn run_records(
    seeds: impl Iterator<Item = u64>,
    outcomes_only: bool,
) -> Result<RecordCoverage, String> {
    let mut coverage = RecordCoverage::default();
    for seed in seeds {
        let outcome = World::new(seed, outcomes_only, &mut coverage).run();
        outcome.map_err(|it| format!("{} broken by seed {seed}\n{}", it.invariant, it.why))?;
    }
    Ok(coverage)
}

/// A scheduled event of one client.
enum SimEvent {
    Tick,
    Acquire,
    Release,
    Crash,
    /// An operation reaches the store.
    Arrives(Box<(OpId, Conversation, Operation)>),
    /// The store's answer reaches the client.
    Returns(Box<(OpId, Conversation, Answer)>),
}

struct Client {
    lease: Lease,
    clock: Clock,
    /// The record that the client saw last.
    seen: Option<Seen>,
    /// Incremented at each crash. Events for an earlier instance are dropped.
    instance: u32,
    wake: Option<Micros>,
}

struct World<'c> {
    random: Random,
    now: Micros,
    /// Future events with their client and instance, by time and then by order of scheduling.
    queue: BTreeMap<(Micros, u64), (usize, u32, SimEvent)>,
    scheduled: u64,
    clients: Vec<Client>,
    loss: Ppm,
    /// The stored document, and when it was written.
    object: Option<(String, Micros)>,
    /// Whether the store tells readers how old the document is.
    reports_age: bool,
    /// Every document written so far, to detect a repeat. `None` with `outcomes_only`.
    history: Option<BTreeSet<String>>,
    last_token: Option<Token>,
    coverage: &'c mut RecordCoverage,
}

impl<'c> World<'c> {
    fn new(seed: u64, outcomes_only: bool, coverage: &'c mut RecordCoverage) -> Self {
        let mut random = Random::new(seed);
        let clients = (0..random.between(2, 4)).map(|_| {
            // The clock drifts by up to 400 ppm in either direction.
            let clock = Clock::new(random.between(0, LENGTH), random.between(0, 800) as i32 - 400);
            Client { lease: lease(0), clock, seen: None, instance: 0, wake: None }
        });
        Self {
            clients: clients.collect(),
            loss: random.pick(&[0, 20_000, 150_000]),
            reports_age: random.coin(),
            random,
            now: 0,
            queue: BTreeMap::new(),
            scheduled: 0,
            object: None,
            history: if outcomes_only { None } else { Some(BTreeSet::new()) },
            last_token: None,
            coverage,
        }
    }

    /// Processes the events in order of time, and checks after each that at most one client holds
    /// the lock (S1).
    fn run(mut self) -> Result<(), Violation> {
        for client in 0..self.clients.len() {
            self.within(TTL, client, SimEvent::Acquire);
        }

        while let Some(((now, _), (client, instance, sim_event))) = self.queue.pop_first() {
            if now > LENGTH {
                break;
            }
            self.now = now;
            self.dispatch(client, instance, sim_event)?;

            let holds =
                |it: &&Client| it.lease.held(Instant::from_micros(it.clock.read(now))).is_some();
            let holders = self.clients.iter().filter(holds).count();
            require(holders <= 1, "S1", || format!("{holders} holders at {now} µs"))?;
        }
        Ok(())
    }

    /// Applies an event that was scheduled for this instance of the client.
    fn dispatch(
        &mut self,
        client: usize,
        instance: u32,
        sim_event: SimEvent,
    ) -> Result<(), Violation> {
        let is_alive = self.clients[client].instance == instance;
        let input = match sim_event {
            // A request outlives its sender.
            SimEvent::Arrives(request) => {
                let (op, conversation, operation) = *request;
                let answer = self.execute(operation)?;
                if is_alive {
                    self.send(client, SimEvent::Returns(Box::new((op, conversation, answer))));
                }
                return Ok(());
            }
            _ if !is_alive => return Ok(()),
            SimEvent::Returns(response) => {
                let (op, mut conversation, answer) = *response;
                let step = conversation.next(answer, self.reading(client));
                let known = &mut self.clients[client].seen;
                let merged = |seen: Seen| known.map_or(seen, |known| seen.or_earlier(known));
                *known = conversation.seen().map(merged).or(*known);
                self.proceed(client, op, conversation, step)
            }
            SimEvent::Crash => {
                let crashed = &mut self.clients[client];
                crashed.lease = lease(instance + 1);
                crashed.seen = None;
                crashed.instance = instance + 1;
                crashed.wake = None;
                self.within(TTL, client, SimEvent::Acquire);
                return Ok(());
            }
            SimEvent::Acquire => {
                Input::Acquire { entropy: self.random.bytes(), wait: Wait::Forever }
            }
            SimEvent::Release => Input::Release,
            SimEvent::Tick => Input::Tick,
        };
        self.drive(client, input)
    }

    fn drive(&mut self, client: usize, input: Input) -> Result<(), Violation> {
        let now = self.reading(client);
        self.clients[client].lease.handle(now, input);
        loop {
            match self.clients[client].lease.poll() {
                Output::Request { op, kind, .. } => {
                    let (conversation, step) = record::start(kind, self.clients[client].seen, now);
                    let input = self.proceed(client, op, conversation, step);
                    self.clients[client].lease.handle(now, input);
                }
                Output::Event { event: Event::Acquired { token, .. }, .. } => {
                    let last = self.last_token.replace(token);
                    let has_risen = last.is_none_or(|last| last < token);
                    require(has_risen, "S13", || format!("{token} after {last:?}"))?;
                    self.coverage.grants += 1;
                    let crashes = self.random.chance(250_000);
                    let end = if crashes { SimEvent::Crash } else { SimEvent::Release };
                    self.within(3 * TTL, client, end);
                }
                Output::Event { event: Event::Closed, .. } => {
                    self.within(TTL, client, SimEvent::Acquire);
                }
                Output::Event { .. } => {}
                Output::Wait(until) => {
                    let Client { clock, wake, .. } = &mut self.clients[client];
                    let next = until.map(|until| clock.when(self.now + 1, until.as_micros()));
                    if let Some(at) = next
                        && *wake != next
                    {
                        *wake = next;
                        self.at(at, client, SimEvent::Tick);
                    }
                    return Ok(());
                }
            }
        }
    }

    /// Sends the conversation's next operation, or returns its outcome.
    fn proceed(
        &mut self,
        client: usize,
        op: OpId,
        conversation: Conversation,
        step: Step,
    ) -> Input {
        match step {
            Step::Send(operation) => {
                self.send(client, SimEvent::Arrives(Box::new((op, conversation, operation))));
                Input::Tick
            }
            Step::Done(Ok(reply)) => Input::Reply { op, reply, as_of: None },
            Step::Done(Err(error)) => {
                Input::Failed { op, failure: conversation.interrupted(error.failure()) }
            }
        }
    }

    fn execute(&mut self, operation: Operation) -> Result<Answer, Violation> {
        let current = self.object.as_ref().and_then(|(body, written)| {
            let (record, writes) = Document::read(body.as_bytes())?;
            // The store's clock may be as fast as any client's.
            let age = if self.reports_age { (self.now - written) * 10_004 / 10_000 } else { 0 };
            Some((record, hash(body).with_writes(writes), Duration::from_micros(age)))
        });
        let record = match (operation, current) {
            (Operation::Read, Some((record, version, age))) => {
                return Ok(Answer::Found(record, version, age));
            }
            (Operation::Read, None) => return Ok(Answer::Missing),
            (Operation::Create(record), None) => record,
            (Operation::Replace(record, expected), Some((_, version, _)))
                if expected == version =>
            {
                record
            }
            _ => return Ok(Answer::Changed),
        };

        if let Some((old, new)) = current.and_then(|(old, ..)| old.holder.zip(record.holder)) {
            if old.nonce == new.nonce {
                self.coverage.renewals += 1;
            } else {
                self.coverage.takeovers += 1;
            }
        }

        let writes = operation.writes();
        let body = Document { record, writes, name: None, value: None }.to_string();
        if let Some(history) = &mut self.history {
            let is_new = history.insert(body.clone());
            require(is_new, "S41", || format!("written twice: {body}"))?;
        }
        let version = hash(&body).with_writes(writes);
        self.object = Some((body, self.now));
        Ok(Answer::Written(version))
    }

    fn send(&mut self, client: usize, message: SimEvent) {
        if !self.random.chance(self.loss) {
            let longest = if self.random.chance(self.loss) { 2 * TTL } else { 50 * MILLIS };
            self.within(longest, client, message);
        }
    }

    fn within(&mut self, longest: Micros, client: usize, sim_event: SimEvent) {
        let at = self.now + self.random.between(1, longest);
        self.at(at, client, sim_event);
    }

    fn at(&mut self, at: Micros, client: usize, sim_event: SimEvent) {
        self.scheduled += 1;
        self.queue.insert((at, self.scheduled), (client, self.clients[client].instance, sim_event));
    }

    fn reading(&self, client: usize) -> Instant {
        Instant::from_micros(self.clients[client].clock.read(self.now))
    }
}

fn lease(instance: u32) -> Lease {
    let config = LeaseConfig::builder().ttl(Duration::from_micros(TTL)).waiting(Waiting::Poll);
    Lease::new(config.build().unwrap_or_else(|error| unreachable!("{error}")), instance)
}

fn hash(body: &str) -> Version {
    let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(body);
    Version::read(&hash.to_string()).unwrap_or_else(|| unreachable!("20 digits fit"))
}
