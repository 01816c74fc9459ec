//! The model that checks exclusion and fencing under clock drift and faults.
//!
//! Time passes in *ticks* of the stores' clock. A *host* is the program that drives a client's
//! state machine. A *flawed* host handles a fault wrongly on purpose, to show that the search finds
//! the resulting violation.

use tenure_core::{Failure, Fence, Instant, LeaseConfig, Token, Wait};

use crate::{
    client::{Client, Packet, Payload, Phase},
    config::{TICK, config},
    machine::{Machine, MachineInput},
    search::{Model, fingerprint},
    store::{DataState, Store},
    token_history::TokenHistory,
    trace::Trace,
    violation::{Violation, ensure},
};

/// A model with time: clients, stores and one fenced resource. The stores share one clock, and each
/// client's clock runs at a fixed rate relative to it.
///
/// Messages can be delayed and reordered freely. Every other fault counts against the budget
/// [`Parameters::faults`].
#[derive(Clone, Debug)]
pub(crate) struct Timed<M: Machine> {
    parameters: &'static Parameters,
    clients: Vec<Client<M>>,
    /// How far each client's clock advances per tick, in microseconds.
    rates: Vec<u64>,
    apps: Vec<App>,
    stores: Vec<Store>,
    fence: Fence,
    /// The highest token whose holder has read from the resource.
    read: Option<Token>,
    /// The highest token of a write that the resource has applied.
    written: Option<Token>,
    /// The tokens of the writes in flight, as a bit set.
    writes: u64,
    tokens: TokenHistory,
    /// The tokens of the leases that a release has freed, as a bit set.
    released_tokens: u64,
    /// The remaining fault budget.
    faults: u8,
    /// The remaining ticks, if they are limited.
    ticks: u8,
}

/// The size of a [`Timed`] model, and the faults that it allows.
#[derive(Debug)]
pub(crate) struct Parameters {
    pub(crate) clients: usize,
    /// The lease's TTL, in ticks.
    pub(crate) ttl: u32,
    /// The timeout of a request, in microseconds. Unless it exceeds a tick, a reply is only in time
    /// within its request's tick.
    pub(crate) attempt_timeout: u64,
    /// The possible drifts of a client's clock against the stores', in parts per million.
    pub(crate) rates: &'static [i64],
    /// How many acquisitions each client starts.
    pub(crate) attempts: u8,
    /// The possible acquisition timeouts, in ticks. 0 means `Wait::Once`.
    pub(crate) waits: &'static [u8],
    /// The number of ticks after which the application must release the lease.
    pub(crate) hold_ticks: u8,
    /// The maximum number of faults in one run.
    pub(crate) faults: u8,
    /// The length of a run in ticks, or 0 for no limit. Observers poll forever, so they need a
    /// limit.
    pub(crate) ticks: u8,
    /// The kinds of fault that may occur.
    pub(crate) kinds: &'static [Fault],
    /// The maximum number of messages in flight per client. Further requests are lost.
    pub(crate) packets: usize,
    /// How many of the last clients have a fast network: their messages arrive in any order, but
    /// before the next tick.
    pub(crate) fast_clients: usize,
    /// Whether holders read and write the fenced resource.
    pub(crate) uses_resource: bool,
    /// Whether a new holder calls `Fence::install` before it reads.
    pub(crate) installs_fence: bool,
    /// Whether the host mishandles each fault, as [`Fault`] describes.
    pub(crate) flawed: bool,
    /// Invariants that are not checked, so that the search reaches the consequences of violating
    /// them.
    pub(crate) ignored: &'static [&'static str],
}

impl Parameters {
    fn config(&self) -> LeaseConfig {
        config(self.ttl, self.attempt_timeout)
    }

    /// Returns the reply that a flawed host invents for a request that has failed.
    fn false_renewal<M: Machine>(&self) -> Option<M::Reply> {
        if self.flawed { M::renewed(self.config().ttl()) } else { None }
    }
}

