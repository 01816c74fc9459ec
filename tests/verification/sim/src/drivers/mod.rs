//! Simulates machines that acquire repeatedly, under drivers with every legal order of calls (C7).
//!
//! A *machine* is one of the core's state machines. Its driver may interleave `handle` and `poll`
//! in the ways that `plan::Driver` lists.
//!
//! The main simulation has many faults, and so can demand little progress. Here, clocks are exact
//! and healthy nodes answer promptly, so the simulation can check that a healthy majority completes
//! every step within a time limit (L18).

mod oracle;
mod plan;
mod seen;
mod stores;

use tenure_core::{ElectionInput, ElectionOutput, Event, Failure, Instant, OpId, Wait};

use self::{
    oracle::{Oracle, Stage},
    plan::{ATTEMPT_TIMEOUT, Driver, Health, LENGTH, PHASE, Plan, SETTLED, StoreKind},
    stores::Stores,
};
use crate::{
    clock::{MILLIS, Micros, SECONDS},
    event_queue::EventQueue,
    machine::{AnyInput, AnyOutput, Machine},
    monitor::DeferredMonitor,
    random::Random,
    tally::Tally,
    violation::{Violation, require},
};

/// How long a value may take to be published and observed, or a blocking driver to reach `Wait`.
const LONGEST_DELAY: Micros = 5 * ATTEMPT_TIMEOUT;

/// Runs these seeds of the simulation of drivers.
///
/// # Errors
///
/// The first failure, as `INVARIANT broken by seed N` and a line with the reason.
pub fn run_drivers(seeds: impl Iterator<Item = u64>) -> Result<Tally, String> {
    Tally::of(seen::ALL, seeds, |seed, tally| {
        let mut random = Random::new(seed);
        let plan = Plan::new(&mut random);
        let outcome = World::new(&plan, random, tally).run();
        outcome.map_err(|it| Violation { why: format!("{}\n{plan:?}", it.why), ..it })
    })
}

/// Something that happens to one client.
#[derive(Clone, Copy)]
enum Step {
    /// A timer of the machine or of the application fires.
    Wake,
    /// The driver polls the machine.
    Poll,
    /// A request reaches the store.
    Execute { op: OpId, request: AnyOutput },
    /// The driver learns a request's result.
    Result { op: OpId, input: AnyInput },
}

/// One machine, with its driver and its checks.
struct Client<'p> {
    machine: Box<dyn Machine>,
    monitor: DeferredMonitor,
    /// The time of the last input.
    handled_at: Instant,
    driver: Driver,
    oracle: Oracle<'p>,
    /// The request that a blocking driver waits for.
    blocked_on: Option<OpId>,
    /// When the driver started to poll, unless it has reached `Wait` since.
    polling_since: Option<Micros>,
    wake_at: Micros,
    /// When the application next acquires or releases.
    command_at: Micros,
}

/// The state of one run.
struct World<'p> {
    plan: &'p Plan,
    random: Random,
    now: Micros,
    events: EventQueue<(usize, Step)>,
    stores: Stores,
    clients: Vec<Client<'p>>,
    /// The last time at which a client held the lock.
    free_since: Micros,
    tally: &'p mut Tally,
}

impl<'p> World<'p> {
    fn new(plan: &'p Plan, random: Random, tally: &'p mut Tally) -> Self {
        let client = |(&driver, instance)| Client {
            machine: plan.machine(instance),
            monitor: DeferredMonitor::new(plan.monitor()),
            handled_at: Instant::ZERO,
            driver,
            oracle: Oracle::new(plan, driver),
            blocked_on: None,
            polling_since: None,
            wake_at: 0,
            command_at: 0,
        };
        let clients = plan.drivers.iter().zip(1..).map(client).collect();
        let events = EventQueue::new();
        let stores = Stores::new(plan.store);
        Self { plan, random, now: 1, events, stores, clients, free_since: 0, tally }
    }

    /// Processes the events in order of time, and checks the invariants before each.
    fn run(mut self) -> Result<(), Violation> {
        for client in 0..self.clients.len() {
            self.input(client, ElectionInput::Observe.into())?;
        }

        while let Some((now, (client, step))) = self.events.pop().filter(|(at, _)| *at < LENGTH) {
            self.now = now;
            self.check()?;
            self.step(client, step)?;
        }

        self.now = LENGTH - 1;
        self.check()?;
        self.clients.iter().try_for_each(|client| client.monitor.result())
    }

    /// Applies one event to a client.
    fn step(&mut self, client: usize, step: Step) -> Result<(), Violation> {
        let state = &mut self.clients[client];
        match step {
            // Ignore a timer that has been replaced, or that fires while the driver is blocked.
            Step::Wake if state.wake_at != self.now || state.blocked_on.is_some() => Ok(()),
            Step::Wake => {
                let input = self.command(client);
                self.input(client, input)
            }
            Step::Poll => self.poll(client),
            Step::Execute { op, request } => {
                if let Some(input) = self.stores.execute(self.now, request) {
                    self.deliver(client, Step::Result { op, input });
                }
                Ok(())
            }
            // A blocking driver has closed the connection of a request that timed out.
            Step::Result { op, .. }
                if state.driver == Driver::Blocking && state.blocked_on != Some(op) =>
            {
                Ok(())
            }
            Step::Result { input, .. } => {
                state.blocked_on = None;
                self.input(client, input)
            }
        }
    }

