//! The `Held` phase: renewal, the grace period and loss.

use super::{
    Lease, Phase,
    cleanup::Action,
    request::{RequestState, SentRequest},
    retry_pause,
};
use crate::{
    Basis, Failure, Instant, LeaseConfig, LossReason, Nonce, OpId, Output, Promise, Reply,
    RequestKind, Token, config::Timing, micros::Micros,
};

/// See [`Lease::renew_soon`].
const SHORTEST_RENEWAL_INTERVAL: Micros = Micros(250_000);

/// The state of a lease that is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Holding {
    pub(super) nonce: Nonce,
    pub(super) token: Token,
    validity: Validity,
    /// The deadline minus the grace period. From this time, the lease is not renewed again.
    grace_start: Instant,
    /// When the lease ends. This and `grace_start` apply only if [`Self::has_deadline`].
    deadline: Instant,
    /// See [`Lease::round_trip`].
    round_trip: Micros,
    /// The number of consecutive failed renewals.
    failures: u32,
    /// Whether the grace period has begun.
    stopping: bool,
    /// Whether a renewal was requested for a detach.
    renewed_for_detach: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Validity {
    /// A lease with a TTL. The value is the TTL that the store granted last.
    Term(Micros),
    /// A session lock. `last_ok` is the send time of the last request that was answered.
    Session { last_ok: Instant },
}

impl Holding {
    pub(super) const fn is_session(&self) -> bool {
        matches!(self.validity, Validity::Session { .. })
    }

    pub(super) const fn basis(&self) -> Basis {
        match self.validity {
            Validity::Term(_) => Basis::Term { until: self.deadline },
            Validity::Session { last_ok } => Basis::Session { last_ok },
        }
    }

    pub(super) const fn deadline(&self) -> Instant {
        self.deadline
    }

    pub(super) fn expired(&self, now: Instant) -> bool {
        self.has_deadline() && now >= self.deadline
    }

    /// Returns the deadline, or `NEVER` for a session that is not at risk.
    pub(super) const fn valid_until(&self) -> Instant {
        if self.has_deadline() { self.deadline } else { Instant::NEVER }
    }

    /// Returns the start of the grace period, or the deadline once that period has begun.
    pub(super) const fn phase_timer(&self) -> Instant {
        match (self.has_deadline(), self.stopping) {
            (true, false) => self.grace_start,
            (true, true) => self.deadline,
            (false, _) => Instant::NEVER,
        }
    }

    /// Returns whether the last renewal failed, or the grace period has begun.
    pub(super) const fn is_at_risk(&self) -> bool {
        self.failures > 0 || self.stopping
    }

    /// Returns whether a detach must wait for a renewal. This is never the case if the store
    /// granted at least `ttl`.
    ///
    /// With a shorter grant, the first call sets `renewed_for_detach` and returns `true`. Later
    /// calls return `renewal_is_due`, so a store that keeps granting a short TTL cannot delay the
    /// detach forever.
    pub(super) fn needs_renewal_to_detach(&mut self, ttl: Micros, renewal_is_due: bool) -> bool {
        let is_short = matches!(self.validity, Validity::Term(granted) if granted < ttl);
        if !is_short {
            return false;
        }
        if !self.renewed_for_detach {
            self.renewed_for_detach = true;
            return true;
        }
        renewal_is_due
    }

    /// Returns whether the lease has a deadline. A lease with a TTL always has one, and a session
    /// lock only while its renewals fail.
    const fn has_deadline(&self) -> bool {
        !self.is_session() || self.failures > 0
    }

    /// Applies `shift` to every time in this state, for [`Lease::canonical`].
    pub(super) fn shift(&mut self, shift: impl Fn(Instant) -> Instant) {
        if let Validity::Session { last_ok } = &mut self.validity {
            *last_ok = shift(*last_ok);
        }
        self.grace_start = shift(self.grace_start);
        self.deadline = shift(self.deadline);
    }

    const fn set_deadline(&mut self, deadline: Instant, grace: Micros) {
        self.deadline = deadline;
        self.grace_start = deadline.before(grace);
    }
}

