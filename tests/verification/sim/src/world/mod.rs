//! The state and the event loop of the main simulation.

mod clients;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, BinaryHeap},
    ops::Range,
};

use tenure_core::{Nonce, OpId, Token};

use crate::{
    client::Client,
    clock::{MILLIS, Micros, SECONDS},
    connections::Connections,
    coverage::{Coverage, Covered},
    election::{ElectionRequest, ElectionState},
    faults::Fault,
    machine::AnyInput,
    random::Random,
    recording::Recorder,
    resource::Resource,
    scenario::Scenario,
    site::Site,
    store::{Arrival, Effects, Grant, NodeData},
    trace::{Trace, TraceEvent},
    violation::{Violation, require},
};

/// The state of one run: clients, stores, network and resource. The scenario and the random
/// generator determine everything.
#[derive(Debug)]
pub(crate) struct World {
    pub(crate) now: Micros,
    pub(crate) scenario: Scenario,
    pub(crate) random: Random,
    pub(crate) clients: Vec<Client>,
    pub(crate) connections: Connections,
    pub(crate) sites: Vec<Site>,
    pub(crate) coverage: Coverage,
    pub(crate) trace: Trace,
    pub(crate) recorder: Option<Recorder>,
    /// Whether a store has lost data in a way that voids the guarantees of exclusion and token
    /// order.
    pub(crate) lost_data: bool,
    /// Whether a store has confirmed a renewal falsely. This voids the time guarantee, but not
    /// fencing.
    pub(crate) false_renewal: bool,
    /// Whether a store has run out of tokens. The run then ends without the final checks.
    pub(crate) tokens_exhausted: bool,
    pub(crate) resource: Resource,
    pub(crate) election: ElectionState,
    /// The client, instance and generation that used each nonce, to check that none is used twice
    /// (S12).
    pub(crate) nonces: BTreeMap<Nonce, (usize, u32, u32)>,
    /// The token that was granted to each nonce.
    pub(crate) grants: BTreeMap<Nonce, Token>,
    pub(crate) last_granted: Option<Token>,
    /// For each token, the nodes that accepted it, and the nonce for which each last did.
    pub(crate) tokens: BTreeMap<Token, Vec<(usize, Nonce)>>,
    /// The acquires that a store has executed, to detect duplicates.
    pub(crate) executed: BTreeSet<OpId>,
    /// The nonces that have owned each site's lock. `released_early` has those whose release
    /// arrived first.
    pub(crate) taken: BTreeSet<(usize, Nonce)>,
    pub(crate) released_early: BTreeSet<(usize, Nonce)>,
    pub(crate) effects: Effects,
    /// Every sequence of three random pauses so far, from all machines. A repeat would show that
    /// the pauses are not random.
    pauses: BTreeSet<[Micros; 3]>,
    highest_acquired: Option<Token>,
    next_instance: u32,
    queue: BinaryHeap<Reverse<Scheduled>>,
    /// The events that `queue` refers to. `free` lists the reusable slots.
    slots: Vec<SimEvent>,
    free: Vec<usize>,
    /// How many events have been scheduled.
    scheduled: u64,
    finishing: bool,
}

/// An entry of the event queue. Events with the same time run in the order of scheduling.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Scheduled {
    at: Micros,
    number: u64,
    slot: usize,
}

/// A scheduled event of the main simulation.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SimEvent {
    Timer {
        client: usize,
        timer: u64,
    },
    /// The client's application takes its next action.
    Step {
        client: usize,
    },
    /// The client's driver polls the machine until `Wait`.
    Drain {
        client: usize,
    },
    ToStore(Arrival),
    ToElectionStore(ElectionRequest),
    ToClient {
        client: usize,
        instance: u32,
        input: AnyInput,
    },
    GrantNotification {
        client: usize,
        instance: u32,
        grant: Grant,
    },
    StoreAdvances(usize),
    SessionEnds(Nonce),
    Install {
        client: usize,
        instance: u32,
        token: Token,
    },
    Installed {
        client: usize,
        instance: u32,
        token: Token,
        accepted: bool,
    },
    Write {
        client: usize,
        token: Token,
        number: u64,
    },
    /// An operator reads the token counters, in order to restore that of this site.
    OperatorReads(usize),
    /// The operator restores the site's counter, after which it votes again.
    OperatorSeeds(usize, Token),
    FailsOver {
        site: usize,
        data: NodeData,
    },
    Fault(Fault),
    Restart {
        client: usize,
    },
    FaultsStopped,
    /// Every client must have acquired the lock and closed by now.
    LivenessDeadline,
    Finish,
}

