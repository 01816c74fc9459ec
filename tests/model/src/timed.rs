use tenure_core::{Failure, Fence, Instant, LeaseConfig, Token, Wait};

use crate::{
    client::{Client, Load, Packet, Told},
    config::{TICK, config},
    machine::{Machine, News},
    search::{World, fingerprint},
    store::{Memory, Rule, Store},
    token_history::TokensTold,
    trace::Story,
    violation::{Violation, ensure},
};

/// A model with time: clients, stores and one fenced resource. The stores share one clock, and each
/// client's clock runs at a fixed rate relative to it.
///
/// Messages can be delayed and reordered freely. Every other fault counts against the budget
/// [`Parameters::faults`].
#[derive(Clone, Debug)]
pub(crate) struct Timed<M: Machine> {
    rules: &'static Rules,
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
    tokens: TokensTold,
    /// The tokens of the leases that a release has freed, as a bit set.
    given_back: u64,
    /// The remaining fault budget.
    faults: u8,
    /// The remaining ticks, if they are limited.
    ticks: u8,
}

/// The size of a [`Timed`] model, and the faults that it allows.
#[derive(Debug)]
pub(crate) struct Rules {
    pub(crate) clients: usize,
    /// In ticks.
    pub(crate) term: u32,
    /// In microseconds. Unless it exceeds a tick, a reply is only in time within its request's tick.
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
    pub(crate) kinds: &'static [Fault],
    /// The maximum number of messages in flight per client. Further requests are lost.
    pub(crate) packets: usize,
    /// How many of the last clients have a fast network: their messages arrive in any order, but
    /// before the next tick.
    pub(crate) fast_clients: usize,
    /// Whether holders read and write the fenced resource.
    pub(crate) uses: bool,
    /// Whether a new holder calls `Fence::install` before it reads.
    pub(crate) installs: bool,
    /// The host mishandles each fault, as [`Fault`] describes.
    pub(crate) flawed: bool,
    /// Invariants that are not checked, so that the search reaches the consequences of violating
    /// them.
    pub(crate) unjudged: &'static [&'static str],
}

impl Rules {
    fn config(&self) -> LeaseConfig {
        config(self.term, self.attempt_timeout)
    }

    /// The reply that a flawed host invents for a request that has failed.
    fn false_renewal<M: Machine>(&self) -> Option<M::Answer> {
        M::renewed(self.config().term()).filter(|_| self.flawed)
    }
}

/// The kinds of fault. Each occurrence uses one unit of the budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A message is lost. A flawed host reports it as a successful renewal.
    Loss,
    /// A message arrives, and will arrive again. A flawed host takes the second copy of a reply for
    /// the reply to its next request.
    Double,
    /// A store refuses a request. A flawed host reports the refusal as a successful renewal.
    Refusal,
    /// A process dies, and its successor asks for the lease again. A flawed host gives both the same
    /// entropy.
    Crash,
    /// A process misses its timer by one tick. A flawed host's clock stops meanwhile.
    Late,
    /// A node loses its data, detects the loss, and refuses all further requests.
    Amnesia,
}