impl Lease {
    /// Brings the next renewal forward, so that the holder learns early whether the store still has
    /// the lease. Call it when the connection to a store that may have restarted has ended.
    ///
    /// The renewal is sent at least 250 ms after the last, in case the store closes every connection.
    /// The call does nothing unless the lease is held with a TTL, and never shortens the pause after a
    /// failure.
    pub fn renew_soon(&mut self) {
        if let Phase::Held(holding) = self.phase
            && let Holding { validity: Validity::Term(ttl), failures: 0, deadline, .. } = holding
            && let RequestState::At(planned) = self.ttl_request
        {
            let last_sent = deadline.before(self.config.usable_micros(ttl));
            let soon = planned.min(last_sent.timer_after(SHORTEST_RENEWAL_INTERVAL));
            // Only `handle` makes a timer due, and `poll` may come first.
            self.ttl_request =
                if soon <= self.now { RequestState::Due } else { RequestState::At(soon) };
        }
    }

    /// Returns the deadline of a grant whose request was first sent at `sent` (D1, D2).
    fn deadline(&self, sent: Instant, ttl: Micros) -> Instant {
        sent.deadline_after(self.config.usable_micros(ttl))
    }

    /// Returns when a grant is due for renewal: after a third of its TTL, or halfway to its grace
    /// period if that is earlier.
    pub(super) fn renewal_time(&self, sent: Instant, ttl: Micros) -> Instant {
        sent.timer_after(self.renewal_delay(ttl))
    }

    fn renewal_delay(&self, ttl: Micros) -> Micros {
        LeaseConfig::renewal_interval(ttl).min(self.time_before_grace(ttl).divided_by(2))
    }

    /// Returns when to renew a new grant.
    ///
    /// A store may grant less than half of the requested TTL, as a queue does at a hand-off. Even a
    /// brief outage would lose such a lease, so it is renewed early to get the full TTL.
    fn first_renewal(&self, sent: Instant, ttl: Micros) -> Instant {
        let renewal_time = self.renewal_time(sent, ttl);
        if ttl >= self.config.timing().ttl.divided_by(2) {
            return renewal_time;
        }
        renewal_time.min(self.now.timer_after(self.time_before_grace(ttl).divided_by(8)))
    }

    /// Returns the earliest time for the next renewal. After a slow reply, that renewal may already
    /// be due, and this keeps renewals from running back to back.
    pub(super) fn earliest_renewal(&self, ttl: Micros) -> Instant {
        self.now.timer_after(self.config.retry_pause(0).min(ttl.divided_by(64)))
    }

    fn time_before_grace(&self, ttl: Micros) -> Micros {
        self.config.usable_micros(ttl).minus(self.config.timing().grace)
    }

    /// Enters `Held` with a grant whose request was first sent at `sent`. If its grace period has
    /// already begun, the grant is released instead.
    pub(super) fn granted(
        &mut self,
        nonce: Nonce,
        token: Token,
        promise: Promise,
        sent: Instant,
        entry_ttl: Micros,
    ) {
        if let Some(seen) = self.highest
            && token <= seen
        {
            self.events.token_went_back(seen, token);
        }
        self.remember(token);

        let (validity, ttl) = match promise {
            Promise::Term(ttl) => (Validity::Term(Micros::of(ttl)), Micros::of(ttl)),
            Promise::Place => (Validity::Term(entry_ttl), entry_ttl),
            Promise::Session => (Validity::Session { last_ok: sent }, self.config.timing().ttl),
        };
        let mut holding = Holding {
            nonce,
            token,
            validity,
            grace_start: Instant::ZERO,
            deadline: Instant::ZERO,
            round_trip: self.round_trip(sent, ttl),
            failures: 0,
            stopping: false,
            renewed_for_detach: false,
        };
        holding.set_deadline(self.deadline(sent, ttl), self.config.timing().grace);

        if holding.has_deadline() && holding.grace_start <= self.now {
            let ttl_too_short = self.config.usable_micros(ttl) <= self.config.timing().grace;
            return self.grant_too_late(ttl_too_short);
        }

        self.events.acquired(token, holding.basis());
        self.phase = Phase::Held(holding);
        self.claim = RequestState::Idle;
        self.watch = RequestState::Idle;

        // A renewal of the queue entry that is in flight now counts as the lease's renewal, unless
        // the grant has a TTL of its own. The store may then have extended only the entry (D3).
        if !self.ttl_request.is_in_flight() || matches!(promise, Promise::Term(_)) {
            self.ttl_request = RequestState::At(self.first_renewal(sent, ttl));
        }
    }