/// The kinds of fault. Each occurrence uses one unit of the budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A message is lost. A flawed host reports it as a successful renewal.
    Loss,
    /// A message arrives, and will arrive again. A flawed host takes the second copy of a reply for
    /// the reply to its next request.
    Duplicate,
    /// A store refuses a request. A flawed host reports the refusal as a successful renewal.
    Refusal,
    /// A process dies, and its successor asks for the lease again. A flawed host gives both the
    /// same entropy.
    Crash,
    /// A process misses its timer by one tick. A flawed host's clock stops meanwhile.
    Pause,
    /// A node loses its data, detects the loss, and refuses all further requests.
    DataLoss,
}

/// The application that uses a client's lease. Both counters count down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct App {
    /// How many more acquisitions it starts.
    attempts: u8,
    /// The ticks left until it must release the lease.
    hold_ticks: u8,
    /// Whether it has read from the resource under its current token.
    has_read: bool,
    has_written: bool,
}

/// A transition of the model.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Acquire {
        client: usize,
        wait: u8,
    },
    /// The application cancels its acquisition or releases its lease.
    Release {
        client: usize,
    },
    /// A new holder reads from the resource.
    Read {
        client: usize,
    },
    /// A holder sends a write to the resource.
    Write {
        client: usize,
    },
    /// A write reaches the resource.
    DeliverWrite {
        token: u64,
    },
    Deliver {
        client: usize,
        packet: usize,
    },
    Lose {
        client: usize,
        packet: usize,
    },
    Duplicate {
        client: usize,
        packet: usize,
    },
    Refuse {
        client: usize,
        packet: usize,
    },
    /// A client's timer fires.
    Wake {
        client: usize,
    },
    Crash {
        client: usize,
    },
    LoseData {
        store: usize,
    },
    /// One tick of the stores' clock.
    Tick,
}

impl<M: Machine> Timed<M> {
    /// Returns one initial state for each combination of the clients' clock rates.
    pub(crate) fn initial_states(parameters: &'static Parameters) -> Vec<Self> {
        let one_more = |chosen: Vec<Vec<u64>>, _| {
            let with = |some: Vec<u64>| {
                parameters.rates.iter().map(move |ppm| {
                    let rate = TICK.saturating_add_signed(ppm * TICK.cast_signed() / 1_000_000);
                    [some.as_slice(), &[rate]].concat()
                })
            };
            chosen.into_iter().flat_map(with).collect()
        };
        let rates = (0..parameters.clients).fold(vec![Vec::new()], one_more);
        rates.into_iter().map(|rates| Self::new(parameters, rates)).collect()
    }

    fn new(parameters: &'static Parameters, rates: Vec<u64>) -> Self {
        let app = App {
            attempts: parameters.attempts,
            hold_ticks: parameters.hold_ticks,
            has_read: false,
            has_written: false,
        };
        let client = |number| {
            let mut client = Client::new(number, parameters.config());
            client.capacity = parameters.packets;
            client
        };
        Self {
            parameters,
            clients: (0..parameters.clients).map(client).collect(),
            rates,
            apps: vec![app; parameters.clients],
            stores: vec![Store::default(); M::STORES],
            fence: Fence::new(),
            read: None,
            written: None,
            writes: 0,
            tokens: if parameters.ignored.contains(&"S13") {
                TokenHistory::UNCHECKED
            } else {
                TokenHistory::default()
            },
            released_tokens: 0,
            faults: parameters.faults,
            ticks: parameters.ticks,
        }
    }

    fn allows(&self, fault: Fault) -> bool {
        self.faults > 0 && self.parameters.kinds.contains(&fault)
    }

    /// Counts the clients that must act in this tick, because a timer or a release is due.
    fn due(&self) -> usize {
        let must_release =
            |(client, app): (&Client<M>, &App)| app.hold_ticks == 0 && client.is_using_lease();
        let due = |both: &(&Client<M>, &App)| both.0.due() || must_release(*both);
        self.clients.iter().zip(&self.apps).filter(due).count()
    }

    /// Whether every client is closed without a timer, and no record is left to expire.
    fn is_quiescent(&self) -> bool {
        self.clients.iter().all(|client| client.phase == Phase::Closed && client.timer.is_none())
            && self.stores.iter().all(|store| store.record.is_none())
    }