/// The application that uses a client's lease. Both counters count down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct App {
    attempts: u8,
    hold_ticks: u8,
    /// Whether it has read from the resource under its current token.
    entered: bool,
    wrote: bool,
}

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
    Enter {
        client: usize,
    },
    /// A holder sends a write to the resource.
    Write {
        client: usize,
    },
    /// A write reaches the resource.
    Arrive {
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
    Double {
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
    Forget {
        store: usize,
    },
    /// One tick of the stores' clock.
    Pass,
}

impl<M: Machine> Timed<M> {
    /// Returns one initial state for each combination of the clients' clock rates.
    pub(crate) fn first(rules: &'static Rules) -> Vec<Self> {
        let one_more = |chosen: Vec<Vec<u64>>, _| {
            let with = |some: Vec<u64>| {
                rules.rates.iter().map(move |ppm| {
                    let rate = TICK.saturating_add_signed(ppm * TICK.cast_signed() / 1_000_000);
                    [some.as_slice(), &[rate]].concat()
                })
            };
            chosen.into_iter().flat_map(with).collect()
        };
        let rates = (0..rules.clients).fold(vec![Vec::new()], one_more);
        rates.into_iter().map(|rates| Self::new(rules, rates)).collect()
    }

    fn new(rules: &'static Rules, rates: Vec<u64>) -> Self {
        let app = App {
            attempts: rules.attempts,
            hold_ticks: rules.hold_ticks,
            entered: false,
            wrote: false,
        };
        let client = |number| {
            let mut client = Client::new(number, rules.config());
            client.capacity = rules.packets;
            client
        };
        Self {
            rules,
            clients: (0..rules.clients).map(client).collect(),
            rates,
            apps: vec![app; rules.clients],
            stores: vec![Store::default(); M::STORES],
            fence: Fence::new(),
            read: None,
            written: None,
            writes: 0,
            tokens: if rules.unjudged.contains(&"S13") {
                TokensTold::UNCHECKED
            } else {
                TokensTold::default()
            },
            given_back: 0,
            faults: rules.faults,
            ticks: rules.ticks,
        }
    }

    fn may(&self, fault: Fault) -> bool {
        self.faults > 0 && self.rules.kinds.contains(&fault)
    }

    /// Counts the clients that must act in this tick, because a timer or a release is due.
    fn due(&self) -> usize {
        let must_release =
            |(client, app): (&Client<M>, &App)| app.hold_ticks == 0 && client.is_working();
        let due = |both: &(&Client<M>, &App)| both.0.due() || must_release(*both);
        self.clients.iter().zip(&self.apps).filter(due).count()
    }

    /// Whether every client is closed without a timer, and no record is left to expire.
    fn timeless(&self) -> bool {
        self.clients.iter().all(|client| client.told == Told::Closed && client.alarm.is_none())
            && self.stores.iter().all(|store| store.record.is_none())
    }

    /// Time advances only if the fault budget covers a pause of every client that is due.
    fn may_pass(&self) -> bool {
        let due = self.due();
        let slept = if self.may(Fault::Late) { self.faults.into() } else { 0 };
        let mut fast_clients = self.clients.iter().rev().take(self.rules.fast_clients);
        let is_delivered = fast_clients.all(|client| client.packets.is_empty());
        !self.timeless() && due <= slept && is_delivered && !self.is_over()
    }

    fn is_over(&self) -> bool {
        self.rules.ticks > 0 && self.ticks == 0
    }

    fn pass(&mut self) {
        self.ticks = self.ticks.saturating_sub(1);
        self.faults -= u8::try_from(self.due()).unwrap_or(self.faults);
        for store in &mut self.stores {
            store.tick();
        }
        for (client, rate) in self.clients.iter_mut().zip(&self.rates) {
            if !(self.rules.flawed && client.due()) {
                client.pass(*rate);
            }
        }
        for (app, client) in self.apps.iter_mut().zip(&self.clients) {
            app.hold_ticks = app.hold_ticks.saturating_sub(client.is_working().into());
        }
    }

    fn hear(
        &mut self,
        client: usize,
        news: News<M::Answer>,
        story: &mut Story,
    ) -> Result<(), Violation> {
        let heard = self.clients[client].hear(news, &mut self.tokens, story);
        self.settle(client);
        heard
    }

    /// Resets the application's state unless it is using a lease.
    fn settle(&mut self, number: usize) {
        let (client, app) = (&self.clients[number], &mut self.apps[number]);
        if !client.is_working() {
            (app.entered, app.wrote, app.hold_ticks) = (false, false, self.rules.hold_ticks);
        }
    }

    fn acquire(&mut self, number: usize, wait: u8, story: &mut Story) -> Result<(), Violation> {
        let client = &mut self.clients[number];
        let limit = client.now.as_micros() + u64::from(wait) * TICK;
        let wait = if wait == 0 { Wait::Once } else { Wait::Until(Instant::from_micros(limit)) };
        self.apps[number].attempts -= 1;
        let heard = client.acquire(wait, &mut self.tokens, story);
        self.settle(number);
        heard
    }

    fn enter(&mut self, number: usize, story: &mut Story) -> Result<(), Violation> {
        let Some(token) = self.clients[number].held() else { return Ok(()) };
        if self.rules.installs
            && let Err(stale) = self.fence.install(token)
        {
            story.tell(|| format!("     client {number}: {stale}"));
            let gave_up = self.clients[number].give_up(&mut self.tokens, story);
            self.settle(number);
            return gave_up;
        }
        self.read = self.read.max(Some(token));
        self.apps[number].entered = true;
        Ok(())
    }

    fn arrive(&mut self, token: u64, story: &mut Story) -> Result<(), Violation> {
        self.writes &= !(1 << token);
        let Some(token) = Token::new(token) else { return Ok(()) };
        let admitted = self.fence.admit(token);
        story.tell(|| format!("     resource: {admitted:?}"));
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
        story: &mut Story,
    ) -> Result<(), Violation> {
        let packet = self.clients[client].packets.remove(packet);
        self.arrived(client, packet, story)
    }

    fn lose(&mut self, client: usize, packet: usize) {
        self.faults -= 1;
        let packets = &mut self.clients[client].packets;
        match self.rules.false_renewal::<M>() {
            Some(answer) => packets[packet].load = Load::Answer(answer),
            None => drop(packets.remove(packet)),
        }
    }

    fn duplicate(
        &mut self,
        client: usize,
        packet: usize,
        story: &mut Story,
    ) -> Result<(), Violation> {
        self.faults -= 1;
        let copy = &mut self.clients[client].packets[packet];
        let original = *copy;
        if self.rules.flawed && matches!(copy.load, Load::Answer(_)) {
            copy.op.sequence += 1;
            copy.number += 1;
            copy.respond_by = Instant::NEVER;
        }
        self.arrived(client, original, story)
    }

    fn arrived(
        &mut self,
        number: usize,
        packet: Packet<M::Ask, M::Answer>,
        story: &mut Story,
    ) -> Result<(), Violation> {
        let Packet { store, op, load, .. } = packet;
        match load {
            Load::Ask(ask) => {
                let owner = self.stores[store].record;
                let answer = M::serve(&mut self.stores[store], number, ask, Rule::RIGHT);
                story.tell(|| format!("     store {store}: {ask:?} -> {answer:?}"));
                let freed = owner.is_some() && self.stores[store].record.is_none();
                ensure(!freed || owner.is_some_and(|owner| owner.client == number), "S8", || {
                    format!("client {number} released another client's record: {owner:?}")
                })?;
                if let Some(token) = owner.filter(|_| freed).and_then(|owner| owner.token) {
                    self.given_back |= 1 << token.get();
                }
                let client = &mut self.clients[number];
                if client.mine(op) {
                    let load = answer.map_or(Load::Refusal, Load::Answer);
                    client.packets.push(Packet { load, ..packet });
                }
                Ok(())
            }
            Load::Answer(answer) => self.hear(number, News::Answer { op, answer }, story),
            Load::Refusal => {
                let failure = Failure::Refused { permanent: false, retry_after: None };
                let news = match self.rules.false_renewal::<M>() {
                    Some(answer) => News::Answer { op, answer },
                    None => News::Failed { op, failure },
                };
                self.hear(number, news, story)
            }
        }
    }

    /// Checks S31: the leader that an observer reports owns the record, unless it has released it.
    fn check_observers(&self) -> Result<(), Violation> {
        let owner = self.stores[0].owner();
        for client in &self.clients {
            let Some(leader) = client.leader() else { continue };
            let gave_up = self.given_back & (1 << leader.token.get()) != 0;
            ensure(owner == Some(leader.nonce) || gave_up, "S31", || {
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
                let why = format!("clients {other} and {number} both hold the lease");
                self.judged(Violation::new("S1", why))?;
            }
            let keeps = |store: &&Store| {
                store.record.is_some_and(|record| {
                    record.client == number && record.token.is_none_or(|kept| kept == token)
                })
            };
            let keeping = self.stores.iter().filter(keeps).count();
            if keeping <= M::STORES / 2 {
                let why = format!("client {number} holds the lease on only {keeping} stores");
                self.judged(Violation::new("S2", why))?;
            }
        }
        Ok(())
    }

    fn judged(&self, violation: Violation) -> Result<(), Violation> {
        if self.rules.unjudged.contains(&violation.invariant) { Ok(()) } else { Err(violation) }
    }
}

impl<M: Machine> World for Timed<M> {
    type Action = Action;

    fn actions(&self, into: &mut Vec<Action>) {
        for (number, (client, app)) in self.clients.iter().zip(&self.apps).enumerate() {
            let held = client.held().is_some();
            if client.due() {
                into.push(Action::Wake { client: number });
            }
            if client.told == Told::Closed && app.attempts > 0 {
                let acquire = |&wait| Action::Acquire { client: number, wait };
                into.extend(self.rules.waits.iter().map(acquire));
            }
            if matches!(client.told, Told::Seeking | Told::Held | Told::Stopping) && !client.gave_up
            {
                into.push(Action::Release { client: number });
            }
            if self.rules.uses && held && !app.entered {
                into.push(Action::Enter { client: number });
            }
            if held && app.entered && !app.wrote {
                into.push(Action::Write { client: number });
            }
            if self.may(Fault::Crash) && client.told != Told::Closed {
                into.push(Action::Crash { client: number });
            }
            for (packet, content) in client.packets.iter().enumerate() {
                // Identical packets lead to the same states, so only the first is tried.
                if client.packets[..packet].contains(content) {
                    continue;
                }
                into.push(Action::Deliver { client: number, packet });
                if self.may(Fault::Loss) {
                    into.push(Action::Lose { client: number, packet });
                }
                if self.may(Fault::Double) {
                    into.push(Action::Double { client: number, packet });
                }
                if self.may(Fault::Refusal) && matches!(content.load, Load::Ask(_)) {
                    into.push(Action::Refuse { client: number, packet });
                }
            }
        }
        let written = |token: &u64| self.writes & (1 << token) != 0;
        into.extend((0..64).filter(written).map(|token| Action::Arrive { token }));
        if self.may(Fault::Amnesia) {
            let whole = |&store: &usize| self.stores[store].memory == Memory::Whole;
            let forget = |store| Action::Forget { store };
            into.extend((0..self.stores.len()).filter(whole).map(forget));
        }
        if self.may_pass() {
            into.push(Action::Pass);
        }
    }

    fn take(&mut self, action: Action, story: &mut Story) -> Result<(), Violation> {
        match action {
            Action::Acquire { client, wait } => self.acquire(client, wait, story)?,
            Action::Release { client } => {
                self.clients[client].give_up(&mut self.tokens, story)?;
                self.settle(client);
            }
            Action::Enter { client } => self.enter(client, story)?,
            Action::Write { client } => {
                self.apps[client].wrote = true;
                self.writes |= self.clients[client].held().map_or(0, |token| 1 << token.get());
            }
            Action::Arrive { token } => self.arrive(token, story)?,
            Action::Deliver { client, packet } => self.deliver(client, packet, story)?,
            Action::Lose { client, packet } => self.lose(client, packet),
            Action::Double { client, packet } => self.duplicate(client, packet, story)?,
            Action::Refuse { client, packet } => {
                self.faults -= 1;
                self.clients[client].packets[packet].load = Load::Refusal;
            }
            Action::Wake { client } => self.hear(client, News::Tick, story)?,
            Action::Crash { client } => {
                self.faults -= 1;
                self.clients[client].restart(self.rules.config(), self.rules.flawed);
                self.apps[client].attempts += 1;
                self.settle(client);
            }
            Action::Forget { store } => {
                self.faults -= 1;
                self.stores[store].forget(Memory::LostAndKnown);
            }
            Action::Pass => self.pass(),
        }
        self.check()
    }

    fn fingerprint(&self) -> u64 {
        let mut clients = [0; 4];
        for ((place, client), app) in clients.iter_mut().zip(&self.clients).zip(&self.apps) {
            // A finished client takes no more steps, so its state is left out.
            if app.attempts > 0 || !client.is_idle() {
                *place = client.fingerprint();
            }
        }
        let resource = (self.fence, self.read, self.written, self.writes);
        let left = (self.faults, self.ticks, self.given_back);
        let rest = (&self.rates, &self.apps, &self.stores, self.tokens, left);
        fingerprint((clients, rest, resource))
    }

    fn at_rest(&self) -> bool {
        let rests = self.timeless()
            && self.writes == 0
            && self.apps.iter().all(|app| app.attempts == 0)
            && self.clients.iter().all(|client| client.packets.is_empty());
        rests || self.is_over()
    }
}
