//! Injects faults into processes, clocks and stores. See `network` for faults of single messages.

use crate::{
    clock::{MILLIS, Micros, SECONDS},
    coverage::Covered,
    scenario::Amnesia,
    store::{NodeData, Store},
    trace::TraceEvent,
    violation::Violation,
    world::{SimEvent, World},
};

/// A kind of fault that is injected at random intervals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A client's process is suspended.
    Pause,
    /// A store executes nothing for a while.
    Stall,
    Partition,
    Crash,
    /// The stores refuse all of a client's requests permanently, for a while.
    LockedOut,
    ClockBack,
    ClockAhead,
    /// The drift of a client's clock and of a store's clock changes.
    RateChange,
    BreakConnection,
    /// A store loses all its data.
    Flush,
    /// A client gets a wake-up without a release.
    SpuriousHint,
    TtlChange,
    NodeCrash,
    /// A node of a quorum restarts without its data.
    Amnesia,
    Failover,
    ResourceRestart,
}

impl Fault {
    pub(crate) const ALL: [Self; 16] = [
        Self::Pause,
        Self::Stall,
        Self::Partition,
        Self::Crash,
        Self::LockedOut,
        Self::ClockBack,
        Self::ClockAhead,
        Self::RateChange,
        Self::BreakConnection,
        Self::Flush,
        Self::SpuriousHint,
        Self::TtlChange,
        Self::NodeCrash,
        Self::Amnesia,
        Self::Failover,
        Self::ResourceRestart,
    ];
}

impl World {
    /// Schedules the next occurrence of `fault`, unless the scenario disables it.
    pub(crate) fn plan_fault(&mut self, fault: Fault) {
        let faults = &self.scenario.faults;
        // The mean interval between two occurrences, or 0 if the fault is disabled.
        let every = match fault {
            Fault::Pause => faults.pause_every,
            Fault::Stall => faults.stall_every,
            Fault::Partition => faults.partition_every,
            Fault::Crash => faults.crash_every,
            Fault::LockedOut => faults.locked_out_every,
            Fault::ClockBack => faults.clock_back_every,
            Fault::ClockAhead => faults.clock_ahead_every,
            Fault::RateChange => faults.rate_change_every,
            Fault::BreakConnection => faults.break_every,
            Fault::Flush => faults.flush_every,
            Fault::SpuriousHint => faults.spurious_hint_every,
            Fault::TtlChange => faults.ttl_change_every,
            Fault::NodeCrash => faults.node_crash_every,
            Fault::Amnesia => faults.amnesia_every,
            Fault::Failover => faults.failover_every,
            Fault::ResourceRestart => faults.resource_restart_every,
        };

        if every > 0 {
            let next = self.random.between(1, 2 * every);
            self.after(next, SimEvent::Fault(fault));
        }
    }

