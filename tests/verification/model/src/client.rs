//! A client process in a model, and the checks of its machine's outputs.
//!
//! The *machine* is one of the core's state machines. A *generation* is one use of it, from
//! `Acquire` to `Closed`. A *flawed host* is a program that drives the machine wrongly on purpose,
//! to show that the search finds the resulting violation.

use tenure_core::{Event, Instant, Leader, LeaseConfig, OpId, Token, Wait};

use crate::{
    machine::{Machine, MachineInput, MachineOutput},
    search::fingerprint,
    token_history::TokenHistory,
    trace::Trace,
    violation::{Violation, ensure},
};

/// A client process: its state machine, its clock and its messages in flight.
#[derive(Clone, Debug)]
pub(crate) struct Client<M: Machine> {
    /// The client's index in its model.
    pub(crate) number: usize,
    machine: M,
    pub(crate) now: Instant,
    pub(crate) timer: Option<Instant>,
    /// The phase according to the events so far.
    pub(crate) phase: Phase,
    /// The token of this generation's `Acquired` event.
    pub(crate) token: Option<Token>,
    /// The highest token of a grant that was complete when this attempt began. The attempt's token
    /// must exceed it (S13).
    floor: Option<Token>,
    /// Whether the application has released or cancelled in this generation.
    pub(crate) released: bool,
    /// How often the process was restarted.
    restarts: u8,
    /// Part of the entropy. It changes at each restart, unless the host is flawed.
    seed: u8,
    /// The number of acquisitions since the last restart.
    generation: u8,
    /// The number of requests since the last restart.
    request_count: u32,
    /// A request is lost if this many messages are in flight.
    pub(crate) capacity: usize,
    /// The requests and replies in flight between this client and the stores.
    pub(crate) packets: Vec<Packet<M::Request, M::Reply>>,
}

/// The phase of a generation, as the application sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Phase {
    Closed,
    Acquiring,
    Held,
    Stopping,
    /// `Lost`, `Released` or `Denied` was reported, but not yet `Closed`.
    Ended,
}

/// A message in flight. `K` is the type of requests, and `A` that of replies.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Packet<K, A> {
    pub(crate) store: usize,
    pub(crate) op: OpId,
    /// The client's request count when it sent the request.
    pub(crate) number: u32,
    pub(crate) respond_by: Instant,
    pub(crate) payload: Payload<K, A>,
}

/// What a packet carries. `Refusal` means that the store has refused the request.
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub(crate) enum Payload<K, A> {
    Request(K),
    Reply(A),
    Refusal,
}

impl<M: Machine> Client<M> {
    pub(crate) fn new(number: usize, config: LeaseConfig) -> Self {
        Self {
            number,
            machine: M::build(config, 0),
            now: Instant::from_micros(1_000_000_000),
            timer: None,
            phase: Phase::Closed,
            token: None,
            floor: None,
            released: false,
            restarts: 0,
            seed: 1,
            generation: 0,
            request_count: 0,
            capacity: usize::MAX,
            packets: Vec::new(),
        }
    }

    pub(crate) fn advance(&mut self, micros: u64) {
        self.now = Instant::from_micros(self.now.as_micros() + micros);
    }

    /// Advances the clock to the next timer.
    pub(crate) fn advance_to_timer(&mut self) {
        self.now = self.timer.map_or(self.now, |timer| self.now.max(timer));
    }

    /// Returns whether the client has yet to start an acquisition.
    pub(crate) const fn is_unused(&self) -> bool {
        self.generation == 0
    }

    /// Returns whether nothing but a new acquisition can reach the machine.
    pub(crate) fn is_idle(&self) -> bool {
        self.phase == Phase::Closed && self.timer.is_none() && self.packets.is_empty()
    }

    /// Returns whether the application has acquired the lease, and has not released or lost it.
    pub(crate) const fn is_using_lease(&self) -> bool {
        matches!(self.phase, Phase::Held | Phase::Stopping) && !self.released
    }

    /// Returns whether the machine's timer is due.
    pub(crate) fn due(&self) -> bool {
        self.timer.is_some_and(|timer| timer <= self.now)
    }

    /// Returns the lease's token, if it is held now.
    pub(crate) fn held(&self) -> Option<Token> {
        self.machine.holds(self.now).map(|held| held.token)
    }

    /// Returns the leader that the machine currently reports.
    pub(crate) fn leader(&self) -> Option<Leader> {
        self.machine.leader(self.now)
    }

    /// Returns whether `op` was sent since the last restart.
    pub(crate) fn is_current_instance(&self, op: OpId) -> bool {
        op.instance == u32::from(self.restarts)
    }

    /// Simulates a crash and a restart. Requests stay in flight, and replies are lost.
    pub(crate) fn restart(&mut self, config: LeaseConfig, reuses_entropy: bool) {
        self.restarts += 1;
        if !reuses_entropy {
            self.seed += 1;
        }
        self.machine = M::build(config, self.restarts.into());
        self.timer = None;
        self.phase = Phase::Closed;
        self.token = None;
        self.floor = None;
        self.released = false;
        self.generation = 0;
        self.request_count = 0;
        self.packets.retain(|packet| matches!(packet.payload, Payload::Request(_)));
    }