/// A run with this many steps is considered a livelock (C6).
const MAX_STEPS: u64 = 1_000_000;

/// Faults stop after this many steps at the latest, which bounds the cost of a seed.
const MAX_FAULT_STEPS: u64 = 4000;

impl World {
    pub(crate) fn new(scenario: Scenario, random: Random, trace: Trace) -> Self {
        let kind = scenario.kind;
        let plans = scenario.clients.iter().cloned().zip(1..);
        let clients: Vec<_> =
            plans.map(|(plan, instance)| Client::new(plan, instance, kind)).collect();
        let sites = scenario.sites.iter();
        let mut world = Self {
            now: 0,
            sites: sites.map(|plan| Site::new(kind, plan.store.clone(), &plan.clock)).collect(),
            random,
            next_instance: clients.len() as u32 + 1,
            clients,
            connections: Connections::default(),
            coverage: Coverage::NONE,
            trace,
            recorder: None,
            lost_data: false,
            false_renewal: false,
            tokens_exhausted: false,
            resource: Resource::default(),
            election: ElectionState::default(),
            nonces: BTreeMap::new(),
            grants: BTreeMap::new(),
            last_granted: None,
            tokens: BTreeMap::new(),
            executed: BTreeSet::new(),
            taken: BTreeSet::new(),
            released_early: BTreeSet::new(),
            effects: Effects::default(),
            pauses: BTreeSet::new(),
            highest_acquired: None,
            queue: BinaryHeap::new(),
            slots: Vec::new(),
            free: Vec::new(),
            scheduled: 0,
            finishing: false,
            scenario,
        };

        world.note_scenario();
        for client in 0..world.clients.len() {
            let start_delay = world.random.between(0, world.clients[client].plan.app.start_delay);
            world.after(start_delay, SimEvent::Step { client });
        }
        for fault in Fault::ALL {
            world.plan_fault(fault);
        }
        world.after(world.scenario.faults_stop_at, SimEvent::FaultsStopped);
        world
    }

    /// Starts recording all machines' inputs and outputs.
    pub(crate) fn record(&mut self) {
        let mut recorder = Recorder::default();
        for client in &self.clients {
            recorder.add_machine(self.scenario.kind, &client.plan, client.instance);
        }
        self.recorder = Some(recorder);
    }

    /// Runs until every client has acquired and closed after the faults, or until the first
    /// violation.
    pub(crate) fn run(&mut self) -> Result<(), Violation> {
        let mut checked = self.clients.iter().filter(|client| !client.plan.outcomes_only);
        checked.try_for_each(|client| client.plan.config_check.clone())?;
        let elects = self.clients.iter().any(|client| client.plan.elects);
        while let Some(Reverse(next)) = self.queue.pop() {
            self.now = next.at;
            self.coverage.steps += 1;
            require(self.coverage.steps < MAX_STEPS, "C6", || {
                "the run exceeds the step limit".into()
            })?;
            let event = self.slots[next.slot];
            self.free.push(next.slot);
            if matches!(event, SimEvent::Finish) {
                self.coverage.simulated += self.now;
                if !self.tokens_exhausted {
                    self.finish()?;
                }
                break;
            }
            self.dispatch(event)?;
            if self.coverage.steps == MAX_FAULT_STEPS && !self.faults_stopped() {
                self.scenario.faults_stop_at = self.now;
                self.stop_faults()?;
            }
            self.check()?;
            if elects {
                self.check_election()?;
            }
            let done = self.tokens_exhausted
                || self.faults_stopped() && self.clients.iter().all(Self::is_done);
            if done && !self.finishing {
                self.finishing = true;
                self.after(self.settling_time(), SimEvent::Finish);
            }
        }
        let mut checked = self.clients.iter().filter(|client| !client.plan.outcomes_only);
        checked.try_for_each(|client| client.monitor.result())
    }

    pub(crate) fn faults_stopped(&self) -> bool {
        self.now >= self.scenario.faults_stop_at
    }

    /// Returns whether the store still promises that each token is higher than all before it.
    pub(crate) fn tokens_rise(&self) -> bool {
        !self.lost_data || self.scenario.has_clock_tokens()
    }

    /// Returns the clients on the same host as `client`, including itself.
    pub(crate) fn on_host(&self, client: usize) -> Range<usize> {
        if self.scenario.same_host && client < 2 { 0..2 } else { client..client + 1 }
    }

    pub(crate) fn after(&mut self, delay: Micros, event: SimEvent) {
        self.at(self.now.saturating_add(delay), event);
    }