    /// Time advances only if the fault budget covers a pause of every client that is due.
    fn may_advance(&self) -> bool {
        let due = self.due();
        let pauses_left = if self.allows(Fault::Pause) { self.faults.into() } else { 0 };
        let mut fast_clients = self.clients.iter().rev().take(self.parameters.fast_clients);
        let is_delivered = fast_clients.all(|client| client.packets.is_empty());
        !self.is_quiescent() && due <= pauses_left && is_delivered && !self.is_out_of_ticks()
    }

    fn is_out_of_ticks(&self) -> bool {
        self.parameters.ticks > 0 && self.ticks == 0
    }

    fn advance(&mut self) {
        self.ticks = self.ticks.saturating_sub(1);
        self.faults -= u8::try_from(self.due()).unwrap_or(self.faults);
        for store in &mut self.stores {
            store.tick();
        }
        for (client, rate) in self.clients.iter_mut().zip(&self.rates) {
            if !(self.parameters.flawed && client.due()) {
                client.advance(*rate);
            }
        }
        for (app, client) in self.apps.iter_mut().zip(&self.clients) {
            app.hold_ticks = app.hold_ticks.saturating_sub(client.is_using_lease().into());
        }
    }

    fn handle(
        &mut self,
        client: usize,
        input: MachineInput<M::Reply>,
        trace: &mut Trace,
    ) -> Result<(), Violation> {
        let result = self.clients[client].handle(input, &mut self.tokens, trace);
        self.reset_idle_app(client);
        result
    }

    /// Resets the application's state unless it is using a lease.
    fn reset_idle_app(&mut self, number: usize) {
        if !self.clients[number].is_using_lease() {
            let app = &mut self.apps[number];
            app.has_read = false;
            app.has_written = false;
            app.hold_ticks = self.parameters.hold_ticks;
        }
    }

    fn acquire(&mut self, number: usize, wait: u8, trace: &mut Trace) -> Result<(), Violation> {
        let client = &mut self.clients[number];
        let limit = client.now.as_micros() + u64::from(wait) * TICK;
        let wait = if wait == 0 { Wait::Once } else { Wait::Until(Instant::from_micros(limit)) };
        self.apps[number].attempts -= 1;
        let result = client.acquire(wait, &mut self.tokens, trace);
        self.reset_idle_app(number);
        result
    }

    fn read_resource(&mut self, number: usize, trace: &mut Trace) -> Result<(), Violation> {
        let Some(token) = self.clients[number].held() else { return Ok(()) };
        if self.parameters.installs_fence
            && let Err(stale) = self.fence.install(token)
        {
            trace.log(|| format!("     client {number}: {stale}"));
            let result = self.clients[number].release(&mut self.tokens, trace);
            self.reset_idle_app(number);
            return result;
        }
        self.read = self.read.max(Some(token));
        self.apps[number].has_read = true;
        Ok(())
    }

    fn deliver_write(&mut self, token: u64, trace: &mut Trace) -> Result<(), Violation> {
        self.writes &= !(1 << token);
        let Some(token) = Token::new(token) else { return Ok(()) };
        let admitted = self.fence.admit(token);
        trace.log(|| format!("     resource: {admitted:?}"));
        if admitted.is_ok() {
            ensure(self.written <= Some(token), "S17", || {
                format!("a write under {token} was applied after one under {:?}", self.written)
            })?;
            ensure(self.read <= Some(token), "S18", || {
                format!("a write under {token} was applied after {:?} had read", self.read)
            })?;
            self.written = Some(token);
        }
        Ok(())
    }

    fn deliver(
        &mut self,
        client: usize,
        packet: usize,
        trace: &mut Trace,
    ) -> Result<(), Violation> {
        let packet = self.clients[client].packets.remove(packet);
        self.receive(client, packet, trace)
    }

    fn lose(&mut self, client: usize, packet: usize) {
        self.faults -= 1;
        let packets = &mut self.clients[client].packets;
        match self.parameters.false_renewal::<M>() {
            Some(reply) => packets[packet].payload = Payload::Reply(reply),
            None => drop(packets.remove(packet)),
        }
    }