    /// Injects `fault` at a random client or site, and schedules its next occurrence.
    pub(crate) fn inject_fault(&mut self, fault: Fault) -> Result<(), Violation> {
        if self.faults_stopped() {
            return Ok(());
        }
        self.plan_fault(fault);
        self.coverage.faults += 1;

        let client = self.random.between(0, self.clients.len() as u64 - 1) as usize;
        let site = self.random.between(0, self.sites.len() as u64 - 1) as usize;
        match fault {
            Fault::Pause => {
                let span = self.random.between(1, self.scenario.faults.pause_for);
                for client in self.on_host(client) {
                    self.clients[client].paused_until = self.now + span;
                    self.clients[client].paused_holding = self.holds(client);
                }
                if span > self.scenario.max_ttl() {
                    self.coverage.note(Covered::PausedBeyondTtl);
                }
                self.trace_fault("pauses client", Some(client), span);
            }
            Fault::Stall => {
                let span = self.random.between(1, self.scenario.faults.stall_for);
                self.sites[site].stalled_until = self.now + span;
                self.coverage.note(Covered::StoreStalled);
                self.trace_fault("stalls store", Some(site), span);
            }
            Fault::Partition => self.partition(client),
            Fault::Crash => self.crash(client),
            Fault::LockedOut => {
                let span = self.random.between(1, 25 * SECONDS);
                self.clients[client].locked_out_until = self.now + span;
                self.trace_fault("locks out client", Some(client), span);
            }
            Fault::ClockBack => {
                let by = self.random.between(1, 50 * SECONDS);
                self.trace_fault("sets back the clock of client", Some(client), by);
                for client in self.on_host(client) {
                    self.clients[client].clock.jump_back(self.now, by);
                    self.clients[client].checker.distrust_clock();
                    let forgotten = self.now + 2 * self.scenario.max_ttl();
                    self.clients[client].participant.clock_went_back(forgotten, by);
                    self.set_timer(client);
                }
            }
            Fault::ClockAhead => {
                let by = self.random.between(1, 50 * SECONDS);
                self.coverage.note(Covered::ClockAhead);
                self.trace_fault("advances the clock of client", Some(client), by);
                for client in self.on_host(client) {
                    let held = self.holds(client);
                    self.clients[client].clock.jump_forward(self.now, by);
                    if held && !self.holds(client) {
                        self.coverage.note(Covered::SuspendedBeyondDeadline);
                    }
                    self.set_timer(client);
                }
            }
            Fault::RateChange => {
                let rate = self.random.pick(&self.clients[client].plan.clock.rates);
                for client in self.on_host(client) {
                    self.clients[client].clock.set_rate(self.now, rate);
                    self.set_timer(client);
                }
                let rate = self.random.pick(&self.scenario.sites[site].clock.rates);
                self.sites[site].clock.set_rate(self.now, rate);
                self.schedule_expiry(site);
            }
            Fault::BreakConnection => {
                for nonce in self.connections.in_use(client) {
                    self.trace_fault("breaks the connection of client", Some(client), 0);
                    if self.random.coin() {
                        self.kill_session(nonce);
                    } else {
                        self.break_connection(nonce);
                    }
                }
            }
            Fault::Flush => {
                self.sites[0].store.flush();
                self.lost_data = true;
                self.coverage.note(Covered::Flushed);
                self.trace_fault("flushes store", Some(0), 0);
            }
            Fault::SpuriousHint => {
                self.trace_fault("sends a spurious hint to client", Some(client), 0);
                self.hint(client);
            }
            Fault::TtlChange => {
                let useless = self.random.between(0, 3) == 0;
                let most = if useless {
                    self.random.between(0, MILLIS)
                } else {
                    self.random.between(5 * SECONDS, self.scenario.max_ttl())
                };
                self.sites[site].store.cap_ttl(most);
                self.trace_fault("caps the TTL of store", Some(site), 0);
            }
            Fault::NodeCrash => {
                let span = self.random.between(1, 30 * SECONDS);
                self.take_down(site, span);
            }
            Fault::Amnesia => self.lose_data(site),
            Fault::Failover => self.fail_over(site),
            Fault::ResourceRestart => {
                self.resource.restart(self.scenario.resource_loses_fence);
                self.coverage.note(Covered::ResourceRestarted);
                self.trace_fault("restarts the resource", None, 0);
            }
        }
        Ok(())
    }

    /// Simulates a busy driver, which passes inputs to the machine but does not poll it for a
    /// while.
    pub(crate) fn suspend_polling(&mut self, client: usize) {
        let span = self.random.between(1, 2 * self.scenario.max_ttl());
        self.clients[client].undrained_until = self.now + span;
        self.after(span, SimEvent::Drain { client });
        self.coverage.note(Covered::Undrained);
        self.trace_fault("does not drain client", Some(client), span);
    }

