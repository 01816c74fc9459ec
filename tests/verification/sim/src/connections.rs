//! The simulated connections of session locks.

use std::collections::BTreeMap;

use tenure_core::{Nonce, OpId};

use crate::clock::Micros;

/// The connections to a session store, one per attempt. Each delivers messages in order and without
/// duplicates, and breaks permanently if one is lost.
#[derive(Debug, Default)]
pub(crate) struct Connections {
    by_nonce: BTreeMap<Nonce, Connection>,
    /// The nonce of the connection on which each request was sent.
    requests: BTreeMap<OpId, Nonce>,
}

#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) client: usize,
    /// Whether the client's end is still open.
    pub(crate) open: bool,
    /// Whether the connection is broken, even if neither end has noticed.
    pub(crate) dead: bool,
    /// Whether the store has executed the attempt's release.
    pub(crate) idle: bool,
    /// The arrival time of the last message in each direction.
    last_at_store: Micros,
    last_at_client: Micros,
}

impl Connections {
    /// Returns the connection of `nonce`, and opens it if there is none.
    pub(crate) fn of(&mut self, nonce: Nonce, client: usize) -> &mut Connection {
        self.by_nonce.entry(nonce).or_insert(Connection {
            client,
            open: true,
            dead: false,
            idle: false,
            last_at_store: 0,
            last_at_client: 0,
        })
    }

    pub(crate) fn get(&mut self, nonce: Nonce) -> Option<&mut Connection> {
        self.by_nonce.get_mut(&nonce)
    }

    /// Records that `op` was sent on the connection of `nonce`.
    pub(crate) fn carry(&mut self, op: OpId, nonce: Nonce) {
        self.requests.insert(op, nonce);
    }

    /// Returns the connection that carries `op` and its reply.
    pub(crate) fn carrying(&self, op: OpId) -> Option<Nonce> {
        self.requests.get(&op).copied()
    }

    /// Returns the client's connections that are neither broken nor idle.
    pub(crate) fn in_use(&self, client: usize) -> Vec<Nonce> {
        let mine = |connection: &Connection| {
            connection.client == client && !connection.dead && !connection.idle
        };
        self.by_nonce
            .iter()
            .filter(|(_, connection)| mine(connection))
            .map(|(nonce, _)| *nonce)
            .collect()
    }
}

impl Connection {
    /// Schedules a message to the store, and returns its arrival time: `at`, or later if it would
    /// overtake an earlier message.
    pub(crate) fn reaches_store(&mut self, at: Micros) -> Micros {
        self.last_at_store = self.last_at_store.max(at);
        self.last_at_store
    }

    /// Like [`Self::reaches_store`], for a message to the client.
    pub(crate) fn reaches_client(&mut self, at: Micros) -> Micros {
        self.last_at_client = self.last_at_client.max(at);
        self.last_at_client
    }
}
