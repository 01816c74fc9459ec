//! Checks a machine's requests, and its handling of replies from a single store.
//!
//! A reply *justifies* a deadline: the machine may rely on the lease until then, but no longer. A
//! reply is *awaited* if the machine still needs it for its current attempt. A single store is site
//! 0.

use super::*;
use tenure_core::{NodeRequest, Promise};

/// The classes of requests. For each site and nonce, at most one request that sets a TTL, one claim
/// and one watch may be in flight (C2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    /// A request that takes or renews a lock or a queue entry.
    SetsTtl,
    Claim,
    Watch,
    /// A release or a disconnect.
    Cleanup,
    /// A request that the store does not answer.
    NoReply,
}

impl Class {
    pub(super) fn is_cleanup(self) -> bool {
        self == Self::Cleanup
    }

    pub(super) fn of(request: Request) -> Self {
        match request {
            Request::Node(NodeRequest::Release { .. })
            | Request::Store(RequestKind::Release { .. } | RequestKind::Disconnect { .. }) => {
                Self::Cleanup
            }
            Request::Node(_)
            | Request::Store(
                RequestKind::Acquire { .. }
                | RequestKind::Enqueue { .. }
                | RequestKind::Renew { .. },
            ) => Self::SetsTtl,
            Request::Store(RequestKind::Claim { .. }) => Self::Claim,
            Request::Store(RequestKind::Watch { .. }) => Self::Watch,
            Request::Store(_) => Self::NoReply,
        }
    }
}