    fn duplicate(
        &mut self,
        client: usize,
        packet: usize,
        trace: &mut Trace,
    ) -> Result<(), Violation> {
        self.faults -= 1;
        let copy = &mut self.clients[client].packets[packet];
        let original = *copy;
        if self.parameters.flawed && matches!(copy.payload, Payload::Reply(_)) {
            copy.op.sequence += 1;
            copy.number += 1;
            copy.respond_by = Instant::NEVER;
        }
        self.receive(client, original, trace)
    }

    fn receive(
        &mut self,
        number: usize,
        packet: Packet<M::Request, M::Reply>,
        trace: &mut Trace,
    ) -> Result<(), Violation> {
        let Packet { store, op, payload, .. } = packet;
        match payload {
            Payload::Request(request) => {
                let owner = self.stores[store].record;
                let reply = M::serve(&mut self.stores[store], number, request);
                trace.log(|| format!("     store {store}: {request:?} -> {reply:?}"));
                let freed = owner.is_some() && self.stores[store].record.is_none();
                ensure(!freed || owner.is_some_and(|owner| owner.client == number), "S8", || {
                    format!("client {number} released another client's record: {owner:?}")
                })?;
                if freed && let Some(token) = owner.and_then(|owner| owner.token) {
                    self.released_tokens |= 1 << token.get();
                }
                let client = &mut self.clients[number];
                if client.is_current_instance(op) {
                    let payload = reply.map_or(Payload::Refusal, Payload::Reply);
                    client.packets.push(Packet { payload, ..packet });
                }
                Ok(())
            }
            Payload::Reply(reply) => self.handle(number, MachineInput::Reply { op, reply }, trace),
            Payload::Refusal => {
                let failure = Failure::Refused { permanent: false, retry_after: None };
                let input = match self.parameters.false_renewal::<M>() {
                    Some(reply) => MachineInput::Reply { op, reply },
                    None => MachineInput::Failed { op, failure },
                };
                self.handle(number, input, trace)
            }
        }
    }

    /// Checks S31: the leader that an observer reports owns the record, unless it has released it.
    fn check_observers(&self) -> Result<(), Violation> {
        let owner = self.stores[0].owner();
        for client in &self.clients {
            let Some(leader) = client.leader() else { continue };
            let released = self.released_tokens & (1 << leader.token.get()) != 0;
            ensure(owner == Some(leader.nonce) || released, "S31", || {
                format!("client {} names {leader:?}, but {owner:?} leads", client.number)
            })?;
        }
        Ok(())
    }

    /// Checks S31, that at most one client holds the lease (S1), and that a majority of the stores
    /// have the holder's record (S2).
    fn check(&self) -> Result<(), Violation> {
        self.check_observers()?;
        let mut holder = None;
        for client in &self.clients {
            let Some(token) = client.held() else { continue };
            let number = client.number;
            if let Some(other) = holder.replace(number) {
                let message = format!("clients {other} and {number} both hold the lease");
                self.fail_unless_ignored(Violation::new("S1", message))?;
            }
            let has_record = |store: &&Store| {
                store.record.is_some_and(|record| {
                    record.client == number && record.token.is_none_or(|stored| stored == token)
                })
            };
            let records = self.stores.iter().filter(has_record).count();
            if records <= M::STORES / 2 {
                let message = format!("client {number} holds the lease on only {records} stores");
                self.fail_unless_ignored(Violation::new("S2", message))?;
            }
        }
        Ok(())
    }

    fn fail_unless_ignored(&self, violation: Violation) -> Result<(), Violation> {
        if self.parameters.ignored.contains(&violation.invariant) { Ok(()) } else { Err(violation) }
    }
}

impl<M: Machine> Model for Timed<M> {
    type Action = Action;

