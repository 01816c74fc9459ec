//! Publishing and observing the leader's value: what an election adds to a lock.

use core::time::Duration;

use super::vocabulary::{ElectionInput, Leader};
use crate::{
    Failure, Input, Instant, LeaseConfig, Nonce, OpId, Token,
    config::Spans,
    lease::{
        relative,
        slot::{Flight, Slot},
    },
    micros::Micros,
};

/// The state of an election, apart from its lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Announcements {
    now: Instant,
    /// The edition of the host's value, and of the one that was last sent to the store.
    edition: u32,
    sent: u32,
    proclaim: Slot,
    /// Idle until the application starts observing, and never afterwards.
    look: Slot,
    sighting: Option<Sighting>,
    /// The leader that the application was last told of.
    told: Option<Leader>,
}

/// The leader that the store reported, and when that report expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Sighting {
    leader: Leader,
    until: Instant,
}

/// The machine whose holder is the leader.
pub(super) trait Lock {
    fn config(&self) -> &LeaseConfig;
    fn instance(&self) -> u32;
    /// Returns the nonce and token of the lease, if it is held.
    fn grant(&self) -> Option<(Nonce, Token)>;
    /// Allocates a request ID that the lock will not use itself.
    fn depart(&mut self, respond_by: Instant) -> (OpId, Flight);
}

/// What an election outputs once its lock has no more output.
pub(super) enum Next {
    Proclaim { op: OpId, leader: Leader, respond_by: Instant },
    Look { op: OpId, respond_by: Instant },
    LeaderChanged(Option<Leader>),
    Wait(Option<Instant>),
}

impl Announcements {
    pub(super) const NEW: Self = Self {
        now: Instant::ZERO,
        edition: 1,
        sent: 0,
        proclaim: Slot::Idle,
        look: Slot::Idle,
        sighting: None,
        told: None,
    };

    pub(super) fn leader(&self, now: Instant) -> Option<Leader> {
        let seen = self.sighting.filter(|seen| self.now <= now && now < seen.until)?;
        Some(seen.leader)
    }

    /// Processes an input that `lock` has already processed.
    pub(super) fn handle(&mut self, now: Instant, input: ElectionInput, lock: &impl Lock) {
        if now < self.now {
            self.clock_went_back();
        }
        self.now = now;
        let config = lock.config();
        self.advance(config);
        match input {
            ElectionInput::Lease(Input::Failed { op, .. })
            | ElectionInput::Proclaimed { op }
            | ElectionInput::Seen { op, .. }
                if op.instance != lock.instance() => {}
            ElectionInput::Lease(Input::Failed { op, failure }) => self.failed(op, failure, config),
            ElectionInput::Lease(Input::Hint) if self.observes() => self.look.hurry(),
            ElectionInput::Lease(_) => {}
            ElectionInput::Proclaim => {
                self.edition = self.edition.wrapping_add(1);
                self.proclaim.hurry();
            }
            ElectionInput::Proclaimed { op } => self.proclaimed(op),
            ElectionInput::Observe if self.observes() => {}
            ElectionInput::Observe => self.look = Slot::Due,
            ElectionInput::Seen { op, leader, remaining } => {
                self.seen(op, leader, remaining, config);
            }
        }
    }

    /// Schedules publishing the value, because the lock was acquired.
    pub(super) const fn elected(&mut self) {
        self.proclaim = Slot::Due;
    }

    /// Returns the next output, after `lock` has returned `Wait(lock_alarm)`.
    pub(super) fn poll(&mut self, lock: &mut impl Lock, lock_alarm: Option<Instant>) -> Next {
        let leader = self.sighting.map(|seen| seen.leader);
        if leader != self.told {
            self.told = leader;
            return Next::LeaderChanged(leader);
        }
        if let Some(request) = self.next_request(lock) {
            return request;
        }
        // Only a leader publishes.
        let proclaim = lock.grant().map_or(Instant::NEVER, |_| self.proclaim.alarm());
        let alarm = lock_alarm
            .unwrap_or(Instant::NEVER)
            .min(proclaim)
            .min(self.look.alarm())
            .min(self.sighting.map_or(Instant::NEVER, |seen| seen.until));
        Next::Wait((alarm != Instant::NEVER).then_some(alarm))
    }

    /// Returns a copy that is relative to `now` and to the lock's last request, `sequence`.
    pub(super) fn canonical(&self, sequence: u32, now: Instant) -> Self {
        let until = |seen: Sighting| Sighting { until: relative(seen.until, now), ..seen };
        Self {
            now: relative(self.now, now),
            proclaim: self.proclaim.relative(sequence, now),
            look: self.look.relative(sequence, now),
            sighting: self.sighting.map(until),
            ..*self
        }
    }

    fn next_request(&mut self, lock: &mut impl Lock) -> Option<Next> {
        let respond_by = self.now.alarm_after(lock.config().spans().attempt_timeout);
        if self.proclaim == Slot::Due
            && let Some((nonce, token)) = lock.grant()
        {
            let (op, flight) = lock.depart(respond_by);
            self.proclaim = flight.into();
            self.sent = self.edition;
            let leader = Leader { nonce, token, edition: self.edition };
            return Some(Next::Proclaim { op, leader, respond_by });
        }
        if self.look == Slot::Due {
            let (op, flight) = lock.depart(respond_by);
            self.look = flight.into();
            return Some(Next::Look { op, respond_by });
        }
        None
    }

    const fn observes(&self) -> bool {
        !self.look.is_idle()
    }

    fn proclaimed(&mut self, op: OpId) {
        if self.proclaim.land(op).is_some() && self.sent != self.edition {
            self.proclaim = Slot::Due;
        }
    }

    fn seen(
        &mut self,
        op: OpId,
        leader: Option<Leader>,
        remaining: Option<Duration>,
        config: &LeaseConfig,
    ) {
        let Some(flight) = self.look.land(op) else { return };
        self.look = self.later(None, config);
        let Spans { term, .. } = config.spans();
        let term = remaining.map_or(term, Micros::of);
        let until = flight.sent.deadline_after(config.usable_of(term));
        self.sighting =
            leader.filter(|_| self.now < until).map(|leader| Sighting { leader, until });
    }

    fn failed(&mut self, op: OpId, failure: Failure, config: &LeaseConfig) {
        let retry_after = match failure {
            Failure::Refused { retry_after, .. } => retry_after,
            Failure::NotSent | Failure::Unknown => None,
        };
        let later = self.later(retry_after, config);
        for slot in [&mut self.proclaim, &mut self.look] {
            if slot.land(op).is_some() {
                *slot = later;
            }
        }
    }

    /// Returns when to read the leader again, or to retry a failed request.
    fn later(&self, at_least: Option<Duration>, config: &LeaseConfig) -> Slot {
        let Spans { term, poll_ceiling, .. } = config.spans();
        let pause = LeaseConfig::renew_after(term).min(poll_ceiling);
        Slot::At(self.now.alarm_after(pause.max(at_least.map_or(Micros::ZERO, Micros::of))))
    }

    fn clock_went_back(&mut self) {
        self.sighting = None;
        if self.observes() {
            self.look = Slot::Due;
        }
    }

    /// Applies the effects of time passing.
    fn advance(&mut self, config: &LeaseConfig) {
        let (now, later) = (self.now, self.later(None, config));
        self.sighting.take_if(|seen| seen.until <= now);
        for slot in [&mut self.proclaim, &mut self.look] {
            if slot.overdue(now) {
                *slot = later;
            }
            slot.ripen(now);
        }
    }
}
