//! Simulates and checks elections: the leader publishes a value, and observers read it.
//!
//! `Proclaim` is the request that publishes a value, and `Look` is the request that reads it. An
//! *edition* numbers the values of one leader.
//!
//! Only the lease's holder may proclaim (S28), its values must stay in order (S32), and an observer
//! may report only a leader that held the lease when the observer asked (S31).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tenure_core::{
    ElectionInput, ElectionOutput, Failure, Held, Instant, Leader, LeaseConfig, Nonce, OpId,
};

use crate::{
    client::Client,
    clock::{MILLIS, Micros, SECONDS},
    coverage::Covered,
    machine::AnyInput,
    scenario::Kind,
    trace::TraceEvent,
    violation::{Violation, require},
    world::{SimEvent, World},
};

/// The value published in the store, and the history that the election checks need.
#[derive(Debug, Default)]
pub(crate) struct ElectionState {
    /// The leader and the value that the store currently has.
    published: Option<(Leader, u64)>,
    /// The value first sent for each nonce and edition.
    values: BTreeMap<(Nonce, u32), u64>,
    /// The nonce and edition that the store returned for each `Look`.
    answers: BTreeSet<(OpId, Nonce, u32)>,
    /// Nonces that released or shortened their lease. Observers may still report them.
    ended_early: BTreeSet<Nonce>,
    /// The current leader and its value, and since when both are unchanged.
    stable_leader: (Option<(Nonce, u64)>, Micros),
    /// Since when there have been candidates but no leader.
    vacant_since: Option<Micros>,
}

/// One client's election state.
#[derive(Debug, Default)]
pub(crate) struct Participant {
    /// The value that it publishes as the leader.
    value: u64,
    /// When it started to observe.
    observing_since: Option<Micros>,
    /// The ID of its last `Look`.
    look: Option<OpId>,
    /// The leader in its last `LeaderChanged`.
    reported: Option<Leader>,
    /// The leader that it reports is not checked until this time, because its clock went back.
    exempt_until: Micros,
}

impl Participant {
    /// Suspends the check of the reported leader, because the clock went back `by` this much. What
    /// the client has observed would have expired by `expiry`, and now lasts that much longer.
    pub(crate) fn clock_went_back(&mut self, expiry: Micros, by: Micros) {
        self.exempt_until = self.exempt_until.max(expiry) + by;
    }
}

/// A `Proclaim` or `Look` on its way to the store.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ElectionRequest {
    client: usize,
    op: OpId,
    /// The value to publish, or `None` for a `Look`.
    publishes: Option<(Leader, u64)>,
}

impl World {
    /// Makes the application start observing, or occasionally change its value.
    pub(crate) fn election_step(&mut self, client: usize) -> Result<(), Violation> {
        // In parts per million: 2% or 10% at each step.
        let proclaim_chance = if self.faults_stopped() { 20_000 } else { 100_000 };
        let input = if self.clients[client].participant.observing_since.is_none() {
            self.clients[client].participant.observing_since = Some(self.now);
            ElectionInput::Observe
        } else if self.random.chance(proclaim_chance) {
            self.clients[client].participant.value = self.random.between(1, u64::MAX - 1);
            ElectionInput::Proclaim
        } else {
            return Ok(());
        };
        self.input(client, AnyInput::Election(input))
    }

    /// Checks an election output and acts on it as a driver would.
    pub(crate) fn on_election_output(
        &mut self,
        client: usize,
        output: ElectionOutput,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        let state = &mut self.clients[client];
        match output {
            ElectionOutput::Lease(_) => Ok(()),
            ElectionOutput::Proclaim { op, leader, .. } => {
                let holds = (state.checker.nonce(), held.map(|held| held.token));
                let value = state.participant.value;
                self.send_election_request(ElectionRequest {
                    client,
                    op,
                    publishes: Some((leader, value)),
                });
                require(holds == (Some(leader.nonce), Some(leader.token)), "S28", || {
                    format!("client {client} proclaims as {leader:?}, but holds {holds:?}")
                })?;

                // Each edition must always carry the same value.
                let first =
                    *self.election.values.entry((leader.nonce, leader.edition)).or_insert(value);
                require(first == value, "S32", || format!("{leader:?} was used for two values"))
            }
            ElectionOutput::Look { op, .. } => {
                state.participant.look = Some(op);
                self.send_election_request(ElectionRequest { client, op, publishes: None });
                Ok(())
            }
            ElectionOutput::LeaderChanged(leader) => {
                let look = state.participant.look;
                let last = state.participant.reported;
                state.participant.reported = leader;
                self.coverage.note(Covered::LeaderChanged);
                require(leader != last, "C1", || format!("{leader:?} was reported twice"))?;

                // The reported leader must be one that the store returned for the last `Look`.
                let answers = &self.election.answers;
                let published = |leader: Leader| {
                    look.is_some_and(|op| answers.contains(&(op, leader.nonce, leader.edition)))
                };
                require(leader.is_none_or(published), "S31", || {
                    format!(
                        "client {client} reports {leader:?}, which its last `Look` did not read"
                    )
                })
            }
        }
    }

