//! Checks and coverage points that need a global view of clients and stores.

use tenure_core::{Basis, Event, Instant, LossReason, Nonce};

use crate::{
    client::Client,
    clock::{Micros, SECONDS},
    coverage::Covered,
    store::Store,
    violation::{Violation, require},
    world::{SimEvent, World},
};

impl World {
    /// Runs after every step. Checks that at most one client holds the lease (S1), and that the
    /// store still reserves the lock for it (S2).
    ///
    /// Both checks are skipped for sessions, for a client whose clock went back, and once a store
    /// has lost data or falsely confirmed a renewal.
    pub(crate) fn check(&self) -> Result<(), Violation> {
        let mut holder = None;
        for (number, client) in self.clients.iter().enumerate() {
            if !client.holds || client.down {
                continue;
            }
            let now = client.clock.read(self.now);
            let Some(held) = client.machine.held(Instant::from_micros(now)) else { continue };
            let timed =
                matches!(held.basis, Basis::Term { .. }) && client.checker.is_clock_trusted();
            if timed && !self.lost_data && !self.false_renewal {
                require(holder.is_none(), "S1", || {
                    format!("client {number} and client {holder:?} hold at once")
                })?;
                holder = Some(number);
                let kept = client.checker.nonce().map_or(0, |nonce| self.sites_reserving(nonce));
                require(kept >= self.scenario.kind.majority(), "S2", || {
                    format!("client {number} holds {held:?}, but only {kept} sites reserve it")
                })?;
            }
            client.checker.check_held(now, Some(held))?;
        }
        Ok(())
    }

    /// Returns how many sites reserve the lock for `nonce`.
    fn sites_reserving(&self, nonce: Nonce) -> usize {
        self.sites.iter().filter(|site| site.is_reserved_for(nonce, self.now)).count()
    }

    /// Checks that no client still holds the lease that a release has just freed (S8, S29).
    pub(crate) fn require_not_held(&self, nonce: Nonce) -> Result<(), Violation> {
        if self.lost_data {
            return Ok(());
        }
        for (number, client) in self.clients.iter().enumerate() {
            let holds = client.checker.is_clock_trusted()
                && client.checker.nonce() == Some(nonce)
                && self.holds(number);
            require(!holds, "S8", || format!("a release freed the lease of client {number}"))?;
        }
        Ok(())
    }

    /// Returns whether the client is up and its machine reports the lease as held.
    pub(crate) fn holds(&self, client: usize) -> bool {
        let Client { machine, clock, down, .. } = &self.clients[client];
        !down && machine.held(Instant::from_micros(clock.read(self.now))).is_some()
    }

    /// Returns whether a nonce of the client's current machine owns the lock at any site.
    pub(crate) fn owns_in_store(&self, client: usize) -> bool {
        let instance = self.clients[client].instance;
        let mine = |nonce| self.nonces.get(&nonce).is_some_and(|(_, owner, _)| *owner == instance);
        self.sites.iter().any(|site| site.owner(self.now).is_some_and(mine))
    }

    /// Counts the coverage points that depend only on the scenario.
    pub(crate) fn note_scenario(&mut self) {
        for client in &self.clients {
            self.coverage.note(Covered::ConfigRefused);
            let bound = self.scenario.bound;
            // `sign` is -1 for a slow clock, and `of` is the drift that the clock may have.
            let at_bound = |rates: [i32; 2], sign: i32, of: i32| of > 0 && rates[0] == sign * of;
            let slow =
                at_bound(client.plan.clock.rates, -1, bound - self.scenario.store_drift_bound);
            if slow || bound == self.scenario.store_drift_bound {
                self.coverage.note(Covered::DriftAtBound);
            }
        }
        if self.scenario.same_host {
            self.coverage.note(Covered::SameHost);
        }
    }

    /// Counts the coverage points that a client's event reaches.
    pub(crate) fn note_event(&mut self, client: usize, event: Event) {
        let down = self.sites.iter().filter(|site| site.is_down(self.now)).count();
        let majority_down = self.sites.len() - down < self.scenario.kind.majority();
        match event {
            Event::Acquired { .. } => {
                if down > 0 {
                    self.coverage.note(Covered::AcquiredWithNodesDown);
                }
                const ALWAYS_PPM: u32 = 1_000_000;
                if self.scenario.faults.hint_loss == ALWAYS_PPM {
                    self.coverage.note(Covered::AcquiredWithoutHints);
                }
            }
            Event::Denied { .. } if majority_down => self.coverage.note(Covered::MajorityDown),
            Event::Lost { reason: LossReason::Expired } => {
                let Client { cut_to, cut_from, .. } = &self.clients[client];
                if cut_from[0] > self.now && cut_to[0] <= self.now {
                    self.coverage.note(Covered::LostWhileOnlyAnswersFail);
                }
            }
            _ => {}
        }
    }

    /// Returns a generous bound for delayed messages to arrive and leftover locks to expire.
    pub(crate) fn settling_time(&self) -> Micros {
        self.scenario.faults.slow_by + 4 * self.scenario.max_ttl() + 100 * SECONDS
    }

    /// Ends the faults, and sets the deadline by which every client must have acquired and closed.
    pub(crate) fn stop_faults(&mut self) -> Result<(), Violation> {
        self.coverage.note(Covered::FaultsStopped);
        for (site, plan) in self.sites.iter_mut().zip(&self.scenario.sites) {
            site.stalled_until = 0;
            site.store.cap_ttl(plan.store.ttl_range.1);
        }
        for client in 0..self.clients.len() {
            let state = &mut self.clients[client];
            state.cut_to.fill(0);
            state.cut_from.fill(0);
            state.locked_out_until = 0;
            state.paused_until = 0;
            state.undrained_until = 0;
            self.after(0, SimEvent::Drain { client });
        }

        // The deadline allows for leftovers to expire, and then for each client to be served.
        let time_per_client = 3 * self.scenario.max_ttl() + 50 * SECONDS;
        let bound = self.settling_time()
            + self.scenario.rejoin_delay()
            + self.scenario.faults.pause_for
            + time_per_client * self.clients.len() as u64;
        self.after(bound, SimEvent::LivenessDeadline);
        Ok(())
    }

    /// Checks that the stores are empty at the end of the run (S7).
    pub(crate) fn finish(&self) -> Result<(), Violation> {
        let empty = self.sites.iter().all(|site| site.is_empty(self.now));
        require(empty, "S7", || {
            let stores: Vec<&Store> = self.sites.iter().map(|site| &site.store).collect();
            format!("all clients have closed, but the stores still have {stores:?}")
        })
    }
}
