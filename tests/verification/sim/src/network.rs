//! The network between clients and stores, which loses, delays, duplicates and misdelivers
//! messages.
//!
//! The `copies` of a message are the delays after which it arrives: none if it is lost, and two if
//! it is duplicated. The messages of a session lock are instead *pinned* to one connection, which
//! keeps them in order.

use std::time::Duration;

use tenure_core::{Failure, Nonce, OpId, Reply, RequestKind};

use crate::{
    clock::{MILLIS, Micros, SECONDS},
    coverage::Covered,
    machine::{Answer, AnyInput, Request},
    random::Ppm,
    store::{Arrival, Grant},
    trace::TraceEvent,
    world::{SimEvent, World},
};

/// The longest time that a store takes to notice a broken connection.
const KEEP_ALIVE: Micros = 40 * SECONDS;

impl World {
    /// Sends a request as a driver would.
    pub(crate) fn send(
        &mut self,
        client: usize,
        site: usize,
        op: OpId,
        request: Request,
        timeout: Duration,
    ) {
        let timeout = Micros::try_from(timeout.as_micros()).unwrap_or(Micros::MAX);
        let arrival = Arrival { client, site, op, request, timeout };
        let now = self.clients[client].clock.read(self.now);
        if let Some(answer) = self.clients[client].notifications.answer(now, request) {
            self.coverage.note(Covered::ClaimedLocally);
            let input = AnyInput::Answered { op, answer };
            self.after(1, SimEvent::ToClient { client, instance: op.instance, input });
        } else if self.scenario.kind.is_session() {
            self.send_pinned(arrival);
        } else if self.fault_occurs(self.scenario.faults.not_sent) {
            self.fail(client, op, Failure::NotSent);
        } else {
            let cut = self.now < self.clients[client].cut_to[site];
            let copies = if cut { self.cut_off() } else { self.copies() };
            // The client is sometimes told of a lost request. Otherwise it has to time out.
            if copies[0].is_none() && self.fault_occurs(self.scenario.faults.reports) {
                self.fail(client, op, Failure::Unknown);
            }
            for delay in copies.into_iter().flatten() {
                self.after(delay, SimEvent::ToStore(arrival));
            }
        }
    }

    /// Sends a store's reply or refusal to the client.
    pub(crate) fn answer(&mut self, client: usize, site: usize, op: OpId, input: AnyInput) {
        if self.scenario.kind.is_session() {
            self.answer_pinned(client, op, input);
            return;
        }

        let instance = op.instance;
        let cut = self.now < self.clients[client].cut_from[site];
        let copies = if cut { self.cut_off() } else { self.copies() };
        if copies[0].is_none() && self.fault_occurs(self.scenario.faults.reports) {
            self.fail(client, op, Failure::Unknown);
        }
        if copies.iter().flatten().any(|delay| *delay > self.scenario.faults.latency) {
            self.coverage.note(Covered::Slowed);
        }
        for delay in copies.into_iter().flatten() {
            self.after(delay, SimEvent::ToClient { client, instance, input });
        }

        // A copy of the reply may also reach a random client.
        if self.fault_occurs(self.scenario.faults.misdelivered) {
            self.coverage.note(Covered::Misdelivered);
            let other = self.random.between(0, self.clients.len() as u64 - 1) as usize;
            let delay = self.delay();
            self.after(delay, SimEvent::ToClient { client: other, instance, input });
        }
    }

    /// Notifies a waiter that the lock was handed to it. The notification may be lost.
    pub(crate) fn notify_grant(&mut self, client: usize, grant: Grant) {
        let cut = self.now < self.clients[client].cut_from[0];
        if cut || self.fault_occurs(self.scenario.faults.hint_loss) {
            self.coverage.note(Covered::HintLost);
            return;
        }
        let instance = self.clients[client].instance;
        for delay in self.copies().into_iter().flatten() {
            self.after(delay, SimEvent::GrantNotification { client, instance, grant });
        }
    }

    /// Sends a client a hint, which is a wake-up. The hint may be lost.
    pub(crate) fn hint(&mut self, client: usize) {
        let cut = self.now < self.clients[client].cut_from[0];
        if cut || self.fault_occurs(self.scenario.faults.hint_loss) {
            self.coverage.note(Covered::HintLost);
            return;
        }
        let instance = self.clients[client].instance;
        for delay in self.copies().into_iter().flatten() {
            self.after(delay, SimEvent::ToClient { client, instance, input: AnyInput::Hint });
        }
    }

    /// Breaks the connection of `nonce`. Each end notices after its own random delay.
    pub(crate) fn break_connection(&mut self, nonce: Nonce) {
        let store_delay = self.random.between(0, KEEP_ALIVE);
        let client_delay = self.random.between(0, 2 * KEEP_ALIVE);
        let Some(connection) = self.connections.get(nonce) else { return };
        if std::mem::replace(&mut connection.dead, true) {
            return;
        }
        let client = connection.client;
        let instance = self.clients[client].instance;
        self.after(store_delay, SimEvent::SessionEnds(nonce));
        let input = AnyInput::SessionLost { nonce };
        self.after(client_delay, SimEvent::ToClient { client, instance, input });
    }

