//! The model that checks the order of a quorum's tokens.
//!
//! Each node has a *counter*, which is the highest token that it has accepted, and a *record* of
//! the attempt that has its lock.

use tenure_core::{Failure, NodeReply, NodeRequest, Quorum, Wait};

use crate::{
    client::{Client, Packet, Payload, Phase},
    config::{TICK, config},
    machine::{Machine as _, MachineInput},
    search::{Model, fingerprint},
    store::{DataState, Store},
    token_history::TokenHistory,
    trace::Trace,
    violation::Violation,
};

/// A model without timing assumptions, in which two `Quorum<3>` clients each try once to acquire
/// the lock. Their tokens must be unique and increasing (S13).
///
/// A node's record can expire at any step, a message can be delayed forever, and a client's clock
/// can jump to its next timer.
#[derive(Clone, Debug)]
pub(crate) struct Tokens {
    parameters: &'static TokenParameters,
    clients: [Client<Quorum<3>>; 2],
    nodes: [Store; 3],
    tokens: TokenHistory,
    /// How many more times each client's timer may fire.
    wakes: [u8; 2],
    /// How many more messages may arrive twice.
    duplicates: u8,
    /// Whether a node can still lose its data. That happens at most once in a run.
    data_loss: bool,
}

/// The TTL in ticks. The value is arbitrary, because expiry does not depend on it here.
const TTL: u32 = 5;

/// The initial states of a [`Tokens`] model, and the bounds that keep it finite.
#[derive(Debug)]
pub(crate) struct TokenParameters {
    /// The nodes' counters in each initial state.
    pub(crate) counters: &'static [[u64; 3]],
    /// The state of a node after data loss. `Intact` disables data loss.
    pub(crate) data_loss: DataState,
    /// How many times each client's timer may fire.
    pub(crate) wakes: u8,
    /// A run ends when a counter exceeds this, because two attempts can outbid each other
    /// indefinitely.
    pub(crate) highest: u64,
    /// How many messages may arrive twice.
    pub(crate) duplicates: u8,
}

/// A transition of the model.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Acquire {
        client: usize,
    },
    Deliver {
        client: usize,
        packet: usize,
    },
    Duplicate {
        client: usize,
        packet: usize,
    },
    /// The client's clock jumps to its next timer, which fires.
    Wake {
        client: usize,
    },
    /// A node's record expires, or is released.
    Expire {
        node: usize,
    },
    /// A node loses its data.
    LoseData {
        node: usize,
    },
    /// An offline node restarts empty, once no node has a record.
    Restart {
        node: usize,
    },
}

impl Tokens {
    pub(crate) fn initial_states(parameters: &'static TokenParameters) -> Vec<Self> {
        let new = |counters: &[u64; 3]| Self {
            parameters,
            clients: [0, 1].map(|number| Client::new(number, config(TTL, TICK / 2))),
            nodes: counters.map(Store::with_counter),
            tokens: TokenHistory::default(),
            wakes: [parameters.wakes; 2],
            duplicates: parameters.duplicates,
            data_loss: parameters.data_loss != DataState::Intact,
        };
        parameters.counters.iter().map(new).collect()
    }

    /// Drops a client's messages that cannot affect the tokens, to keep the state space small.
    fn drop_irrelevant_packets(&mut self, number: usize) {
        let client = &mut self.clients[number];
        let done = client.phase != Phase::Acquiring;
        // `Expire` covers the effect of a release, and replies matter only during the acquisition.
        client.packets.retain(|packet| match &packet.payload {
            Payload::Request(request) => Quorum::<3>::released(request).is_none(),
            Payload::Reply(_) | Payload::Refusal => !done,
        });
    }