    fn partition(&mut self, client: usize) {
        let span = self.random.between(500 * MILLIS, self.scenario.faults.partition_for);
        let until = self.now + span;
        let to = self.random.coin();
        let from = self.random.coin();
        // Cut the client off from all sites, or from one.
        let all = self.random.coin();
        let one = self.random.between(0, self.sites.len() as u64 - 1) as usize;
        let cut = &mut self.clients[client];
        for site in (0..self.sites.len()).filter(|site| all || *site == one) {
            if to || !from {
                cut.cut_to[site] = until;
            }
            if from || !to {
                cut.cut_from[site] = until;
            }
        }
        if to != from {
            self.coverage.note(Covered::PartitionedOneWay);
        }
        self.trace_fault("cuts off client", Some(client), span);
    }

    fn crash(&mut self, client: usize) {
        if self.clients[client].down {
            return;
        }
        self.coverage.note(Covered::Crashed);
        if self.clients[client].checker.app_holds() {
            self.coverage.note(Covered::CrashedWhileHolding);
        } else if self.owns_in_store(client) {
            self.coverage.note(Covered::CrashedBeforeReported);
        }
        let span = self.random.between(1, 25 * SECONDS);
        self.clients[client].down = true;
        self.close_connections(client);
        self.after(span, SimEvent::Restart { client });
        self.trace_fault("crashes client", Some(client), span);
    }

    /// Takes a node down for `span`. It keeps its data.
    fn take_down(&mut self, site: usize, span: Micros) {
        let down = self.sites[site].down_until.max(self.now + span);
        self.sites[site].down_until = down;
        self.trace_fault("takes down node", Some(site), span);
    }

    /// Restarts a node without its data. [`Amnesia`] determines when it votes again.
    fn lose_data(&mut self, number: usize) {
        let longest = self.scenario.rejoin_delay();
        let amnesia = self.scenario.amnesia;
        let Store::Node(node) = &self.sites[number].store else { return };
        let others = self
            .sites
            .iter()
            .filter(|site| matches!(&site.store, Store::Node(node) if !node.votes()));
        // Keep a voting majority, which the operator needs to seed the other nodes.
        if !node.votes() || others.count() >= self.sites.len() - self.scenario.kind.majority() {
            return;
        }
        self.coverage.note(Covered::Amnesia);
        let span = match amnesia {
            Amnesia::Delayed => longest + self.random.between(1, SECONDS),
            Amnesia::Sentinel | Amnesia::Unnoticed => self.random.between(1, 15 * SECONDS),
        };
        let down = self.sites[number].down_until.max(self.now + span);
        self.sites[number].down_until = down;
        if let Store::Node(node) = &mut self.sites[number].store {
            node.forget(amnesia == Amnesia::Sentinel);
        }
        self.trace_fault("empties node", Some(number), span);
        match amnesia {
            Amnesia::Sentinel => self.at(down + longest, SimEvent::OperatorReads(number)),
            Amnesia::Delayed => self.coverage.note(Covered::DelayedRestart),
            Amnesia::Unnoticed => {}
        }
        if self.scenario.may_regress {
            self.lost_data = true;
        }
    }

    /// Schedules a failover to a replica that misses all of the node's writes from now on.
    fn fail_over(&mut self, site: usize) {
        let Store::Node(node) = &self.sites[site].store else { return };
        let data = node.snapshot();
        let lag = self.random.between(1, 15 * SECONDS);
        self.after(lag, SimEvent::FailsOver { site, data });
    }

    pub(crate) fn failed_over(&mut self, site: usize, data: NodeData) {
        if let Store::Node(node) = &mut self.sites[site].store
            && node.votes()
        {
            node.fall_back_to(data);
            self.lost_data = true;
            self.coverage.note(Covered::FailedOver);
            self.trace_fault("fails over node", Some(site), 0);
            self.schedule_expiry(site);
        }
    }

    fn trace_fault(&mut self, name: &'static str, client: Option<usize>, by: Micros) {
        self.trace.note(self.now, TraceEvent::Fault(name, client, by));
    }
}
