//! Publishing and observing the leader's value: what an election adds to a lock.
//!
//! A leader publishes its value with a *proclaim* request, and each new value has a higher
//! *edition*. An observer reads the current leader with a *look* request.

use core::time::Duration;

use super::vocabulary::{ElectionInput, Leader};
use crate::{
    Event, Failure, Input, Instant, LeaseConfig, Nonce, OpId, Token,
    config::Timing,
    lease::{
        relative,
        request::{RequestState, SentRequest},
    },
    micros::Micros,
};

/// Limits how often an observer asks while a dead leader's TTL runs out.
const SHORTEST_PAUSE: Micros = Micros(10_000);

/// The state of an election, apart from its lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Announcements {
    now: Instant,
    /// The edition of the host's current value.
    edition: u32,
    /// The edition that was last sent to the store.
    sent: u32,
    /// The request that publishes the host's value.
    proclaim: RequestState,
    /// The request that reads the leader. It is `Idle` only until the application starts observing.
    look: RequestState,
    observation: Option<Observation>,
    /// The leader that the application was last told of.
    reported: Option<Leader>,
}

/// The leader that the store reported, and when that report expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Observation {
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
    fn allocate_op(&mut self, respond_by: Instant) -> (OpId, SentRequest);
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
        proclaim: RequestState::Idle,
        look: RequestState::Idle,
        observation: None,
        reported: None,
    };

    pub(super) fn leader(&self, now: Instant) -> Option<Leader> {
        let seen = self.observation.filter(|seen| self.now <= now && now < seen.until)?;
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
            ElectionInput::Lease(Input::Hint) if self.observes() => self.look.expedite(),
            ElectionInput::Lease(_) => {}
            ElectionInput::Proclaim => {
                self.edition = self.edition.wrapping_add(1);
                self.proclaim.expedite();
            }
            ElectionInput::Proclaimed { op } => self.proclaimed(op),
            ElectionInput::Observe if self.observes() => {}
            ElectionInput::Observe => self.look = RequestState::Due,
            ElectionInput::Seen { op, leader, remaining } => {
                self.seen(op, leader, remaining, config);
            }
        }
    }

    /// Schedules publishing the value after a grant. It does so again after an outage, because a
    /// failover can keep the lock and lose the value (L9).
    pub(super) const fn lock_reported(&mut self, event: Event) {
        if matches!(event, Event::Acquired { .. }) {
            self.proclaim = RequestState::Due;
        } else if matches!(event, Event::Recovered { .. }) && self.proclaim.is_idle() {
            self.proclaim.expedite();
        }
    }

    /// Returns the next output, after `lock` has returned `Wait(lock_timer)`.
    pub(super) fn poll(&mut self, lock: &mut impl Lock, lock_timer: Option<Instant>) -> Next {
        let leader = self.observation.map(|seen| seen.leader);
        if leader != self.reported {
            self.reported = leader;
            return Next::LeaderChanged(leader);
        }
        if let Some(request) = self.next_request(lock) {
            return request;
        }

        // Only a leader publishes.
        let proclaim =
            if lock.grant().is_some() { self.proclaim.next_timer() } else { Instant::NEVER };
        let timer = lock_timer
            .unwrap_or(Instant::NEVER)
            .min(proclaim)
            .min(self.look.next_timer())
            .min(self.observation.map_or(Instant::NEVER, |seen| seen.until));
        Next::Wait((timer != Instant::NEVER).then_some(timer))
    }

    /// Returns a copy that is relative to `now` and to the lock's last request, `sequence`.
    pub(super) fn canonical(&self, sequence: u32, now: Instant) -> Self {
        let until = |seen: Observation| Observation { until: relative(seen.until, now), ..seen };
        Self {
            now: relative(self.now, now),
            proclaim: self.proclaim.relative(sequence, now),
            look: self.look.relative(sequence, now),
            observation: self.observation.map(until),
            ..*self
        }
    }

    fn next_request(&mut self, lock: &mut impl Lock) -> Option<Next> {
        let respond_by = self.now.timer_after(lock.config().timing().attempt_timeout);
        if self.proclaim == RequestState::Due
            && let Some((nonce, token)) = lock.grant()
        {
            let (op, pending) = lock.allocate_op(respond_by);
            self.proclaim = pending.into();
            self.sent = self.edition;
            let leader = Leader { nonce, token, edition: self.edition };
            return Some(Next::Proclaim { op, leader, respond_by });
        }
        if self.look == RequestState::Due {
            let (op, pending) = lock.allocate_op(respond_by);
            self.look = pending.into();
            return Some(Next::Look { op, respond_by });
        }
        None
    }

    const fn observes(&self) -> bool {
        !self.look.is_idle()
    }

    fn proclaimed(&mut self, op: OpId) {
        if self.proclaim.complete(op).is_some() && self.sent != self.edition {
            self.proclaim = RequestState::Due;
        }
    }

    /// Records the leader that the store reported, and schedules the next read.
    fn seen(
        &mut self,
        op: OpId,
        leader: Option<Leader>,
        remaining: Option<Duration>,
        config: &LeaseConfig,
    ) {
        let Some(pending) = self.look.complete(op) else { return };
        self.look = self.after_pause(None, config);

        let Timing { ttl, .. } = config.timing();
        let ttl = remaining.map_or(ttl, Micros::of);
        let usable = config.usable_micros(ttl);
        let until = pending.sent.deadline_after(usable);
        self.observation = match leader {
            Some(leader) if self.now < until => Some(Observation { leader, until }),
            Some(_) | None => None,
        };

        if self.observation.is_some() {
            // The leader's TTL may be shorter than this observer's pause (L9).
            let halfway = pending.sent.timer_after(usable.divided_by(2));
            let refresh = halfway.max(self.now.timer_after(SHORTEST_PAUSE));
            self.look = RequestState::At(refresh.min(self.look.next_timer()));
        }
    }

    fn failed(&mut self, op: OpId, failure: Failure, config: &LeaseConfig) {
        let retry_after = match failure {
            Failure::Refused { retry_after, .. } => retry_after,
            Failure::NotSent | Failure::Unknown => None,
        };
        let after_pause = self.after_pause(retry_after, config);
        for state in [&mut self.proclaim, &mut self.look] {
            if state.complete(op).is_some() {
                *state = after_pause;
            }
        }
    }

    /// Returns when to read the leader again, or to retry a failed request.
    fn after_pause(&self, at_least: Option<Duration>, config: &LeaseConfig) -> RequestState {
        let Timing { ttl, poll_ceiling, .. } = config.timing();
        let pause = LeaseConfig::renewal_interval(ttl).min(poll_ceiling);
        RequestState::At(self.now.timer_after(pause.max(at_least.map_or(Micros::ZERO, Micros::of))))
    }

    fn clock_went_back(&mut self) {
        self.observation = None;
        if self.observes() {
            self.look = RequestState::Due;
        }
    }

    /// Applies the effects of time passing.
    fn advance(&mut self, config: &LeaseConfig) {
        let now = self.now;
        if self.observation.is_some_and(|seen| seen.until <= now) {
            self.observation = None;
        }

        let after_pause = self.after_pause(None, config);
        for state in [&mut self.proclaim, &mut self.look] {
            if state.timed_out(now) {
                *state = after_pause;
            }
            state.mark_due(now);
        }
    }
}
