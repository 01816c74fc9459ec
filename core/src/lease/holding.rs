//! The lease is held: renewal, the kill-switch, loss.

use super::*;
use crate::config::Spans;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Holding {
    pub(super) nonce: Nonce,
    pub(super) token: Token,
    tenancy: Tenancy,
    /// The term, less the grace: from here on the holding only ends. Of a session that is at risk
    /// alone, since a session promises no term.
    stop: Instant,
    deadline: Instant,
    /// Failed renewals since the last good one.
    failures: u32,
    stopping: bool,
    /// Whether a renewal was requested for a detach.
    topped_up: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Tenancy {
    /// The last term that the store granted.
    Term(Micros),
    /// When the last request that the session answered was sent.
    Session { last_ok: Instant },
}

impl Holding {
    pub(super) const fn is_session(&self) -> bool {
        matches!(self.tenancy, Tenancy::Session { .. })
    }

    pub(super) const fn basis(&self) -> Basis {
        match self.tenancy {
            Tenancy::Term(_) => Basis::Term { until: self.deadline },
            Tenancy::Session { last_ok } => Basis::Session { last_ok },
        }
    }

    pub(super) const fn deadline(&self) -> Instant {
        self.deadline
    }

    pub(super) fn expired(&self, now: Instant) -> bool {
        self.bounded() && now >= self.deadline
    }

    /// Returns the deadline, or `NEVER` for a session that is not at risk.
    pub(super) const fn valid_until(&self) -> Instant {
        if self.bounded() { self.deadline } else { Instant::NEVER }
    }

    /// The next instant at which time alone changes something.
    pub(super) const fn limit(&self) -> Instant {
        match (self.bounded(), self.stopping) {
            (true, false) => self.stop,
            (true, true) => self.deadline,
            (false, _) => Instant::NEVER,
        }
    }

    /// Returns whether the last renewal failed, or was abandoned for the grace period.
    pub(super) const fn is_at_risk(&self) -> bool {
        self.failures > 0 || self.stopping
    }

    /// Returns whether the store has granted less than `ttl`, and has not been asked for more yet.
    pub(super) fn needs_top_up(&mut self, ttl: Micros, renewal_is_due: bool) -> bool {
        matches!(self.tenancy, Tenancy::Term(granted) if granted < ttl)
            && (!core::mem::replace(&mut self.topped_up, true) || renewal_is_due)
    }

    const fn bounded(&self) -> bool {
        !self.is_session() || self.failures > 0
    }

    pub(super) fn shift(&mut self, shift: impl Fn(Instant) -> Instant) {
        if let Tenancy::Session { last_ok } = &mut self.tenancy {
            *last_ok = shift(*last_ok);
        }
        self.stop = shift(self.stop);
        self.deadline = shift(self.deadline);
    }

    const fn rest_on(&mut self, deadline: Instant, grace: Micros) {
        self.deadline = deadline;
        self.stop = deadline.before(grace);
    }
}

impl Lease {
    /// D1 and D2: the deadline of a grant of `term` whose request was first sent at `sent`.
    fn deadline(&self, sent: Instant, term: Micros) -> Instant {
        sent.deadline_after(self.config.usable_of(term))
    }

    /// Until when a grant of `term`, whose request was first sent at `sent`, needs no renewal: a third of the
    /// term, but of a short one half of what there is before the warning.
    pub(super) fn unspent(&self, sent: Instant, term: Micros) -> Instant {
        sent.alarm_after(LeaseConfig::renew_after(term).min(self.before_warning(term).part(2)))
    }

    /// A store may grant far less than was asked for, as a queue does that hands the lock on. That bears no
    /// long silence of the store, so it is soon made a full term.
    fn first_renewal(&self, sent: Instant, term: Micros) -> Instant {
        let unspent = self.unspent(sent, term);
        if term >= self.config.spans().term.part(2) {
            return unspent;
        }
        unspent.min(self.now.alarm_after(self.before_warning(term).part(8)))
    }

    /// What was renewed for `term` by a request of long ago is not renewed again at once.
    pub(super) fn soonest_renewal(&self, term: Micros) -> Instant {
        self.now.alarm_after(self.config.retry_pause(0).min(term.part(64)))
    }

    fn before_warning(&self, term: Micros) -> Micros {
        self.config.usable_of(term).less(self.config.spans().grace)
    }

    /// A grant whose request was first sent at `sent`: held, unless too little of it is left.
    pub(super) fn granted(
        &mut self,
        nonce: Nonce,
        token: Token,
        promise: Promise,
        sent: Instant,
        place: Micros,
    ) {
        if let Some(seen) = self.highest
            && token <= seen
        {
            self.events.token_went_back(seen, token);
        }
        self.remember(token);

        let (tenancy, term) = match promise {
            Promise::Term(term) => (Tenancy::Term(Micros::of(term)), Micros::of(term)),
            Promise::Place => (Tenancy::Term(place), place),
            Promise::Session => (Tenancy::Session { last_ok: sent }, self.config.spans().term),
        };
        let mut holding = Holding {
            nonce,
            token,
            tenancy,
            stop: Instant::ZERO,
            deadline: Instant::ZERO,
            failures: 0,
            stopping: false,
            topped_up: false,
        };
        holding.rest_on(self.deadline(sent, term), self.config.spans().grace);
        if holding.bounded() && holding.stop <= self.now {
            let hopeless = self.config.usable_of(term) <= self.config.spans().grace;
            return self.grant_too_late(hopeless);
        }
        self.events.acquired(token, holding.basis());
        self.phase = Phase::Held(holding);
        self.claim = Slot::Idle;
        self.watch = Slot::Idle;
        // The renewal of the place may be under way; it is the lease's now.
        if !self.establish.is_flying() {
            self.establish = Slot::At(self.first_renewal(sent, term));
        }
    }

    pub(super) fn send_renewal(&mut self) -> Option<(Output, Flight)> {
        // D4: where the store had granted more than we ask for, this shortens the lease, answered or not.
        let Spans { term, grace, .. } = self.config.spans();
        let end = self.now.deadline_after(self.config.usable_of(term));
        let Phase::Held(holding) = &mut self.phase else { return None };
        if matches!(holding.tenancy, Tenancy::Term(granted) if granted > term) {
            holding.rest_on(holding.deadline.min(end), grace);
        }
        let nonce = holding.nonce;
        Some(self.send(RequestKind::Renew { nonce, term: term.get() }))
    }

    pub(super) fn renewal_answered(&mut self, reply: Reply, sent: Instant) {
        match reply {
            Reply::Renewed { term } => self.renewed(Micros::of(term), sent),
            Reply::Gone => self.lose(LossReason::Gone),
            Reply::Granted { nonce, .. } | Reply::Enqueued { nonce, .. } => {
                self.late(nonce);
                self.renewal_failed(Failure::Unknown);
            }
            Reply::Busy { .. } | Reply::NotYet { .. } | Reply::Released | Reply::Watching => {
                self.renewal_failed(Failure::Unknown);
            }
        }
    }

    fn renewed(&mut self, term: Micros, sent: Instant) {
        let Phase::Held(holding) = &self.phase else { return };
        let (tenancy, term, shorter) = match holding.tenancy {
            Tenancy::Session { last_ok } => {
                let last_ok = last_ok.max(sent);
                (Tenancy::Session { last_ok }, self.config.spans().term, false)
            }
            Tenancy::Term(granted) => (Tenancy::Term(term), term, term < granted),
        };
        let deadline = self.deadline(sent, term);
        // D3, except that a shorter term ends the lease earlier at the store, too.
        let deadline = if shorter { deadline } else { deadline.max(holding.deadline) };
        let next = self.unspent(sent, term);
        let floor = self.soonest_renewal(term);
        self.establish = Slot::At(next.max(floor));

        let grace = self.config.spans().grace;
        let Phase::Held(holding) = &mut self.phase else { return };
        holding.tenancy = tenancy;
        holding.rest_on(deadline, grace);
        if core::mem::take(&mut holding.failures) > 0 {
            self.events.recovered();
        }
    }

    /// A renewal brought no answer: never a release, never a longer lease (S11).
    pub(super) fn renewal_failed(&mut self, failure: Failure) {
        let (config, jitter) = (&self.config, &mut self.jitter);
        let Phase::Held(holding) = &mut self.phase else { return };
        if holding.is_session() && failure == Failure::Unknown {
            return self.lose(LossReason::SessionUnknown);
        }
        if holding.failures == 0 {
            self.events.at_risk();
            if let Tenancy::Session { last_ok } = holding.tenancy {
                // However long ago the last probe was, the retries have their time.
                let Spans { term, grace, .. } = config.spans();
                let asked = last_ok.max(self.now.before(LeaseConfig::renew_after(term)));
                holding.rest_on(asked.deadline_after(config.usable_of(term)), grace);
            }
        }
        let pause = retry_pause(config, jitter, holding.failures);
        holding.failures = holding.failures.saturating_add(1);
        self.establish = match config.softened(failure) {
            Failure::Refused { permanent: true, .. } => Slot::Idle,
            Failure::Refused { permanent: false, retry_after } => Slot::At(
                self.now.alarm_after(pause.max(retry_after.map_or(Micros::ZERO, Micros::of))),
            ),
            Failure::NotSent | Failure::Unknown => Slot::At(self.now.alarm_after(pause)),
        };
    }

    pub(super) fn advance_holding(&mut self) {
        let now = self.now;
        let Phase::Held(holding) = &mut self.phase else { return };
        if holding.expired(now) {
            return self.lose(LossReason::Expired);
        }
        if holding.bounded() && !holding.stopping && now >= holding.stop {
            holding.stopping = true;
            self.events.stopping();
            self.establish = Slot::Idle;
        }
    }

    pub(super) fn lose(&mut self, reason: LossReason) {
        let Phase::Held(holding) = &self.phase else { return };
        let nonce = holding.nonce;
        let unknown = self.establish.is_flying();
        self.events.holding_over();
        self.events.lost(reason);
        self.end();
        match reason {
            LossReason::Gone | LossReason::SessionLost => {}
            LossReason::SessionUnknown => self.owe(nonce, Undo::Disconnect),
            LossReason::Expired | LossReason::ClockWentBack if unknown => {
                self.owe(nonce, self.undo_unknown());
            }
            LossReason::Expired | LossReason::ClockWentBack => self.owe(nonce, Undo::Release),
            // The machine never loses a lease for these reasons.
            LossReason::TimeLimit | LossReason::Forked | LossReason::Closed => {}
        }
    }
}