    /// Checks at `Wait` that `leader()` agrees with the last `LeaderChanged` (S31).
    pub(crate) fn check_reported_leader(
        &self,
        client: usize,
        now: Instant,
    ) -> Result<(), Violation> {
        let Client { machine, participant, .. } = &self.clients[client];
        let leader = machine.leader(now);
        require(leader == participant.reported, "S31", || {
            format!(
                "client {client} reported {:?}, but now returns {leader:?}",
                participant.reported
            )
        })
    }

    fn send_election_request(&mut self, request: ElectionRequest) {
        let ElectionRequest { client, op, .. } = request;
        if self.fault_occurs(self.scenario.faults.not_sent) {
            return self.fail(client, op, Failure::NotSent);
        }
        let cut = self.now < self.clients[client].cut_to[0];
        let copies = if cut { self.cut_off() } else { self.copies() };
        for delay in copies.into_iter().flatten() {
            self.after(delay, SimEvent::ToElectionStore(request));
        }
    }

    pub(crate) fn execute_election_request(&mut self, request: ElectionRequest) {
        let ElectionRequest { client, op, publishes } = request;
        let site = &self.sites[0];
        if self.now < site.stalled_until {
            return self.at(site.stalled_until, SimEvent::ToElectionStore(request));
        }

        let owner = self.lock_owner();
        let remaining = if self.reports_remaining() { site.remaining(self.now) } else { None };
        let input = if let Some(failure) = self.refusal(client) {
            AnyInput::Failed { op, failure }
        } else if let Some((leader, value)) = publishes {
            let later = |(published, _): (Leader, u64)| {
                published.nonce == leader.nonce && published.edition > leader.edition
            };
            if owner == Some(leader.nonce) && !self.election.published.is_some_and(later) {
                self.election.published = Some((leader, value));
                AnyInput::Election(ElectionInput::Proclaimed { op })
            } else {
                self.coverage.note(Covered::ValueRefused);
                let failure = Failure::Refused { permanent: false, retry_after: None };
                AnyInput::Failed { op, failure }
            }
        } else {
            let leader = self.visible().map(|(leader, _)| leader);
            if let Some(Leader { nonce, edition, .. }) = leader {
                self.election.answers.insert((op, nonce, edition));
            }
            AnyInput::Election(ElectionInput::Seen { op, leader, remaining })
        };
        self.trace.note(self.now, TraceEvent::ElectionReply(client, input));
        let cut = self.now < self.clients[client].cut_from[0];
        let copies = if cut { self.cut_off() } else { self.copies() };
        for delay in copies.into_iter().flatten() {
            self.after(delay, SimEvent::ToClient { client, instance: op.instance, input });
        }
        if self.fault_occurs(self.scenario.faults.misdelivered) {
            let other = self.random.between(0, self.clients.len() as u64 - 1) as usize;
            let instance = self.clients[other].instance;
            self.after(MILLIS, SimEvent::ToClient { client: other, instance, input });
        }
    }

    /// Records that the lease of `nonce` was released or shortened.
    pub(crate) fn ended_early(&mut self, nonce: Nonce) {
        self.election.ended_early.insert(nonce);
    }

    /// Returns the nonce that owns the lock in the store, or on a majority of its nodes.
    fn lock_owner(&self) -> Option<Nonce> {
        let owners = || self.sites.iter().filter_map(|site| site.owner(self.now));
        let votes = |nonce: &Nonce| owners().filter(|owner| owner == nonce).count();
        owners().find(|nonce| votes(nonce) >= self.scenario.kind.majority())
    }

    /// Returns what a `Look` would read now.
    fn visible(&self) -> Option<(Leader, u64)> {
        let owner = self.lock_owner()?;
        self.election.published.filter(|(leader, _)| leader.nonce == owner)
    }

    fn reports_remaining(&self) -> bool {
        matches!(self.scenario.kind, Kind::Polled | Kind::Hinted)
    }