impl Checker {
    /// Checks the effect of a store's reply. Returns whether it may have shortened the deadline.
    pub(super) fn on_store_reply(
        &mut self,
        before: &Before,
        op: OpId,
        reply: Reply,
        as_of: Option<Instant>,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<bool, Violation> {
        let Some(sent) = before.answers else {
            self.on_late_reply(before, op, reply, held, coverage)?;
            return Ok(false);
        };
        let Request::Store(kind) = sent.request else { return Ok(false) };
        let nonce = kind.nonce();
        // An adapter may say that its reply's TTL counts from an earlier time than the send.
        let sent_at = as_of.map_or(sent.at, |as_of| as_of.as_micros().min(sent.at));

        // Either reply to a cleanup shows that the store no longer has this nonce.
        if Class::of(sent.request) == Class::Cleanup
            && matches!(reply, Reply::Released | Reply::Gone)
        {
            self.leftovers[0].acknowledge(nonce);
            self.releases.acknowledged(0, op, sent.request, reply == Reply::Gone, self.now);
            if !sent.request.releases() {
                self.unknown_sessions.retain(|session| *session != nonce);
            }
        }

        // Update the expected state for each pair of a request and its reply.
        let awaited = self.awaits(&sent, before);
        match (kind, reply) {
            (
                RequestKind::Acquire { .. }
                | RequestKind::Enqueue { .. }
                | RequestKind::Claim { .. },
                Reply::Granted { nonce: reply_nonce, token, promise },
            ) => {
                if reply_nonce != nonce {
                    return self
                        .on_mismatched_grant(before, &sent, reply_nonce, awaited, held)
                        .map(|()| false);
                }
                match promise {
                    // Too little of the hand-off TTL is left. The machine may claim again for a
                    // full TTL.
                    Promise::Term(_)
                        if Class::of(sent.request) == Class::Claim && held.is_none() =>
                    {
                        return Ok(false);
                    }
                    Promise::Term(ttl) => {
                        self.note_granted_ttl(ttl, coverage);
                        self.justify(nonce, sent_at, ttl);
                    }
                    Promise::Session => self.justify_session(nonce, sent_at),
                    _ => {}
                }

                if before.held.is_none() && held.is_some() {
                    self.granted(nonce, token, before.highest, coverage);
                    self.check_usable_on_grant(held)?;
                } else if awaited
                    && held.is_none()
                    && let Promise::Term(ttl) = promise
                    && self.deductions.usable(ttl) <= self.grace
                {
                    self.wait.unusable_ttl();
                }
            }
            (RequestKind::Enqueue { .. }, Reply::Enqueued { nonce: reply_nonce, .. })
                if reply_nonce != nonce =>
            {
                return self
                    .on_mismatched_grant(before, &sent, reply_nonce, awaited, held)
                    .map(|()| false);
            }
            (RequestKind::Enqueue { .. }, Reply::Enqueued { term: ttl, retry_after, .. }) => {
                coverage.note(Covered::Enqueued);
                self.wait.busy();
                // The machine abandons an entry that has already expired. Its TTL counts from the
                // attempt's first send (D2).
                let since = sent_at.min(self.first_sent_at);
                let lasts = since + self.deductions.usable(ttl) > self.now;
                if awaited
                    && lasts
                    && let Some(longest) = retry_after
                {
                    self.backoff.queued(nonce, self.now, longest);
                }
                self.justify(nonce, sent_at, ttl);
            }
            (RequestKind::Renew { .. }, Reply::Renewed { term: ttl }) => {
                return self.renewed(before, &sent, sent_at, ttl, as_of.is_some(), held, coverage);
            }
            (RequestKind::Acquire { .. }, Reply::Busy { retry_after, holder }) => {
                coverage.note(Covered::Contended);
                self.wait.busy();
                if awaited {
                    self.wait.definite_answer();
                    self.backoff.busy(sent.request, self.now, retry_after);
                    require(self.highest >= holder, "S13", || {
                        format!(
                            "`Busy` has token {holder:?}, but the highest is {:?}",
                            self.highest
                        )
                    })?;
                }
                self.leftovers[0].had_no_effect(sent.op, false);
            }
            (RequestKind::Claim { .. }, Reply::NotYet { retry_after }) => {
                coverage.note(Covered::NotYet);
                if awaited {
                    self.wait.definite_answer();
                    match retry_after {
                        Some(longest) => self.backoff.queued(nonce, self.now, longest),
                        None => self.backoff.busy(sent.request, self.now, None),
                    }
                }
            }
            (RequestKind::Watch { .. }, Reply::Watching) => self.backoff.hint(),
            (RequestKind::Renew { .. }, Reply::Gone) if before.held.is_some() => {
                self.leftovers[0].confirm_absent(nonce);
                require(held.is_none(), "S5", || "held after the store replied `Gone`".into())?;
            }
            (RequestKind::Renew { .. } | RequestKind::Claim { .. }, Reply::Gone) => {
                if self.stage == Stage::Waiting {
                    coverage.note(Covered::QueueEntryLost);
                    let is_cleanup = |sent: &Sent| Class::of(sent.request).is_cleanup();
                    self.in_flight.retain(|sent| sent.request.nonce() != nonce || is_cleanup(sent));
                    self.backoff.clear();
                }
            }
            (RequestKind::Release { .. } | RequestKind::Disconnect { .. }, Reply::Released)
            | (RequestKind::Release { .. } | RequestKind::Disconnect { .. }, Reply::Gone) => {}
            (_, Reply::Released | Reply::Gone | Reply::Watching) => {
                self.treat_as_unknown(&sent, awaited);
                if awaited && (sent.request.acquires() || sent.request.renews()) {
                    self.mark_session_unknown(nonce);
                }
            }
            // A reply of the wrong kind counts as an unknown outcome.
            _ if self.session && (sent.request.acquires() || sent.request.renews()) => {
                require(held.is_none(), "S10", || format!("held after {reply:?} to {kind:?}"))?;
                if awaited {
                    self.mark_session_unknown(nonce);
                }
            }
            _ => {
                require_unchanged(before, held, "S11", "a reply of the wrong kind")?;
                self.treat_as_unknown(&sent, awaited);
            }
        }
        Ok(false)
    }

    /// Checks that a grant with another attempt's nonce is not used. The machine may release it
    /// (S7).
    pub(super) fn on_mismatched_grant(
        &mut self,
        before: &Before,
        sent: &Sent,
        reply_nonce: Nonce,
        awaited: bool,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        require_unchanged(before, held, "S6", "a grant for another attempt")?;
        self.leftovers[sent.site].may_clean_up(reply_nonce);
        self.treat_as_unknown(sent, awaited);
        Ok(())
    }

    /// Records `sent` as failed with an unknown outcome.
    pub(super) fn treat_as_unknown(&mut self, sent: &Sent, awaited: bool) {
        if Class::of(sent.request).is_cleanup() {
            self.releases.failed(sent.site, sent.op, sent.request, Failure::Unknown, self.now);
        } else if awaited && matches!(sent.request, Request::Store(_)) {
            self.backoff.failed(sent.request, self.now, Failure::Unknown, false);
        }
    }

    /// Checks that a new lease is not already in its grace period (S21).
    pub(super) fn check_usable_on_grant(&self, held: Option<Held>) -> Result<(), Violation> {
        let warned = until(held).is_some_and(|until| until.saturating_sub(self.grace) <= self.now);
        require(!warned, "S21", || {
            format!("acquired at {}, within the grace period: {held:?}", self.now)
        })
    }

    /// Returns half of the time from a request's send to the grace period of its `ttl`.
    pub(super) fn max_renewal_delay(&self, ttl: Duration) -> Micros {
        self.deductions.usable(ttl).saturating_sub(self.grace) / 2
    }

    /// Checks the deadline after a renewal (L2, S4). Returns whether it may have become earlier.
    #[expect(clippy::too_many_arguments, reason = "the arguments all describe one reply")]
    fn renewed(
        &mut self,
        before: &Before,
        sent: &Sent,
        sent_at: Micros,
        ttl: Duration,
        has_as_of: bool,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<bool, Violation> {
        let nonce = sent.request.nonce();
        self.last_renewed = self.last_renewed.max(sent.op.sequence);
        let awaited = self.awaits(sent, before);
        if awaited {
            let effective_ttl = if self.session { self.ttl } else { ttl };
            // A queue entry has no grace period.
            let held = before.held.is_some();
            let max_renewal_delay =
                if held { self.max_renewal_delay(effective_ttl) } else { Micros::MAX };
            self.backoff.renewed(sent.request, self.now, sent_at, effective_ttl, max_renewal_delay);
            self.at_risk = false;
        }
        if self.session {
            self.justify_session(nonce, sent_at);
            return Ok(false);
        }
        let ambiguous = std::mem::take(&mut self.ttl_is_ambiguous) && before.held.is_some();
        let shorter = self.last_ttl.is_some_and(|last| ttl < last);
        self.note_granted_ttl(ttl, coverage);
        self.justify(nonce, sent_at, ttl);
        if shorter && awaited && before.held.is_none() {
            // The shorter TTL replaces the queue entry's earlier deadline.
            self.justified = Some((nonce, sent_at + self.deductions.usable(ttl)));
        }
        coverage.note(Covered::Renewed);
        if std::mem::take(&mut self.renewals_failed) > 0 {
            coverage.note(Covered::RenewalRetried);
        }
        let expected_deadline = sent_at + self.deductions.usable(ttl);
        let in_full = ttl >= self.ttl && !has_as_of;
        self.renewal_attempts = (in_full && self.could_extend(before)).then_some(0);
        if ambiguous {
            // The machine's previous TTL is unknown, so accept either deadline.
            let least = until(before.held).map(|until| until.min(expected_deadline));
            let counts = self.could_extend(before) && expected_deadline > self.now;
            require(!counts || until(held) >= least, "L2", || {
                format!("renewed until {expected_deadline}, but `held()` is {held:?}")
            })?;
            return Ok(true);
        }
        if shorter && before.held.is_some() {
            coverage.note(Covered::TtlShortened);
            let bound = until(held) <= Some(expected_deadline);
            require(!self.could_extend(before) || bound, "S4", || {
                format!("shortened to {expected_deadline}, but `held()` is {held:?}")
            })?;
            return Ok(true);
        }
        // A renewal need not count if its TTL ran out before the reply arrived.
        let counts = self.could_extend(before) && expected_deadline > self.now;
        require(!counts || until(held) >= Some(expected_deadline), "L2", || {
            format!("renewed until {expected_deadline}, but `held()` is {held:?}")
        })?;
        Ok(false)
    }

    /// Checks that a reply to a request that has ended does not change the lease.
    fn on_late_reply(
        &mut self,
        before: &Before,
        op: OpId,
        reply: Reply,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match reply {
            Reply::Granted { nonce, promise, .. } => {
                let ttl = if let Promise::Term(ttl) = promise { Some(ttl) } else { None };
                self.on_late_grant(op, nonce, ttl, coverage);
                coverage.note(if self.nonce() == Some(nonce) {
                    Covered::DuplicateGrant
                } else {
                    Covered::LateGrant
                });
                return require_unchanged(before, held, "S7", "a late grant");
            }
            Reply::Enqueued { nonce, .. } => self.on_late_grant(op, nonce, None, coverage),
            Reply::Renewed { .. } if op.instance == self.instance => {
                self.late_renewal(op, coverage)
            }
            _ => {}
        }
        require_unchanged(before, held, "S6", "a late reply")
    }

    pub(super) fn late_renewal(&self, op: OpId, coverage: &mut Coverage) {
        if op.sequence < self.last_renewed {
            coverage.note(Covered::RenewalOvertaken);
        }
        if matches!(self.stage, Stage::Over | Stage::Closed) {
            coverage.note(Covered::RenewedAfterLoss);
        }
    }

    /// Checks that the machine may send `request` now, and records it as in flight.
    pub(super) fn on_request(
        &mut self,
        site: usize,
        op: OpId,
        request: Request,
        respond_by: Micros,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        require(op.instance == self.instance && op.sequence > self.sequence, "S6", || {
            format!("op {op} follows {}.{}", self.instance, self.sequence)
        })?;
        require(op.generation == self.generation, "S6", || {
            format!("op {op} in generation {}", self.generation)
        })?;
        self.sequence = op.sequence;
        let nonce = request.nonce();
        let class = Class::of(request);
        let holds = held.is_some() && self.nonce() == Some(nonce);
        // A quorum's holder may lock a node again that no longer has its lock.
        let regains = holds && request.acquires();
        require(respond_by > self.now || class == Class::NoReply, "C3", || {
            format!("{request:?} times out at {respond_by}, but is sent at {}", self.now)
        })?;
        match class {
            Class::Cleanup => {
                require(!holds, "S29", || format!("{request:?} while that lease is held"))?;
                self.on_cleanup_request(site, op, request)?;
            }
            Class::SetsTtl | Class::Claim | Class::Watch => {
                let given_up =
                    class != Class::Watch && self.leftovers[site].was_cleanup_sent(nonce);
                require(!given_up, "S12", || format!("{request:?} for an abandoned attempt"))?;
                require(!matches!(self.stage, Stage::Over | Stage::Closed), "S5", || {
                    format!("{request:?} after the end of generation {}", self.generation)
                })?;
                require(!self.unknown_sessions.contains(&nonce), "S10", || {
                    format!("{request:?} on a session in an unknown state")
                })?;
                self.check_one_in_flight(site, request, class)?;
                // A quorum's pauses are tracked only for renewals, and checked only at node 0.
                if class != Class::Watch && (site == 0 || matches!(request, Request::Store(_))) {
                    self.backoff.check_send(request, self.now)?;
                }
                if regains {
                    self.check_offers_held_token(request, held)?;
                } else {
                    self.check_token_above_counters(site, request)?;
                }
            }
            Class::NoReply => {}
        }
        if request.renews() {
            let another = self.votes.begin_renewal(nonce, self.now);
            self.renewal_attempts =
                self.renewal_attempts.map(|renewal_attempts| renewal_attempts + u32::from(another));
            require(self.stage != Stage::Stopping, "S5", || "renews after `Stopping`".into())?;
        }
        if let (
            Request::Store(RequestKind::Renew { term: ttl, .. })
            | Request::Node(NodeRequest::Renew { term: ttl, .. }),
            Some(grant),
            true,
        ) = (request, &mut self.grant, holds)
        {
            // D4: the store may replace a longer TTL with the requested one.
            let effect = self.now + self.deductions.usable(ttl);
            grant.until = grant.until.map(|until| until.min(effect));
            let effect = if let Request::Node(_) = request {
                self.votes.shorten(site, effect)
            } else {
                effect
            };
            self.justified = self.justified.map(|(nonce, at)| (nonce, at.min(effect)));
        }
        if let Request::Store(RequestKind::Renew { term: ttl, .. }) = request
            && self.grant.is_none()
            && self.last_ttl.is_some_and(|last| last > ttl)
        {
            // The same applies to a queue entry, whose grant then has the requested TTL.
            self.ttl_is_ambiguous = true;
        }
        if !regains && let Request::Node(NodeRequest::Lock { nonce, guess, .. }) = request {
            match &mut self.offered {
                Some((last, token, sites)) if (*last, *token) == (nonce, guess) => sites.push(site),
                offered => *offered = Some((nonce, guess, vec![site])),
            }
        }
        if request.acquires() && !regains {
            if self.last_nonce != Some(nonce) {
                self.last_nonce = Some(nonce);
                self.first_sent_at = self.now;
                self.send_count = 0;
                self.votes.begin(nonce);
            }
            self.check_retry_window()?;
            self.votes.begin_lock(site, self.now);
            if site == 0 {
                self.send_count += 1;
            }
        }
        if request.acquires() {
            self.leftovers[site].open(op, nonce);
            self.recent_acquires[op.sequence as usize % self.recent_acquires.len()] =
                Some((op, site, self.now));
        }
        if let Request::Store(RequestKind::Acquire { block: true, .. }) = request {
            // A blocking request may time out because the lock is busy.
            self.wait.busy();
        }
        if let Request::Store(RequestKind::Watch { .. }) = request {
            require(self.watched.is_none_or(|watched| watched == nonce), "S7", || {
                format!("{request:?}, with another watch left behind")
            })?;
            self.watched = Some(nonce);
        }
        if let Request::Store(RequestKind::Unwatch { .. }) = request {
            if self.watched == Some(nonce) {
                self.watched = None;
            }
            self.in_flight.retain(|sent| Class::of(sent.request) != Class::Watch);
        }
        self.in_flight.push(Sent { op, site, request, at: self.now, respond_by });
        Ok(())
    }

    /// Checks that a proposed token exceeds every reported counter (S13). A token that was already
    /// proposed may still go to each remaining node once.
    fn check_token_above_counters(&self, site: usize, request: Request) -> Result<(), Violation> {
        let Request::Node(NodeRequest::Lock { nonce, guess: token, .. }) = request else {
            return Ok(());
        };
        let continues = self.offered.as_ref().is_some_and(|(last, offered, sites)| {
            (*last, *offered) == (nonce, token) && !sites.contains(&site)
        });
        require(self.counter < Some(token) || continues || token == Token::MAX, "S13", || {
            format!("offers token {token}, though a node is at {:?}", self.counter)
        })
    }

    /// Checks that a holder proposes its current token when it locks a node again (S13).
    fn check_offers_held_token(
        &self,
        request: Request,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        let Request::Node(NodeRequest::Lock { guess, .. }) = request else { return Ok(()) };
        require(held.is_some_and(|held| held.token == guess), "S13", || {
            format!("offers token {guess} while holding {held:?}")
        })
    }

    fn on_cleanup_request(
        &mut self,
        site: usize,
        op: OpId,
        request: Request,
    ) -> Result<(), Violation> {
        let nonce = request.nonce();
        let on_its_session = self.session && request.releases() && !self.has_overflowed();
        if on_its_session {
            let mine = |sent: &&Sent| sent.request.nonce() == nonce;
            let unread = self.in_flight.iter().filter(mine).find(|sent| {
                sent.request.acquires() || sent.request.renews() && !self.app_released
            });
            require(unread.is_none() && !self.unknown_sessions.contains(&nonce), "S10", || {
                format!("{request:?} on a session on which {unread:?} got no reply")
            })?;
        }
        self.releases.sends(site, op, request, self.now)?;
        self.leftovers[site].cleanup_sent(nonce, self.now);
        Ok(())
    }

    /// Checks that a nonce is retried only within half of the usable TTL from its first send (L7).
    fn check_retry_window(&self) -> Result<(), Violation> {
        let Some(planned_wake) = self.planned_wake.map(|planned_wake| planned_wake.min(self.now))
        else {
            return Ok(());
        };
        let half = self.deductions.usable(self.ttl) / 2;
        require(planned_wake.saturating_sub(self.first_sent_at) < half.max(1), "L7", || {
            format!("retries at {planned_wake} a nonce first sent at {}", self.first_sent_at)
        })
    }

    /// Checks that no request with the same class, site and nonce is in flight (C2). A quorum's new
    /// round replaces the requests of earlier rounds.
    fn check_one_in_flight(
        &mut self,
        site: usize,
        request: Request,
        class: Class,
    ) -> Result<(), Violation> {
        let now = self.now;
        let alike = |sent: &Sent| sent.site == site && Class::of(sent.request) == class;
        if let Request::Node(_) = request {
            self.in_flight.retain(|sent| !alike(sent) || sent.at == now);
        }
        let second = self
            .in_flight
            .iter()
            .find(|sent| alike(sent) && sent.request.nonce() == request.nonce());
        require(second.is_none(), "C2", || {
            format!("{request:?} is in flight together with {second:?}")
        })
    }
}