    /// Returns the nonce and token if a `Renew` may be sent now without changing the lease: it is
    /// not stopping, and the requested TTL would not shorten it (D4).
    pub(crate) fn renewable_grant(&self) -> Option<(Nonce, Token)> {
        let Phase::Held(holding) = &self.phase else { return None };
        let renewed = self.deadline(self.now, self.config.timing().ttl);
        if holding.stopping || holding.deadline > renewed {
            return None;
        }
        self.grant()
    }

    pub(super) fn send_renewal(&mut self) -> Option<(Output, SentRequest)> {
        // A renewal resets the TTL to the configured one, which may be less than what remains.
        // Shorten the deadline now, because the reply could be lost (D4).
        let Timing { ttl, grace, .. } = self.config.timing();
        let end = self.now.deadline_after(self.config.usable_micros(ttl));
        let Phase::Held(holding) = &mut self.phase else { return None };
        if matches!(holding.validity, Validity::Term(granted) if granted > ttl) {
            holding.set_deadline(holding.deadline.min(end), grace);
        }

        let Holding { nonce, round_trip, .. } = *holding;
        // Leave time for a second attempt, unless replies are too slow for two. The factor allows
        // for a quorum, which gives each node half of the timeout.
        let timeout = self.time_for_two_attempts().divided_by(2);
        let timeout = timeout.max(round_trip.times(5).divided_by(2)).max(Micros(1));
        let respond_by = self.request_deadline().min(self.now.timer_after(timeout));
        Some(self.send_by(RequestKind::Renew { nonce, term: ttl.get() }, respond_by))
    }

    /// Returns how long a reply took that granted less than the requested TTL. For a full grant it
    /// makes no difference, and is zero so that equivalent states compare equal.
    fn round_trip(&self, sent: Instant, ttl: Micros) -> Micros {
        if ttl < self.config.timing().ttl { self.now.since(sent) } else { Micros::ZERO }
    }

    /// Returns the time in which a renewal and its first retry must fit (D7). It is unlimited after
    /// a failure, and for a session lock.
    ///
    /// The configuration leaves enough time for the requested TTL, but a store may grant less.
    fn time_for_two_attempts(&self) -> Micros {
        let Phase::Held(Holding {
            validity: Validity::Term(ttl), failures: 0, grace_start, ..
        }) = self.phase
        else {
            return Micros(u64::MAX);
        };
        self.time_before_grace(ttl).minus(self.renewal_delay(ttl)).max(grace_start.since(self.now))
    }

    /// Moves the timeout of `op` to `until`, but not into the grace period, if it is the renewal in
    /// flight. Returns how far that allows. For a session lock the timeout is the loss, which
    /// `held` may already have shown.
    pub(crate) fn extend_renewal_timeout(&mut self, op: OpId, until: Instant) -> Option<Instant> {
        let Phase::Held(holding) = &self.phase else { return None };
        let is_awaited = op.instance == self.instance && self.awaits(op);
        let until =
            (is_awaited && !holding.is_session()).then(|| until.min(holding.grace_start))?;
        self.ttl_request.extend_timeout(until);
        Some(until)
    }

    pub(super) fn renewal_answered(&mut self, reply: Reply, sent: Instant) {
        match reply {
            Reply::Renewed { term: ttl } => self.renewed(Micros::of(ttl), sent),
            Reply::Gone => self.lose(LossReason::Gone),
            Reply::Granted { nonce, .. } | Reply::Enqueued { nonce, .. } => {
                self.unexpected_grant(nonce);
                self.renewal_failed(Failure::Unknown);
            }
            Reply::Busy { .. } | Reply::NotYet { .. } | Reply::Released | Reply::Watching => {
                self.renewal_failed(Failure::Unknown);
            }
        }
    }

