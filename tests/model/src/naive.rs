use crate::{
    search::{Model, fingerprint},
    token_history::TokenHistory,
    trace::Trace,
    violation::Violation,
};
use tenure_core::Token;

/// The scheme that the quorum does *not* use, to show why: each node adds one to its counter when it
/// gives the lock, and the token is the highest that a majority answered. No machine that ships is in
/// this world.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Naive {
    clients: [Client; 2],
    nodes: [Node; 3],
    tokens: TokenHistory,
}

#[derive(Clone, Debug, Default, Hash)]
struct Client {
    asked: bool,
    /// The highest before it asked.
    floor: Option<Token>,
    /// What is under way between it and each node.
    packets: [Option<Packet>; 3],
    answers: [Option<u64>; 3],
}

#[derive(Clone, Copy, Debug, Hash)]
enum Packet {
    Request,
    Reply(u64),
}

#[derive(Clone, Copy, Debug, Hash)]
struct Node {
    owner: Option<usize>,
    counter: u64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Acquire { client: usize },
    Deliver { client: usize, node: usize },
    Expire { node: usize },
}

impl Naive {
    /// A partial attempt has left the first node's counter ahead.
    pub(crate) fn initial_states() -> Vec<Self> {
        let nodes = [1, 0, 0].map(|counter| Node { owner: None, counter });
        vec![Self { clients: Default::default(), nodes, tokens: TokenHistory::default() }]
    }
}

impl Model for Naive {
    type Action = Action;

    fn actions(&self, into: &mut Vec<Action>) {
        for (number, client) in self.clients.iter().enumerate() {
            if !client.asked {
                into.push(Action::Acquire { client: number });
            }
            let in_flight = |&node: &usize| client.packets[node].is_some();
            let deliver = |node| Action::Deliver { client: number, node };
            into.extend((0..3).filter(in_flight).map(deliver));
        }
        let held = |&node: &usize| self.nodes[node].owner.is_some();
        into.extend((0..3).filter(held).map(|node| Action::Expire { node }));
    }

    fn apply(&mut self, action: Action, trace: &mut Trace) -> Result<(), Violation> {
        match action {
            Action::Acquire { client } => {
                let floor = self.tokens.highest();
                let packets = [Some(Packet::Request); 3];
                self.clients[client] = Client { asked: true, floor, packets, answers: [None; 3] };
            }
            Action::Deliver { client: number, node } => {
                let client = &mut self.clients[number];
                match client.packets[node].take() {
                    Some(Packet::Request) if self.nodes[node].owner.is_none() => {
                        let node_now = &mut self.nodes[node];
                        node_now.owner = Some(number);
                        node_now.counter += 1;
                        client.packets[node] = Some(Packet::Reply(node_now.counter));
                        trace.log(|| {
                            format!("     node {node}: its counter is {}", node_now.counter)
                        });
                    }
                    Some(Packet::Reply(counter)) => {
                        client.answers[node] = Some(counter);
                        if client.answers.iter().flatten().count() == 2 {
                            let token = client.answers.iter().flatten().max();
                            let token = Token::new(*token.unwrap_or(&0)).unwrap_or(Token::MIN);
                            trace.log(|| format!("     client {number}: its token is {token}"));
                            self.tokens.record(token, client.floor)?;
                        }
                    }
                    Some(Packet::Request) | None => {}
                }
            }
            Action::Expire { node } => self.nodes[node].owner = None,
        }
        Ok(())
    }

    fn fingerprint(&self) -> u64 {
        fingerprint(self)
    }

    fn is_final(&self) -> bool {
        true
    }
}
