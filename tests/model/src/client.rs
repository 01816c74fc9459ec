use tenure_core::{Event, Instant, Leader, LeaseConfig, OpId, Token, Wait};

use crate::{
    machine::{Machine, News, Said},
    search::fingerprint,
    token_history::TokensTold,
    trace::Story,
    violation::{Violation, ensure},
};

/// A client process: its state machine, its clock and its messages in flight.
#[derive(Clone, Debug)]
pub(crate) struct Client<M: Machine> {
    pub(crate) number: usize,
    machine: M,
    pub(crate) now: Instant,
    pub(crate) alarm: Option<Instant>,
    /// The phase according to the events so far.
    pub(crate) told: Told,
    /// The token of this generation's `Acquired` event.
    pub(crate) token: Option<Token>,
    /// The highest token of a grant that was complete when this attempt began (S13).
    floor: Option<Token>,
    /// Whether the application has released or cancelled in this generation.
    pub(crate) gave_up: bool,
    /// How often the process was restarted.
    life: u8,
    /// Part of the entropy. It changes at each restart, unless the host is flawed.
    seed: u8,
    /// The number of acquisitions since the last restart.
    generation: u8,
    /// The number of requests since the last restart.
    asked: u32,
    /// A request is lost if this many messages are in flight.
    pub(crate) capacity: usize,
    /// The requests and replies in flight between this client and the stores.
    pub(crate) packets: Vec<Packet<M::Ask, M::Answer>>,
}

/// The phase of a generation, as the application sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Told {
    Closed,
    Seeking,
    Held,
    Stopping,
    /// `Lost`, `Released` or `Denied` was reported, but not yet `Closed`.
    Ended,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Packet<K, A> {
    pub(crate) store: usize,
    pub(crate) op: OpId,
    /// The client's request count when it sent the request.
    pub(crate) number: u32,
    pub(crate) respond_by: Instant,
    pub(crate) load: Load<K, A>,
}

#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub(crate) enum Load<K, A> {
    Ask(K),
    Answer(A),
    Refusal,
}

impl<M: Machine> Client<M> {
    pub(crate) fn new(number: usize, config: LeaseConfig) -> Self {
        Self {
            number,
            machine: M::build(config, 0),
            now: Instant::from_micros(1_000_000_000),
            alarm: None,
            told: Told::Closed,
            token: None,
            floor: None,
            gave_up: false,
            life: 0,
            seed: 1,
            generation: 0,
            asked: 0,
            capacity: usize::MAX,
            packets: Vec::new(),
        }
    }

    pub(crate) fn pass(&mut self, micros: u64) {
        self.now = Instant::from_micros(self.now.as_micros() + micros);
    }

    /// Advances the clock to the next timer.
    pub(crate) fn sleep(&mut self) {
        self.now = self.alarm.map_or(self.now, |alarm| self.now.max(alarm));
    }

    /// Whether the client has yet to start an acquisition.
    pub(crate) const fn fresh(&self) -> bool {
        self.generation == 0
    }

    /// Whether nothing but a new acquisition can reach the machine.
    pub(crate) fn is_idle(&self) -> bool {
        self.told == Told::Closed && self.alarm.is_none() && self.packets.is_empty()
    }

    /// Whether the application has acquired the lease, and has neither released nor lost it.
    pub(crate) const fn is_working(&self) -> bool {
        matches!(self.told, Told::Held | Told::Stopping) && !self.gave_up
    }

    pub(crate) fn due(&self) -> bool {
        self.alarm.is_some_and(|alarm| alarm <= self.now)
    }

    /// The token of the lease, if it is held now.
    pub(crate) fn held(&self) -> Option<Token> {
        self.machine.holds(self.now).map(|held| held.token)
    }

    /// The leader that the machine currently reports.
    pub(crate) fn leader(&self) -> Option<Leader> {
        self.machine.leader(self.now)
    }

    /// Whether `op` was sent since the last restart.
    pub(crate) fn mine(&self, op: OpId) -> bool {
        op.instance == u32::from(self.life)
    }

    /// Simulates a crash and a restart. Requests stay in flight, and replies are lost.
    pub(crate) fn restart(&mut self, config: LeaseConfig, reuses_entropy: bool) {
        self.life += 1;
        self.seed += u8::from(!reuses_entropy);
        self.machine = M::build(config, self.life.into());
        self.alarm = None;
        self.told = Told::Closed;
        self.token = None;
        self.floor = None;
        self.gave_up = false;
        self.generation = 0;
        self.asked = 0;
        self.packets.retain(|packet| matches!(packet.load, Load::Ask(_)));
    }

    pub(crate) fn acquire(
        &mut self,
        wait: Wait,
        tokens: &mut TokensTold,
        story: &mut Story,
    ) -> Result<(), Violation> {
        self.generation += 1;
        self.told = Told::Seeking;
        self.token = None;
        self.gave_up = false;
        self.floor = tokens.highest();
        let mut entropy = [0; 16];
        for (byte, part) in
            entropy.iter_mut().zip([self.number as u8 + 1, self.seed, self.generation])
        {
            *byte = part;
        }
        self.hear(News::Acquire { entropy, wait }, tokens, story)
    }