    /// Starts a new generation, with entropy from the client's number, seed and generation.
    pub(crate) fn acquire(
        &mut self,
        wait: Wait,
        tokens: &mut TokenHistory,
        trace: &mut Trace,
    ) -> Result<(), Violation> {
        self.generation += 1;
        self.phase = Phase::Acquiring;
        self.token = None;
        self.released = false;
        self.floor = tokens.highest();

        let mut entropy = [0; 16];
        for (byte, part) in
            entropy.iter_mut().zip([self.number as u8 + 1, self.seed, self.generation])
        {
            *byte = part;
        }
        self.handle(MachineInput::Acquire { entropy, wait }, tokens, trace)
    }

    pub(crate) fn release(
        &mut self,
        tokens: &mut TokenHistory,
        trace: &mut Trace,
    ) -> Result<(), Violation> {
        self.handle(MachineInput::Release, tokens, trace)?;
        // The machine handles an expiry before the input, so the generation may have ended already.
        self.released = !matches!(self.phase, Phase::Closed | Phase::Ended);
        ensure(self.held().is_none(), "S5", || {
            format!("client {} holds the lease after releasing it", self.number)
        })
    }

    /// Passes one input to the machine, polls until `Wait`, and checks the outputs.
    pub(crate) fn handle(
        &mut self,
        input: MachineInput<M::Reply>,
        tokens: &mut TokenHistory,
        trace: &mut Trace,
    ) -> Result<(), Violation> {
        self.machine.handle_input(self.now, input);
        loop {
            let output = self.machine.poll_output();
            trace.log(|| {
                format!("     client {} at {}: {output:?}", self.number, self.now.as_micros())
            });
            match output {
                MachineOutput::Event { generation, event } => {
                    ensure(generation == u32::from(self.generation), "S6", || {
                        format!("an event of generation {generation} in {}", self.generation)
                    })?;
                    self.check_event(event, tokens)?;
                }
                MachineOutput::Request { store, op, request, respond_by } => {
                    self.request_count += 1;
                    if self.packets.len() < self.capacity {
                        self.packets.push(Packet {
                            store,
                            op,
                            number: self.request_count,
                            respond_by,
                            payload: Payload::Request(request),
                        });
                    }
                }
                MachineOutput::LeaderChanged(leader) => {
                    ensure(leader == self.leader(), "S31", || {
                        format!("client {} reported {leader:?}, unlike `leader()`", self.number)
                    })?
                }
                MachineOutput::Wait(timer) => {
                    self.timer = timer;
                    break;
                }
            }
        }
        if let MachineInput::Reply { reply, .. } = input
            && let Some(nonce) = M::granted(&reply)
        {
            // A closed machine must release a late grant, and that release needs a timer.
            let is_leaked = self.phase == Phase::Closed && self.timer.is_none();
            ensure(!is_leaked, "S7", || {
                format!("client {} does not release the late grant of {nonce}", self.number)
            })?;
        }
        ensure(self.is_using_lease() || self.held().is_none(), "S5", || {
            format!("client {} holds the lease in phase {:?}", self.number, self.phase)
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
        let timer = self.timer.map(|timer| timer.as_micros().wrapping_sub(self.now.as_micros()));
        let application =
            (self.phase, self.token, self.floor, self.released, self.restarts, self.generation);
        fingerprint((
            self.machine.relative(self.now),
            timer,
            application,
            self.packets_fingerprint(),
        ))
    }

    /// Hashes only the phase and the messages in flight, for a client that gets no more inputs.
    pub(crate) fn requests_fingerprint(&self) -> u64 {
        fingerprint((self.packets_fingerprint(), self.phase))
    }

    fn packets_fingerprint(&self) -> u64 {
        // Any packet can arrive next, so the hashes are summed to ignore their order.
        self.packets.iter().fold(0_u64, |sum, packet| {
            let is_forgotten = M::FORGETS_TIMED_OUT_REQUESTS && packet.respond_by <= self.now;
            let age = self
                .is_current_instance(packet.op)
                .then(|| (!is_forgotten).then(|| self.request_count.wrapping_sub(packet.number)));
            sum.wrapping_add(fingerprint((packet.store, age, packet.payload)))
        })
    }

    /// Checks that `event` is allowed in the current phase (C1), and updates the phase.
    fn check_event(&mut self, event: Event, tokens: &mut TokenHistory) -> Result<(), Violation> {
        let before = self.phase;
        let number = self.number;
        let in_order = |holds: bool| {
            ensure(holds, "order of events", || format!("client {number}: {event:?} in {before:?}"))
        };
        match event {
            Event::Acquired { token, .. } => {
                in_order(before == Phase::Acquiring)?;
                self.phase = Phase::Held;
                self.token = Some(token);
                tokens.record(token, self.floor)?;
            }
            Event::AtRisk | Event::Recovered { .. } => in_order(before == Phase::Held)?,
            Event::Stopping { .. } => {
                in_order(before == Phase::Held)?;
                self.phase = Phase::Stopping;
            }
            Event::Lost { .. } => {
                in_order(matches!(before, Phase::Acquiring | Phase::Held | Phase::Stopping))?;
                in_order(!self.released)?;
                self.phase = Phase::Ended;
            }
            // No `Acquired` precedes it if the release came before that event was polled.
            Event::Released { .. } => {
                in_order(self.released && before != Phase::Ended && before != Phase::Closed)?;
                self.phase = Phase::Ended;
            }
            Event::Denied { .. } => {
                in_order(before == Phase::Acquiring)?;
                self.phase = Phase::Ended;
            }
            Event::Closed => {
                in_order(before == Phase::Ended)?;
                self.phase = Phase::Closed;
            }
            Event::TokenWentBack { .. } => {}
            _ => in_order(false)?,
        }
        Ok(())
    }
}