    /// Delivers a message of client `number`: a request to its node, or a result to the client.
    fn receive(
        &mut self,
        number: usize,
        mut packet: Packet<NodeRequest, NodeReply>,
        trace: &mut Trace,
    ) -> Result<(), Violation> {
        let op = packet.op;
        match packet.payload {
            Payload::Request(request) => {
                let node = &mut self.nodes[packet.store];
                let reply = Quorum::<3>::serve(node, number, request);
                trace.log(|| format!("     node {}: {request:?} -> {reply:?}", packet.store));
                packet.payload = reply.map_or(Payload::Refusal, Payload::Reply);
                self.clients[number].packets.push(packet);
            }
            Payload::Reply(reply) => {
                self.handle(number, MachineInput::Reply { op, reply }, trace)?
            }
            Payload::Refusal => {
                let failure = Failure::Refused { permanent: false, retry_after: None };
                self.handle(number, MachineInput::Failed { op, failure }, trace)?;
            }
        }
        self.drop_irrelevant_packets(number);
        Ok(())
    }

    fn handle(
        &mut self,
        number: usize,
        input: MachineInput<NodeReply>,
        trace: &mut Trace,
    ) -> Result<(), Violation> {
        self.clients[number].handle(input, &mut self.tokens, trace)
    }
}

impl Model for Tokens {
    type Action = Action;

    fn actions(&self, into: &mut Vec<Action>) {
        if self.nodes.iter().any(|node| node.counter() > self.parameters.highest) {
            return;
        }
        for (number, client) in self.clients.iter().enumerate() {
            if client.phase == Phase::Closed && client.is_unused() {
                into.push(Action::Acquire { client: number });
            }
            if client.phase == Phase::Acquiring && client.timer.is_some() && self.wakes[number] > 0
            {
                into.push(Action::Wake { client: number });
            }
            for packet in 0..client.packets.len() {
                into.push(Action::Deliver { client: number, packet });
                if self.duplicates > 0 {
                    into.push(Action::Duplicate { client: number, packet });
                }
            }
        }
        let held = |node: &Store| node.record.is_some();
        for (number, node) in self.nodes.iter().enumerate() {
            if held(node) {
                into.push(Action::Expire { node: number });
            }
            if self.data_loss {
                into.push(Action::LoseData { node: number });
            }
            if node.data_state == DataState::Offline && !self.nodes.iter().any(held) {
                into.push(Action::Restart { node: number });
            }
        }
    }

    fn apply(&mut self, action: Action, trace: &mut Trace) -> Result<(), Violation> {
        match action {
            Action::Acquire { client } => {
                self.clients[client].acquire(Wait::Once, &mut self.tokens, trace)?;
                self.drop_irrelevant_packets(client);
            }
            Action::Deliver { client, packet } => {
                let packet = self.clients[client].packets.remove(packet);
                self.receive(client, packet, trace)?;
            }
            Action::Duplicate { client, packet } => {
                self.duplicates -= 1;
                let packet = self.clients[client].packets[packet];
                self.receive(client, packet, trace)?;
            }
            Action::Wake { client } => {
                self.wakes[client] -= 1;
                self.clients[client].advance_to_timer();
                self.handle(client, MachineInput::Tick, trace)?;
                self.drop_irrelevant_packets(client);
            }
            Action::Expire { node } => self.nodes[node].record = None,
            Action::LoseData { node } => {
                self.data_loss = false;
                self.nodes[node].lose_data(self.parameters.data_loss);
            }
            Action::Restart { node } => self.nodes[node].data_state = DataState::Lost,
        }
        Ok(())
    }

    fn fingerprint(&self) -> u64 {
        let clients = self.clients.each_ref().map(|client| match client.phase {
            Phase::Acquiring | Phase::Closed => client.fingerprint(),
            // The acquisition has ended, so only its requests in flight can affect other tokens.
            Phase::Held | Phase::Stopping | Phase::Ended => client.requests_fingerprint(),
        });
        let nodes = self.nodes.map(|node| (node.counter(), node.owner(), node.data_state));
        fingerprint((clients, nodes, self.tokens, self.wakes, self.duplicates, self.data_loss))
    }

    fn is_final(&self) -> bool {
        // Timeouts are limited here, so a run may stop anywhere. `Timed` checks for deadlocks.
        true
    }
}