    pub(crate) fn give_up(
        &mut self,
        tokens: &mut TokensTold,
        story: &mut Story,
    ) -> Result<(), Violation> {
        self.hear(News::Release, tokens, story)?;
        // The machine handles an expiry before the input, so the generation may have ended already.
        self.gave_up = !matches!(self.told, Told::Closed | Told::Ended);
        ensure(self.held().is_none(), "S5", || {
            format!("client {} holds the lease after releasing it", self.number)
        })
    }

    /// Passes one input to the machine, polls until `Wait`, and checks the outputs.
    pub(crate) fn hear(
        &mut self,
        news: News<M::Answer>,
        tokens: &mut TokensTold,
        story: &mut Story,
    ) -> Result<(), Violation> {
        self.machine.tell(self.now, news);
        loop {
            let said = self.machine.say();
            story.tell(|| {
                format!("     client {} at {}: {said:?}", self.number, self.now.as_micros())
            });
            match said {
                Said::Event { generation, event } => {
                    ensure(generation == u32::from(self.generation), "S6", || {
                        format!("an event of generation {generation} in {}", self.generation)
                    })?;
                    self.told(event, tokens)?;
                }
                Said::Ask { store, op, ask, respond_by } => {
                    self.asked += 1;
                    if self.packets.len() < self.capacity {
                        let (number, load) = (self.asked, Load::Ask(ask));
                        self.packets.push(Packet { store, op, number, respond_by, load });
                    }
                }
                Said::LeaderChanged(leader) => ensure(leader == self.leader(), "S31", || {
                    format!("client {} reported {leader:?}, unlike `leader()`", self.number)
                })?,
                Said::Wait(alarm) => {
                    self.alarm = alarm;
                    break;
                }
            }
        }
        if let News::Answer { answer, .. } = news
            && let Some(nonce) = M::granted(&answer)
        {
            // A closed machine must release a late grant, and that release needs a timer.
            let keeps = self.told == Told::Closed && self.alarm.is_none();
            ensure(!keeps, "S7", || {
                format!("client {} does not release the late grant of {nonce}", self.number)
            })?;
        }
        ensure(self.is_working() || self.held().is_none(), "S5", || {
            format!("client {} holds the lease in phase {:?}", self.number, self.told)
        })?;
        if let Some(held) = self.held() {
            ensure(self.token == Some(held), "S14", || {
                format!("reported {:?}, but holds {held}", self.token)
            })?;
        }
        Ok(())
    }

    /// Hashes the client's state. Instants and op IDs are made relative, so that states which
    /// differ only by an offset get the same hash.
    pub(crate) fn fingerprint(&self) -> u64 {
        let alarm = self.alarm.map(|alarm| alarm.as_micros().wrapping_sub(self.now.as_micros()));
        let told = (self.told, self.token, self.floor, self.gave_up, self.life, self.generation);
        fingerprint((self.machine.relative(self.now), alarm, told, self.under_way()))
    }

    /// Hashes only the phase and the messages in flight, for a client that gets no more inputs.
    pub(crate) fn requests_fingerprint(&self) -> u64 {
        fingerprint((self.under_way(), self.told))
    }

    fn under_way(&self) -> u64 {
        // Any packet can arrive next, so the hashes are summed to ignore their order.
        self.packets.iter().fold(0_u64, |sum, packet| {
            let is_forgotten = M::FORGETS_TIMED_OUT_REQUESTS && packet.respond_by <= self.now;
            let age = self
                .mine(packet.op)
                .then(|| (!is_forgotten).then(|| self.asked.wrapping_sub(packet.number)));
            sum.wrapping_add(fingerprint((packet.store, age, packet.load)))
        })
    }

    /// Checks that `event` is allowed in the current phase (C1), and updates the phase.
    fn told(&mut self, event: Event, tokens: &mut TokensTold) -> Result<(), Violation> {
        let (before, number) = (self.told, self.number);
        let in_order = |holds: bool| {
            ensure(holds, "order of events", || format!("client {number}: {event:?} in {before:?}"))
        };
        match event {
            Event::Acquired { token, .. } => {
                in_order(before == Told::Seeking)?;
                self.told = Told::Held;
                self.token = Some(token);
                tokens.told(token, self.floor)?;
            }
            Event::AtRisk | Event::Recovered { .. } => in_order(before == Told::Held)?,
            Event::Stopping { .. } => {
                in_order(before == Told::Held)?;
                self.told = Told::Stopping;
            }
            Event::Lost { .. } => {
                in_order(matches!(before, Told::Seeking | Told::Held | Told::Stopping))?;
                in_order(!self.gave_up)?;
                self.told = Told::Ended;
            }
            // No `Acquired` precedes it if the release came before that event was polled.
            Event::Released { .. } => {
                in_order(self.gave_up && before != Told::Ended && before != Told::Closed)?;
                self.told = Told::Ended;
            }
            Event::Denied { .. } => {
                in_order(before == Told::Seeking)?;
                self.told = Told::Ended;
            }
            Event::Closed => {
                in_order(before == Told::Ended)?;
                self.told = Told::Closed;
            }
            Event::TokenWentBack { .. } => {}
            _ => in_order(false)?,
        }
        Ok(())
    }
}