    /// Extends the deadline after a successful renewal, and schedules the next one.
    fn renewed(&mut self, ttl: Micros, sent: Instant) {
        let Phase::Held(holding) = &self.phase else { return };
        let (validity, ttl, shorter) = match holding.validity {
            Validity::Session { last_ok } => {
                let last_ok = last_ok.max(sent);
                (Validity::Session { last_ok }, self.config.timing().ttl, false)
            }
            Validity::Term(granted) => (Validity::Term(ttl), ttl, ttl < granted),
        };

        let deadline = self.deadline(sent, ttl);
        // The deadline only moves forward (D3), unless the store has granted a shorter TTL than
        // before.
        let deadline = if shorter { deadline } else { deadline.max(holding.deadline) };

        let next = self.renewal_time(sent, ttl);
        let floor = self.earliest_renewal(ttl);
        self.ttl_request = RequestState::At(next.max(floor));

        let grace = self.config.timing().grace;
        let round_trip = self.round_trip(sent, ttl);
        let Phase::Held(holding) = &mut self.phase else { return };
        holding.validity = validity;
        holding.round_trip = round_trip;
        holding.set_deadline(deadline, grace);
        if holding.failures > 0 {
            holding.failures = 0;
            self.events.recovered();
        }
    }

    /// Reports `AtRisk`, and schedules a retry. A lease with a TTL is neither released nor extended
    /// (S11). A session lock is lost at once if the outcome is unknown. A permanent refusal is
    /// retried only with `retry_refusals`.
    pub(super) fn renewal_failed(&mut self, failure: Failure) {
        let longest_pause = self.time_for_two_attempts().divided_by(4);
        let config = &self.config;
        let Phase::Held(holding) = &mut self.phase else { return };

        // The session may have ended, and then no TTL keeps other clients out.
        if holding.is_session() && failure == Failure::Unknown {
            return self.lose(LossReason::SessionUnknown);
        }

        if holding.failures == 0 {
            self.events.at_risk();
            if let Validity::Session { last_ok } = holding.validity {
                // Give the retries a deadline, counted from `last_ok`. After a process pause,
                // `last_ok` may be so old that no time would be left to retry, so count from at
                // most one renewal interval ago.
                let Timing { ttl, grace, .. } = config.timing();
                let start = last_ok.max(self.now.before(LeaseConfig::renewal_interval(ttl)));
                holding.set_deadline(start.deadline_after(config.usable_micros(ttl)), grace);
            }
        }

        let pause = retry_pause(config, &mut self.jitter, holding.failures).min(longest_pause);
        holding.failures = holding.failures.saturating_add(1);
        self.ttl_request = match config.effective_failure(failure) {
            Failure::Refused { permanent: true, .. } => RequestState::Idle,
            Failure::Refused { permanent: false, retry_after } => RequestState::At(
                self.now.timer_after(pause.max(retry_after.map_or(Micros::ZERO, Micros::of))),
            ),
            Failure::NotSent | Failure::Unknown => RequestState::At(self.now.timer_after(pause)),
        };
    }

    /// Fires the deadline and the start of the grace period. The latter abandons any renewal in
    /// flight, so no reply can save the lease after `Stopping`.
    pub(super) fn advance_holding(&mut self) {
        let now = self.now;
        let Phase::Held(holding) = &mut self.phase else { return };
        if holding.expired(now) {
            return self.lose(LossReason::Expired);
        }
        if holding.has_deadline() && !holding.stopping && now >= holding.grace_start {
            holding.stopping = true;
            self.events.stopping();
            self.ttl_request = RequestState::Idle;
        }
    }

    /// Reports `Lost`, and schedules a cleanup unless the store is known to have dropped the lease.
    pub(super) fn lose(&mut self, reason: LossReason) {
        let Phase::Held(holding) = &self.phase else { return };
        let nonce = holding.nonce;
        let unknown = self.ttl_request.is_in_flight();
        self.events.discard_holding_events();
        self.events.lost(reason);
        self.end();

        match reason {
            LossReason::Gone | LossReason::SessionLost => {}
            LossReason::SessionUnknown => self.schedule_cleanup(nonce, Action::Disconnect),
            LossReason::Expired | LossReason::ClockWentBack if unknown => {
                self.schedule_cleanup(nonce, self.action_for_unknown());
            }
            LossReason::Expired | LossReason::ClockWentBack => {
                self.schedule_cleanup(nonce, Action::Release)
            }
            // The machine never loses a lease for these reasons.
            LossReason::TimeLimit | LossReason::Forked | LossReason::Closed => {}
        }
    }
}
