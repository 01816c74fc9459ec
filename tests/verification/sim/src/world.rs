//! The event loop of the main simulation, and the driver of each client's machine.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, BinaryHeap},
    ops::Range,
};

use tenure_core::{Event, Instant, Nonce, OpId, RequestKind, Token, Wait};

use crate::{
    app::{Action, WaitPlan},
    client::Client,
    clock::{MILLIS, Micros, SECONDS},
    connections::Connections,
    coverage::{Coverage, Covered},
    election::{ElectionRequest, ElectionState},
    faults::Fault,
    machine::{AnyInput, AnyOutput, Request},
    random::Random,
    recording::Recorder,
    resource::{Resource, Verdict},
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

/// A machine must reach `Wait` within this many outputs, because its work is bounded (C6).
const MAX_OUTPUTS_PER_DRAIN: u32 = 64;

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

    // The clients.

    fn on_timer(&mut self, client: usize, timer: u64) -> Result<(), Violation> {
        let Client { clock, wake_at, timer: current, .. } = &self.clients[client];
        let reading = clock.read(self.now);
        match *wake_at {
            Some(wake_at) if timer == *current && reading >= wake_at => {
                if reading >= wake_at + 100 * MILLIS {
                    self.coverage.note(Covered::WokeLate);
                }
                self.input(client, AnyInput::Tick)
            }
            Some(_) | None => Ok(()),
        }
    }

    fn step(&mut self, client: usize) -> Result<(), Violation> {
        let faults_stopped = self.faults_stopped();
        let Client { plan, app, .. } = &mut self.clients[client];
        let action = app.step(self.now, &plan.app, faults_stopped, &mut self.random);
        let pause = if faults_stopped { plan.app.step.min(500 * MILLIS) } else { plan.app.step };
        let pause = self.random.between(pause / 2, pause);
        self.act(client, action)?;
        if self.clients[client].plan.elects {
            self.election_step(client)?;
        }
        if !self.finishing {
            self.after(pause, SimEvent::Step { client });
        }
        Ok(())
    }

    fn act(&mut self, client: usize, action: Action) -> Result<(), Violation> {
        match action {
            Action::Nothing => Ok(()),
            Action::Acquire(plan) => {
                let now = self.clients[client].clock.read(self.now);
                let wait = match plan {
                    WaitPlan::Once => Wait::Once,
                    WaitPlan::For(span) => Wait::Until(Instant::from_micros(now + span)),
                    WaitPlan::Forever => Wait::Forever,
                };
                let entropy = self.entropy(client);
                self.input(client, AnyInput::Acquire { entropy, wait })
            }
            Action::Release => self.input(client, AnyInput::Release),
            Action::Cancel => self.input(client, AnyInput::Cancel),
            Action::Install(token) => {
                let instance = self.clients[client].instance;
                let delay = self.random.between(1, 5 * MILLIS);
                self.after(delay, SimEvent::Install { client, instance, token });
                Ok(())
            }
            Action::Write(token) => {
                let Client { plan, clock, machine, .. } = &self.clients[client];
                let held = machine.held(Instant::from_micros(clock.read(self.now)));
                if held.is_some_and(|held| held.token == token) {
                    let delay = self.random.between(1, plan.app.write_delay);
                    let last = self.clients[client].writes.filter(|(under, _)| *under == token);
                    let number = last.map_or(1, |(_, number)| number + 1);
                    self.clients[client].writes = Some((token, number));
                    self.after(delay, SimEvent::Write { client, token, number });
                }
                Ok(())
            }
        }
    }

    /// Returns the entropy for an `Acquire`. Cloned hosts get identical sequences.
    fn entropy(&mut self, client: usize) -> [u8; 16] {
        let drawn = self.random.bytes();
        if !self.scenario.clones || client > 1 {
            return drawn;
        }
        let number = self.clients[client].drawn;
        self.clients[client].drawn += 1;
        Random::new(number).bytes()
    }

    fn write(&mut self, client: usize, token: Token, number: u64) -> Result<(), Violation> {
        let ordered = self.scenario.ordered;
        let written = self.resource.write(token, number, ordered, self.tokens_rise())?;
        let verdict = written.verdict;
        self.trace.note(self.now, TraceEvent::Write { client, token, verdict });
        match verdict {
            Verdict::Applied => {}
            Verdict::Stale => self.coverage.note(Covered::StaleWriteRefused),
            Verdict::OutOfOrder => self.coverage.note(Covered::WriteOutOfOrder),
        }
        if written.overwritten {
            self.coverage.note(Covered::Overwritten);
        }
        if written.by_install_alone {
            self.coverage.note(Covered::RefusedByInstallAlone);
        }
        if !self.holds(client) {
            self.coverage.note(Covered::WroteAfterLoss);
        }
        Ok(())
    }

    fn delivered(
        &mut self,
        client: usize,
        instance: u32,
        input: AnyInput,
    ) -> Result<(), Violation> {
        // A restarted process can receive its predecessor's replies, except on a session's
        // connection.
        if instance != self.clients[client].instance && self.scenario.kind.is_session() {
            return Ok(());
        }
        self.coverage.messages += 1;
        if input == AnyInput::Hint {
            self.coverage.note(Covered::Hinted);
            if self.sites[0].owner(self.now).is_some() {
                self.coverage.note(Covered::SpuriousHint);
            }
        }
        self.input(client, input)
    }

    /// Acts as the driver: passes `input` to the machine, checks the result, and drains the machine
    /// unless polling is suspended.
    pub(crate) fn input(&mut self, client: usize, input: AnyInput) -> Result<(), Violation> {
        let Client {
            clock, machine, checker, monitor, undrained_until, holds, paused_holding, ..
        } = &mut self.clients[client];
        let now = clock.read(self.now);
        let instant = Instant::from_micros(now);
        self.trace.note(self.now, TraceEvent::In(client, now, input));
        let before = checker.before(now, &input, &**machine);
        machine.handle(instant, input);
        if let Some(recorder) = &mut self.recorder {
            recorder.record_input(checker.instance(), instant, input);
        }
        let held = checker.after(now, &input, &before, &**machine, &mut self.coverage)?;
        monitor.handled(instant, input, machine.held(instant));
        *holds = held.is_some();
        if std::mem::take(paused_holding) && held.is_none() {
            self.coverage.note(Covered::WokeUpLost);
        }
        if self.now < *undrained_until {
            return Ok(());
        }
        self.drain(client, instant)?;
        if !self.faults_stopped() && self.random.chance(self.scenario.faults.undrained) {
            self.suspend_polling(client);
        }
        Ok(())
    }

    fn drain(&mut self, client: usize, instant: Instant) -> Result<(), Violation> {
        self.clients[client].checker.drain_begins();
        for _ in 0..MAX_OUTPUTS_PER_DRAIN {
            let Client { machine, checker, monitor, .. } = &mut self.clients[client];
            let output = machine.poll();
            monitor.polled(output, machine.held(instant));
            self.trace.note(self.now, TraceEvent::Out(client, output));
            if let Some(recorder) = &mut self.recorder {
                recorder.record_output(checker.instance(), output);
            }
            if let AnyOutput::Event { event: Event::Released { .. }, .. } = output {
                checker.check_release(machine.release_found_gone())?;
            }
            checker.on_output(&output, machine.held(instant), &mut self.coverage)?;
            match output {
                AnyOutput::Event { event, .. } => self.on_event(client, event)?,
                AnyOutput::Request { site, op, request, respond_by } => {
                    self.check_nonce(client, op, request)?;
                    self.send(client, site, op, request, respond_by.saturating_since(instant));
                }
                AnyOutput::Election(output) => {
                    let held = machine.held(instant);
                    self.on_election_output(client, output, held)?;
                }
                AnyOutput::Wait(until) => {
                    let wake_at = until.filter(|at| *at != Instant::NEVER);
                    self.clients[client].wake_at = wake_at.map(Instant::as_micros);
                    self.set_timer(client);
                    self.check_reported_leader(client, instant)?;
                    return self.check_jitter(client);
                }
            }
        }
        require(false, "C6", || "`poll` never returns `Wait`".into())
    }

    /// Checks that no three consecutive pauses occur twice. Clients with identical pauses could
    /// collide forever (L6).
    fn check_jitter(&mut self, client: usize) -> Result<(), Violation> {
        if self.clients[client].plan.elects {
            // An election also wakes for its `Look`, so its `Wait` does not show the pause.
            return Ok(());
        }
        let Some(pauses) = self.clients[client].checker.pauses() else { return Ok(()) };
        require(self.pauses.insert(pauses), "L6", || {
            format!("client {client} repeats an earlier sequence of pauses: {pauses:?}")
        })
    }

    fn on_event(&mut self, client: usize, event: Event) -> Result<(), Violation> {
        require(!self.scenario.faultless || !indicates_fault(event), "L2", || {
            format!("{event:?} in a run without faults")
        })?;
        let went_back = matches!(event, Event::TokenWentBack { .. });
        require(!self.tokens_rise() || !went_back, "S13", || {
            format!("{event:?}, though the store has lost no data")
        })?;
        self.note_event(client, event);
        let faults_stopped = self.faults_stopped();
        let Client { plan, app, .. } = &mut self.clients[client];
        match app.on_event(event, self.now, &plan.app, faults_stopped, &mut self.random) {
            Some(token) => self.acquired(client, token),
            None => Ok(()),
        }
    }

    pub(crate) fn set_timer(&mut self, client: usize) {
        let Client { wake_at, timer, .. } = &mut self.clients[client];
        *timer += 1;
        let timer = *timer;
        let Some(wake_at) = *wake_at else { return };
        let late = match self.scenario.faults.late_wake {
            most if most > 0 && !self.faults_stopped() => self.random.between(0, most),
            _ => 0,
        };
        let at = self.clients[client].clock.when(self.now, wake_at).saturating_add(late);
        self.at(at, SimEvent::Timer { client, timer });
    }

    fn acquired(&mut self, client: usize, token: Token) -> Result<(), Violation> {
        self.check_token(client, token)?;
        self.highest_acquired = self.highest_acquired.max(Some(token));
        let instance = self.clients[client].instance;
        let delay = self.random.between(1, 5 * MILLIS);
        self.after(delay, SimEvent::Install { client, instance, token });
        Ok(())
    }

    /// Checks that the store granted this token (S14) or a majority accepted it (S25), and that it
    /// exceeds all tokens acquired before (S13).
    fn check_token(&self, client: usize, token: Token) -> Result<(), Violation> {
        if self.lost_data {
            return Ok(());
        }
        let Some(nonce) = self.clients[client].checker.nonce() else { return Ok(()) };
        if self.scenario.kind.is_quorum() {
            let nodes = self.tokens.get(&token);
            let accepted =
                nodes.map_or(0, |nodes| nodes.iter().filter(|(_, n)| *n == nonce).count());
            require(accepted >= self.scenario.kind.majority(), "S25", || {
                format!("client {client} has token {token}, but only {accepted} nodes accepted it")
            })?;
        } else {
            let granted = self.grants.get(&nonce);
            require(granted == Some(&token), "S14", || {
                format!("client {client} has token {token}, but the store granted {granted:?}")
            })?;
        }
        let promised = !self.scenario.kind.is_session() && !self.false_renewal;
        if promised && self.clients[client].checker.is_clock_trusted() {
            require(self.highest_acquired < Some(token), "S13", || {
                format!("token {token} after {:?}", self.highest_acquired)
            })?;
        }
        Ok(())
    }

    fn check_nonce(&mut self, client: usize, op: OpId, request: Request) -> Result<(), Violation> {
        let nonce = request.nonce();
        if self.scenario.clones {
            // Clones share nonces on purpose, so skip the ownership checks.
            self.nonces.insert(nonce, (client, op.instance, op.generation));
            return Ok(());
        }
        let user = (client, op.instance, op.generation);
        if request.acquires() || matches!(request, Request::Store(RequestKind::Watch { .. })) {
            let known = *self.nonces.entry(nonce).or_insert(user);
            return require(known == user, "S12", || {
                format!("{user:?} reuses a nonce of {known:?}")
            });
        }
        let known = self.nonces.get(&nonce).map(|&(client, instance, _)| (client, instance));
        require(known == Some((client, op.instance)), "S8", || {
            format!("{request:?} by client {client}, for a nonce of {known:?}")
        })
    }

    fn is_done(client: &Client) -> bool {
        client.app.is_done() && client.checker.is_closed()
    }

    fn restart(&mut self, client: usize) {
        let instance = self.next_instance;
        self.next_instance += 1;
        self.clients[client].restart(instance, self.scenario.kind);
        if let Some(recorder) = &mut self.recorder {
            recorder.add_machine(self.scenario.kind, &self.clients[client].plan, instance);
        }
        if let Some(token) = self.resource.highest()
            && self.random.coin()
        {
            self.clients[client].machine.remember(token);
            if let Some(recorder) = &mut self.recorder {
                recorder.record_token(instance, token);
            }
        }
    }
}

fn indicates_fault(event: Event) -> bool {
    matches!(
        event,
        Event::AtRisk | Event::Stopping { .. } | Event::Lost { .. } | Event::TokenWentBack { .. }
    )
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