    fn actions(&self, into: &mut Vec<Action>) {
        for (number, (client, app)) in self.clients.iter().zip(&self.apps).enumerate() {
            let held = client.held().is_some();
            if client.due() {
                into.push(Action::Wake { client: number });
            }
            if client.phase == Phase::Closed && app.attempts > 0 {
                let acquire = |&wait| Action::Acquire { client: number, wait };
                into.extend(self.parameters.waits.iter().map(acquire));
            }
            if matches!(client.phase, Phase::Acquiring | Phase::Held | Phase::Stopping)
                && !client.released
            {
                into.push(Action::Release { client: number });
            }
            if self.parameters.uses_resource && held && !app.has_read {
                into.push(Action::Read { client: number });
            }
            if held && app.has_read && !app.has_written {
                into.push(Action::Write { client: number });
            }
            if self.allows(Fault::Crash) && client.phase != Phase::Closed {
                into.push(Action::Crash { client: number });
            }
            for (packet, content) in client.packets.iter().enumerate() {
                // Identical packets lead to the same states, so only the first is tried.
                if client.packets[..packet].contains(content) {
                    continue;
                }
                into.push(Action::Deliver { client: number, packet });
                if self.allows(Fault::Loss) {
                    into.push(Action::Lose { client: number, packet });
                }
                if self.allows(Fault::Duplicate) {
                    into.push(Action::Duplicate { client: number, packet });
                }
                if self.allows(Fault::Refusal) && matches!(content.payload, Payload::Request(_)) {
                    into.push(Action::Refuse { client: number, packet });
                }
            }
        }
        let written = |token: &u64| self.writes & (1 << token) != 0;
        into.extend((0..64).filter(written).map(|token| Action::DeliverWrite { token }));
        if self.allows(Fault::DataLoss) {
            let whole = |&store: &usize| self.stores[store].data_state == DataState::Intact;
            let lose_data = |store| Action::LoseData { store };
            into.extend((0..self.stores.len()).filter(whole).map(lose_data));
        }
        if self.may_advance() {
            into.push(Action::Tick);
        }
    }

    fn apply(&mut self, action: Action, trace: &mut Trace) -> Result<(), Violation> {
        match action {
            Action::Acquire { client, wait } => self.acquire(client, wait, trace)?,
            Action::Release { client } => {
                self.clients[client].release(&mut self.tokens, trace)?;
                self.reset_idle_app(client);
            }
            Action::Read { client } => self.read_resource(client, trace)?,
            Action::Write { client } => {
                self.apps[client].has_written = true;
                if let Some(token) = self.clients[client].held() {
                    self.writes |= 1 << token.get();
                }
            }
            Action::DeliverWrite { token } => self.deliver_write(token, trace)?,
            Action::Deliver { client, packet } => self.deliver(client, packet, trace)?,
            Action::Lose { client, packet } => self.lose(client, packet),
            Action::Duplicate { client, packet } => self.duplicate(client, packet, trace)?,
            Action::Refuse { client, packet } => {
                self.faults -= 1;
                self.clients[client].packets[packet].payload = Payload::Refusal;
            }
            Action::Wake { client } => self.handle(client, MachineInput::Tick, trace)?,
            Action::Crash { client } => {
                self.faults -= 1;
                self.clients[client].restart(self.parameters.config(), self.parameters.flawed);
                self.apps[client].attempts += 1;
                self.reset_idle_app(client);
            }
            Action::LoseData { store } => {
                self.faults -= 1;
                self.stores[store].lose_data(DataState::LossDetected);
            }
            Action::Tick => self.advance(),
        }
        self.check()
    }

    fn fingerprint(&self) -> u64 {
        let mut clients = [0; 4];
        for ((slot, client), app) in clients.iter_mut().zip(&self.clients).zip(&self.apps) {
            // A finished client takes no more steps, so its state is left out.
            if app.attempts > 0 || !client.is_idle() {
                *slot = client.fingerprint();
            }
        }
        let resource = (self.fence, self.read, self.written, self.writes);
        let left = (self.faults, self.ticks, self.released_tokens);
        let rest = (&self.rates, &self.apps, &self.stores, self.tokens, left);
        fingerprint((clients, rest, resource))
    }

    fn is_final(&self) -> bool {
        let is_finished = self.is_quiescent()
            && self.writes == 0
            && self.apps.iter().all(|app| app.attempts == 0)
            && self.clients.iter().all(|client| client.packets.is_empty());
        is_finished || self.is_out_of_ticks()
    }
}