    pub(crate) fn at(&mut self, at: Micros, event: SimEvent) {
        self.scheduled += 1;
        let slot = match self.free.pop() {
            Some(slot) => {
                self.slots[slot] = event;
                slot
            }
            None => {
                self.slots.push(event);
                self.slots.len() - 1
            }
        };
        self.queue.push(Reverse(Scheduled { at, number: self.scheduled, slot }));
    }

    fn dispatch(&mut self, event: SimEvent) -> Result<(), Violation> {
        if let Some(client) = event.at_client() {
            let Client { down, paused_until, .. } = self.clients[client];
            if down {
                if let SimEvent::Step { .. } = event {
                    self.after(SECONDS, event);
                }
                return Ok(());
            }
            if self.now < paused_until {
                self.at(paused_until, event);
                return Ok(());
            }
        }
        match event {
            SimEvent::Timer { client, timer } => self.on_timer(client, timer),
            SimEvent::Step { client } => self.step(client),
            SimEvent::Drain { client } => self.input(client, AnyInput::Tick),
            SimEvent::ToStore(arrival) => self.on_arrival(arrival),
            SimEvent::ToElectionStore(request) => {
                self.execute_election_request(request);
                Ok(())
            }
            SimEvent::ToClient { client, instance, input } => {
                self.delivered(client, instance, input)
            }
            SimEvent::GrantNotification { client, instance, grant } => {
                self.clients[client].notifications.receive(grant);
                self.delivered(client, instance, AnyInput::Hint)
            }
            SimEvent::StoreAdvances(site) => self.advance_store(site),
            SimEvent::SessionEnds(nonce) => self.end_session(nonce),
            SimEvent::Install { client, instance, token } => {
                let accepted =
                    self.resource.read(token, self.scenario.installs, self.tokens_rise())?;
                self.trace.note(self.now, TraceEvent::Install { client, token, accepted });
                if !accepted {
                    self.coverage.note(Covered::StaleInstallRefused);
                }
                let back = self.random.between(1, 5 * MILLIS);
                self.after(back, SimEvent::Installed { client, instance, token, accepted });
                Ok(())
            }
            SimEvent::Installed { client, instance, token, accepted } => {
                if self.clients[client].instance != instance {
                    return Ok(());
                }
                let action = self.clients[client].app.installed(token, accepted);
                self.act(client, action)
            }
            SimEvent::Write { client, token, number } => self.write(client, token, number),
            SimEvent::OperatorReads(site) => {
                self.operator_reads(site);
                Ok(())
            }
            SimEvent::OperatorSeeds(site, token) => {
                self.operator_seeds(site, token);
                Ok(())
            }
            SimEvent::FailsOver { site, data } => {
                self.failed_over(site, data);
                Ok(())
            }
            SimEvent::Fault(fault) => self.inject_fault(fault),
            SimEvent::Restart { client } => {
                self.restart(client);
                Ok(())
            }
            // `MAX_FAULT_STEPS` has already stopped the faults.
            SimEvent::FaultsStopped if self.now > self.scenario.faults_stop_at => Ok(()),
            SimEvent::FaultsStopped => self.stop_faults(),
            SimEvent::LivenessDeadline => {
                let waiting: Vec<_> = self.clients.iter().map(|client| client.app).collect();
                let number = if self.scenario.kind.is_quorum() { "L6" } else { "L1" };
                require(self.finishing, number, || {
                    format!("not every client acquired and closed after the faults: {waiting:?}")
                })
            }
            SimEvent::Finish => Ok(()),
        }
    }

    fn is_done(client: &Client) -> bool {
        client.app.is_done() && client.checker.is_closed()
    }
}

impl SimEvent {
    /// Returns the client that must be running to process this event.
    fn at_client(&self) -> Option<usize> {
        match *self {
            Self::Timer { client, .. }
            | Self::Step { client }
            | Self::Drain { client }
            | Self::ToClient { client, .. }
            | Self::GrantNotification { client, .. }
            | Self::Installed { client, .. } => Some(client),
            Self::ToStore(_)
            | Self::ToElectionStore(_)
            | Self::StoreAdvances(_)
            | Self::OperatorReads(_)
            | Self::OperatorSeeds(..)
            | Self::FailsOver { .. }
            | Self::SessionEnds(_)
            | Self::Install { .. }
            | Self::Write { .. }
            | Self::Fault(_)
            | Self::Restart { .. }
            | Self::FaultsStopped
            | Self::LivenessDeadline
            | Self::Finish => None,
        }
    }
}