    /// Returns the application's command if one is due, and otherwise `Tick`. An application that
    /// waits for `Closed` sometimes acquires too early.
    fn command(&mut self, client: usize) -> AnyInput {
        let Client { oracle, command_at, .. } = &mut self.clients[client];
        let is_early = oracle.stage == Stage::Closing && self.random.coin();
        if *command_at > self.now && !is_early {
            return AnyInput::Tick;
        }
        *command_at = Micros::MAX;
        if oracle.stage == Stage::Holding {
            let is_long = oracle.since > SETTLED && self.now > oracle.since + 3 * PHASE;
            self.tally.count_if(is_long && self.plan.store.nodes() > 1, seen::ROLLING);
            oracle.on_release(self.now);
            return AnyInput::Release;
        }
        let once = self.random.coin() || matches!(self.plan.store, StoreKind::BrokenQueue { .. });
        oracle.on_acquire(self.now, once);
        let wait = if once { Wait::Once } else { Wait::Forever };
        AnyInput::Acquire { entropy: self.random.bytes(), wait }
    }

    fn input(&mut self, client: usize, input: AnyInput) -> Result<(), Violation> {
        let state = &mut self.clients[client];
        let now = Instant::from_micros(self.now);
        state.handled_at = now;
        state.machine.handle(now, input);
        state.monitor.handled(now, input, state.machine.held(now));
        if state.driver == Driver::Interleaving && state.polling_since.is_some() {
            return Ok(());
        }
        state.polling_since.get_or_insert(self.now);
        self.poll(client)
    }

    /// Polls for as long as the client's driver does without another input.
    fn poll(&mut self, client: usize) -> Result<(), Violation> {
        while self.clients[client].blocked_on.is_none() {
            let state = &mut self.clients[client];
            if state.driver == Driver::Interleaving && self.random.coin() {
                self.events.add(self.now + self.random.between(0, MILLIS), (client, Step::Poll));
                break;
            }
            let output = state.machine.poll();
            state.monitor.polled(output, state.machine.held(state.handled_at));
            match output {
                AnyOutput::Wait(until) => {
                    let until = until.map_or(Micros::MAX, Instant::as_micros);
                    state.polling_since = None;
                    state.wake_at = until.min(state.command_at).max(self.now);
                    self.events.add(state.wake_at, (client, Step::Wake));
                    break;
                }
                AnyOutput::Event { event, .. } => self.on_event(client, event)?,
                request @ AnyOutput::Request { site, op, respond_by, .. } => {
                    self.send(client, op, request, respond_by, self.plan.health(self.now)[site]);
                }
                request @ AnyOutput::Election(
                    ElectionOutput::Proclaim { op, respond_by, .. }
                    | ElectionOutput::Look { op, respond_by },
                ) => self.send(client, op, request, respond_by, Health::Up),
                AnyOutput::Election(_) => {}
            }
        }
        Ok(())
    }

    fn on_event(&mut self, client: usize, event: Event) -> Result<(), Violation> {
        let state = &mut self.clients[client];
        state.command_at = match event {
            Event::Acquired { .. } => self.now + self.random.between(0, self.plan.longest_hold),
            Event::Closed => self.now + self.random.pick(&[0, 4 * SECONDS]),
            _ => state.command_at,
        };
        state.oracle.on_event(self.now, event, self.tally)
    }

    fn send(
        &mut self,
        client: usize,
        op: OpId,
        request: AnyOutput,
        respond_by: Instant,
        health: Health,
    ) {
        let failed = |failure| AnyInput::Failed { op, failure };
        match health {
            Health::Up => self.deliver(client, Step::Execute { op, request }),
            Health::Refusing => {
                self.deliver(client, Step::Result { op, input: failed(Failure::NotSent) })
            }
            Health::Silent => {}
        }
        if self.clients[client].driver == Driver::Blocking {
            self.clients[client].blocked_on = Some(op);
            // A driver need not report a timeout.
            let input = self.random.pick(&[failed(Failure::Unknown), AnyInput::Tick]);
            self.events.add(respond_by.as_micros(), (client, Step::Result { op, input }));
        }
    }

    /// Schedules the arrival of a message.
    fn deliver(&mut self, client: usize, step: Step) {
        let delay = self.random.between(self.plan.latency / 2, self.plan.latency);
        self.events.add(self.now + delay, (client, step));
    }

    fn check(&mut self) -> Result<(), Violation> {
        let now = Instant::from_micros(self.now);
        let holders = self.clients.iter().filter(|client| client.machine.held(now).is_some());
        let holders = holders.count();
        require(holders <= 1, "S1", || format!("two holders at {}", self.now))?;
        if holders == 1 {
            self.free_since = self.now;
        }
        for Client { oracle, polling_since, .. } in &self.clients {
            oracle.check_progress(self.now, self.free_since)?;
            let is_stuck =
                polling_since.is_some_and(|at| self.now > at.max(SETTLED) + LONGEST_DELAY);
            require(!is_stuck, "C7", || format!("no `Wait` since {polling_since:?}"))?;
        }
        self.check_observers(now)
    }

    /// Checks that every observer reports a leader that has been undisturbed for a while (L9).
    fn check_observers(&mut self, now: Instant) -> Result<(), Violation> {
        let is_stable = |Client { oracle, .. }: &&Client<'_>| {
            let since = oracle.since.max(SETTLED).max(self.stores.last_failover);
            self.plan.elects && oracle.stage == Stage::Holding && self.now > since + LONGEST_DELAY
        };
        let leader = self.clients.iter().find(is_stable).and_then(|it| it.machine.held(now));
        let Some(leader) = leader else { return Ok(()) };
        let is_short = matches!(self.plan.store, StoreKind::Single { max_ttl, .. } if max_ttl < ATTEMPT_TIMEOUT);
        self.tally.count_if(is_short, seen::OBSERVED);
        self.clients.iter().try_for_each(|client| {
            let seen = client.machine.leader(now).map(|seen| seen.token);
            require(seen == Some(leader.token), "L9", || {
                format!("{leader:?} leads at {}, but an observer has {seen:?}", self.now)
            })
        })
    }
}