    /// Ends a session at the store, as when an administrator terminates it.
    pub(crate) fn kill_session(&mut self, nonce: Nonce) {
        let client_delay = self.random.between(0, SECONDS);
        let Some(connection) = self.connections.get(nonce) else { return };
        connection.dead = true;
        let client = connection.client;
        let instance = self.clients[client].instance;
        self.after(0, SimEvent::SessionEnds(nonce));
        let input = AnyInput::SessionLost { nonce };
        self.after(client_delay, SimEvent::ToClient { client, instance, input });
    }

    /// Closes a crashed client's connections. During a partition, the store notices only at the
    /// keep-alive timeout.
    pub(crate) fn close_connections(&mut self, client: usize) {
        for nonce in self.connections.in_use(client) {
            let silent = self.now < self.clients[client].cut_to[0];
            let after = if silent { KEEP_ALIVE } else { self.delay() };
            let connection = self.connections.of(nonce, client);
            connection.dead = true;
            connection.open = false;
            self.after(after, SimEvent::SessionEnds(nonce));
        }
    }

    /// Sends a request on the connection that belongs to its session.
    fn send_pinned(&mut self, arrival: Arrival) {
        let Arrival { client, op, request, .. } = arrival;
        let nonce = request.nonce();
        let cut = self.now < self.clients[client].cut_to[0];
        let lost = cut || self.fault_occurs(self.scenario.faults.loss);
        let delay = self.delay();
        if let Request::Store(RequestKind::Disconnect { .. }) = request {
            let connection = self.connections.of(nonce, client);
            connection.open = false;
            connection.dead = true;
            let at = connection.reaches_store(self.now + delay);
            let store_delay = if lost { self.random.between(0, KEEP_ALIVE) } else { at - self.now };
            self.after(store_delay, SimEvent::SessionEnds(nonce));
            let instance = self.clients[client].instance;
            let answer = Answer::Store { reply: Reply::Released, as_of: None };
            let input = AnyInput::Answered { op, answer };
            self.after(MILLIS, SimEvent::ToClient { client, instance, input });
            return;
        }
        if self.fault_occurs(self.scenario.faults.not_sent)
            || !self.connections.of(nonce, client).open
        {
            self.fail(client, op, Failure::NotSent);
            return;
        }
        if lost {
            self.break_connection(nonce);
        }
        self.connections.carry(op, nonce);
        let connection = self.connections.of(nonce, client);
        let dead = connection.dead;
        let at = connection.reaches_store(self.now + delay);
        if !dead {
            self.after(at - self.now, SimEvent::ToStore(arrival));
        } else if self.fault_occurs(self.scenario.faults.reports) {
            self.fail(client, op, Failure::Unknown);
        }
    }

    fn answer_pinned(&mut self, client: usize, op: OpId, input: AnyInput) {
        let Some(nonce) = self.connections.carrying(op) else { return };
        if self.now < self.clients[client].cut_from[0]
            || self.fault_occurs(self.scenario.faults.loss)
        {
            self.break_connection(nonce);
        }
        let delay = self.delay();
        let connection = self.connections.of(nonce, client);
        if connection.dead || !connection.open {
            return;
        }
        let at = connection.reaches_client(self.now + delay);
        self.after(at - self.now, SimEvent::ToClient { client, instance: op.instance, input });
    }

    pub(crate) fn fail(&mut self, client: usize, op: OpId, failure: Failure) {
        if failure == Failure::NotSent {
            self.coverage.note(Covered::NotSent);
        }
        let delay = match failure {
            Failure::NotSent => self.random.between(0, 5 * MILLIS),
            _ => self.delay(),
        };
        let instance = op.instance;
        self.after(
            delay,
            SimEvent::ToClient { client, instance, input: AnyInput::Failed { op, failure } },
        );
    }

    /// Returns the delay of each delivered copy of a message: none if it is lost, two if it is
    /// duplicated.
    pub(crate) fn copies(&mut self) -> [Option<Micros>; 2] {
        if self.fault_occurs(self.scenario.faults.loss) {
            self.trace.note(self.now, TraceEvent::Fault("loses a message", None, 0));
            return [None; 2];
        }
        let first = self.delay();
        let is_duplicated = self.fault_occurs(self.scenario.faults.duplicate);
        let second = if is_duplicated { Some(self.delay()) } else { None };
        [Some(first), second]
    }

    pub(crate) fn cut_off(&mut self) -> [Option<Micros>; 2] {
        self.coverage.faults += 1;
        [None; 2]
    }

    pub(crate) fn delay(&mut self) -> Micros {
        if self.fault_occurs(self.scenario.faults.slow) {
            return self.random.between(MILLIS, self.scenario.faults.slow_by);
        }
        self.random.between(1, self.scenario.faults.latency)
    }

    /// Decides whether a fault with probability `ppm` occurs now, and counts it.
    pub(crate) fn fault_occurs(&mut self, ppm: Ppm) -> bool {
        let fault_occurs = ppm > 0 && !self.faults_stopped() && self.random.chance(ppm);
        if fault_occurs {
            self.coverage.faults += 1;
        }
        fault_occurs
    }
}