    /// Runs after every step. Checks that no observer reports an expired leader (S31), and that
    /// after the faults all observers learn the current leader and value (L9).
    pub(crate) fn check_election(&mut self) -> Result<(), Violation> {
        let owner = self.lock_owner();
        if self.reports_remaining() && !self.lost_data && !self.false_renewal {
            for (number, client) in self.clients.iter().enumerate() {
                let now = Instant::from_micros(client.clock.read(self.now));
                let Some(leader) = client.machine.leader(now) else { continue };
                let exempt = client.down || self.now < client.participant.exempt_until;
                let leads = owner == Some(leader.nonce)
                    || self.election.ended_early.contains(&leader.nonce);
                require(exempt || leads, "S31", || {
                    format!("client {number} still reports {leader:?}, but {owner:?} has the lock")
                })?;
            }
        }
        if !self.faults_stopped() {
            return Ok(());
        }
        let leads = self
            .clients
            .iter()
            .find(|client| !client.down && client.holds && client.checker.app_holds());
        let leads =
            leads.and_then(|client| Some((client.checker.nonce()?, client.participant.value)));
        // A quorum's leader whose node lost its data cannot proclaim until it has a majority again.
        let listed = leads.is_some_and(|(nonce, _)| owner == Some(nonce));
        if leads != self.election.stable_leader.0 || !listed {
            self.election.stable_leader = (leads, self.now);
        }
        self.check_succession(leads.is_some())?;
        let (recovery, propagation) = self.convergence_times();
        let since = self.election.stable_leader.1.max(self.scenario.faults_stop_at + recovery);
        // Skip a lease that is about to expire, as after a permanent refusal. Observers drop such a
        // leader slightly early.
        let owned = self.sites.iter().filter(|site| site.owner(self.now) == owner);
        let ends = owned.filter_map(|site| site.remaining(self.now)).min();
        let ends =
            ends.is_some_and(|left| left.as_micros() < u128::from(2 * propagation + SECONDS));
        if !listed || ends || self.now < since + propagation {
            return Ok(());
        }
        self.coverage.note(Covered::ObserversConverged);
        let visible = self.visible();
        let published = visible.map(|(leader, value)| (leader.nonce, value));
        require(published == leads, "L9", || {
            format!("{leads:?} leads, but {visible:?} is published")
        })?;
        let leader = visible.map(|(leader, _)| leader);
        let is_observing = |client: &&Client| {
            !client.down && client.participant.observing_since.is_some_and(|from| from <= since)
        };
        let outdated = self
            .clients
            .iter()
            .filter(is_observing)
            .find(|client| client.participant.reported != leader);
        require(outdated.is_none(), "L9", || {
            format!(
                "{leader:?} leads, but an observer has {:?}",
                outdated.map(|client| &client.participant)
            )
        })
    }

    /// Checks that after the faults a vacancy lasts at most one TTL plus the recovery time (L1).
    fn check_succession(&mut self, led: bool) -> Result<(), Violation> {
        let mut clients = self.clients.iter().filter(|client| !client.down);
        // Split votes have no such bound (L6).
        let bounded = !self.scenario.kind.is_session() && !self.scenario.kind.is_quorum();
        if led || !bounded || !clients.any(|client| client.app.is_waiting()) {
            self.election.vacant_since = None;
            return Ok(());
        }
        // A delayed acquire can still take the lock this long after the faults stop.
        let slow = if self.scenario.faults.slow > 0 { self.scenario.faults.slow_by } else { 0 };
        let since = *self.election.vacant_since.get_or_insert(self.now);
        let since = since.max(self.scenario.faults_stop_at + slow);
        let (recovery, _) = self.convergence_times();
        let ttl = Duration::from_micros(self.scenario.max_ttl());
        let max_lifetime =
            self.clients.iter().map(|client| client.plan.deductions.max_lifetime(ttl)).max();
        let bound = since + max_lifetime.unwrap_or(0) + recovery;
        require(self.now < bound, "L1", || format!("no leader since {since}"))
    }

    /// Returns two bounds that allow for the slowest clock: the time to retry a lost request, and
    /// the time for a published value to reach every observer.
    fn convergence_times(&self) -> (Micros, Micros) {
        let longest = |of: fn(&LeaseConfig) -> Duration| {
            let spans = self.clients.iter().map(|client| of(&client.plan.config));
            spans.max().unwrap_or_default().as_micros() as Micros * 6 / 5
        };
        let pause = longest(|config| config.poll_pause().1.min(config.ttl() / 3));
        let timeout = longest(LeaseConfig::attempt_timeout);
        (timeout + pause + SECONDS, pause + 8 * self.scenario.faults.latency)
    }
}
