//! Checks one machine using only its inputs, outputs and public getters.
//!
//! The driver calls [`Checker::before`] and [`Checker::after`] around each input, and
//! [`Checker::on_output`] for each output. All times are on the client's clock.
//!
//! A *generation* is one use of the machine, from `Acquire` to `Closed`. A *site* is a single
//! store, or one node of a quorum. IDs such as S3 refer to `docs/invariants.md`.

mod backoff;
mod events;
mod leftovers;
mod releases;
mod requests;
mod votes;
mod waiting;

use std::time::Duration;

use tenure_core::{
    Basis, Failure, Held, Instant, LossReason, NodeReply, Nonce, OpId, Reply, RequestKind, Token,
    Wait,
};

use self::{
    backoff::Backoff, leftovers::Leftovers, releases::Releases, requests::Class, votes::Votes,
    waiting::WaitState,
};
use crate::{
    clock::{MILLIS, Micros},
    coverage::{Coverage, Covered},
    machine::{Answer, AnyInput, Machine, Request},
    scenario::{ClientPlan, Deductions, Kind},
    violation::{Violation, require},
};

/// The expected state of one machine, from its creation until its process crashes.
#[derive(Debug)]
pub(crate) struct Checker {
    instance: u32,
    deductions: Deductions,
    grace: Micros,
    /// Whether to skip checking the arithmetic of deadlines.
    outcomes_only: bool,
    /// Whether the store grants session locks, which have no TTL.
    session: bool,
    now: Micros,
    generation: u32,
    /// The sequence number of the machine's last request.
    sequence: u32,
    stage: Stage,
    /// Whether the application released a held lease in this generation.
    app_released: bool,
    wait: WaitState,
    backoff: Backoff,
    releases: Releases,
    /// The reasons that `Lost` may give, set when `held()` becomes `None`. If empty, any is
    /// allowed.
    loss_reasons: Vec<LossReason>,
    /// Sessions whose state is unknown, because a request on them got no valid reply (S10).
    unknown_sessions: Vec<Nonce>,
    /// The nonce of the `Watch` that has no `Unwatch` yet.
    watched: Option<Nonce>,
    /// The highest token counter that any node has reported.
    counter: Option<Token>,
    /// The nonce and token of the last quorum `Lock`, and the nodes that it was sent to.
    offered: Option<(Nonce, Token, Vec<usize>)>,
    /// The highest token that the machine has seen.
    highest: Option<Token>,
    /// The machine's `held()` after the last input.
    held: Option<Held>,
    /// The clock went back, possibly unnoticed by the machine. Deadlines are not checked until the
    /// next generation.
    clock_distrusted: bool,
    grant: Option<Grant>,
    last_nonce: Option<Nonce>,
    /// When `last_nonce` was first sent.
    first_sent_at: Micros,
    /// The current nonce, and the latest deadline that the store's replies allow it to claim (S3).
    /// A session has no deadline, so for it this is the latest allowed `last_ok`.
    justified: Option<(Nonce, Micros)>,
    last_ttl: Option<Duration>,
    /// A queue entry's renewal requested less than `last_ttl`, so the machine may be using either
    /// TTL.
    ttl_is_ambiguous: bool,
    /// A granted token for which `TokenWentBack` has yet to be reported.
    regressed: Option<Token>,
    in_flight: Vec<Sent>,
    /// The site and send time of recent acquires, in a ring indexed by sequence number.
    recent_acquires: [Option<(OpId, usize, Micros)>; 64],
    /// The highest sequence number of a successful renewal.
    last_renewed: u32,
    /// How often an acquire with `last_nonce` was sent to site 0.
    send_count: u32,
    /// What may need a cleanup, for each site.
    leftovers: Vec<Leftovers>,
    votes: Votes,
    /// How many renewals were sent since the last success. A lease is normally promised two
    /// attempts (D7). `None` if that does not apply, as after a late timer or a refusal.
    renewal_attempts: Option<u32>,
    /// The time in the last `Wait`.
    wake_at: Option<Micros>,
    /// The wake-up time that applied before this input. `None` if the machine was not drained.
    planned_wake: Option<Micros>,
    /// Whether the machine has been polled until `Wait` since the last input.
    drained: bool,
    ttl: Duration,
    renewals_failed: u32,
    recoveries: u32,
    /// Whether no renewal has succeeded since the last `AtRisk`.
    at_risk: bool,
    /// Whether the next output is the first since the driver started to poll.
    first_of_drain: bool,
}

/// The state of a generation according to its events. `Over` is between `Lost`, `Released` or
/// `Denied`, and `Closed`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Closed,
    Waiting,
    Acquired,
    AtRisk,
    Stopping,
    Over,
}

/// The grant that the machine holds. A session has no deadline.
#[derive(Clone, Copy, Debug)]
struct Grant {
    nonce: Nonce,
    token: Token,
    until: Option<Micros>,
}

/// A request in flight. A site is a single store or one node of a quorum.
#[derive(Clone, Copy, Debug)]
struct Sent {
    op: OpId,
    site: usize,
    request: Request,
    at: Micros,
    respond_by: Micros,
}

/// The machine's state just before an input, evaluated at the time of that input.
#[derive(Debug)]
pub(crate) struct Before {
    held: Option<Held>,
    highest: Option<Token>,
    /// The request that the input answers, if it was still outstanding.
    answers: Option<Sent>,
    /// Whether the time alone may end the lease: the clock went back, or a session's request timed
    /// out.
    over: bool,
    went_back: bool,
}

impl Checker {
    pub(crate) fn new(instance: u32, plan: &ClientPlan, kind: Kind) -> Self {
        // A machine remembers three cleanups. A quorum may use one for a node that had not replied
        // when the round ended.
        let capacity = if kind.is_quorum() { 2 } else { 3 };
        Self {
            instance,
            deductions: plan.deductions,
            grace: plan.grace,
            outcomes_only: plan.outcomes_only,
            session: kind.is_session(),
            now: 0,
            generation: 0,
            sequence: 0,
            stage: Stage::Closed,
            app_released: false,
            wait: WaitState::default(),
            backoff: Backoff::new(plan, kind),
            releases: Releases::new(plan, kind),
            loss_reasons: Vec::new(),
            unknown_sessions: Vec::new(),
            watched: None,
            counter: None,
            offered: None,
            highest: None,
            held: None,
            clock_distrusted: false,
            grant: None,
            last_nonce: None,
            first_sent_at: 0,
            justified: None,
            last_ttl: None,
            ttl_is_ambiguous: false,
            regressed: None,
            in_flight: Vec::new(),
            recent_acquires: [None; 64],
            last_renewed: 0,
            send_count: 0,
            leftovers: (0..kind.sites()).map(|_| Leftovers::new(capacity)).collect(),
            votes: Votes::new(kind),
            renewal_attempts: None,
            wake_at: None,
            planned_wake: None,
            drained: true,
            ttl: plan.config.ttl(),
            renewals_failed: 0,
            recoveries: 0,
            at_risk: false,
            first_of_drain: true,
        }
    }

    pub(crate) fn instance(&self) -> u32 {
        self.instance
    }

    pub(crate) fn distrust_clock(&mut self) {
        self.clock_distrusted = true;
    }

    pub(crate) fn is_clock_trusted(&self) -> bool {
        !self.clock_distrusted
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.stage == Stage::Closed
    }

    /// Returns whether `Acquired` was reported, and neither `Lost` nor `Released` since.
    pub(crate) fn app_holds(&self) -> bool {
        matches!(self.stage, Stage::Acquired | Stage::AtRisk | Stage::Stopping)
    }

    /// Returns the nonce of this generation's grant.
    pub(crate) fn nonce(&self) -> Option<Nonce> {
        self.grant.map(|grant| grant.nonce)
    }

    /// Returns whether the attempt with `nonce` was replaced or has ended.
    pub(crate) fn has_abandoned(&self, nonce: Nonce) -> bool {
        self.last_nonce != Some(nonce) || matches!(self.stage, Stage::Over | Stage::Closed)
    }

    /// Returns an acquire or claim in flight to `site` that has a different nonce.
    pub(crate) fn op_of_other_attempt(&self, site: usize, nonce: Nonce) -> Option<OpId> {
        let may = |sent: &&Sent| sent.request.acquires() || Class::of(sent.request) == Class::Claim;
        let other = |sent: &&Sent| sent.site == site && sent.request.nonce() != nonce;
        self.in_flight.iter().filter(may).find(other).map(|sent| sent.op)
    }

    fn has_in_flight(&self, what: impl Fn(&Request) -> bool) -> bool {
        self.in_flight.iter().any(|sent| what(&sent.request))
    }

    /// Times out overdue requests, matches `input` to its request, and captures the machine's
    /// state.
    pub(crate) fn before(
        &mut self,
        now: Micros,
        input: &AnyInput,
        machine: &dyn Machine,
    ) -> Before {
        let held = machine.held(Instant::from_micros(now));
        let highest = machine.highest_token();
        let went_back = now < self.now;
        let op = match *input {
            AnyInput::Answered { op, .. } | AnyInput::Failed { op, .. } => Some(op),
            AnyInput::Acquire { .. }
            | AnyInput::Release
            | AnyInput::Cancel
            | AnyInput::Hint
            | AnyInput::SessionLost { .. }
            | AnyInput::Tick
            | AnyInput::Election(_) => None,
        };
        self.planned_wake = if self.drained { self.wake_at } else { None };
        if went_back {
            self.leftovers.iter_mut().for_each(Leftovers::disable_check);
            self.in_flight.clear();
            self.releases.clock_went_back(now);
            self.backoff.clear();
        }
        let overdue = |sent: &Sent| now >= sent.respond_by;
        if self.in_flight.iter().any(overdue) {
            let overdue: Vec<_> = self.in_flight.iter().copied().filter(overdue).collect();
            overdue.iter().for_each(|sent| self.on_timeout(sent, now));
        }
        if went_back || self.wake_at.is_some_and(|wake_at| now > wake_at) {
            self.renewal_attempts = None;
        }
        let over = went_back || self.session && self.in_flight.iter().any(overdue);
        self.in_flight.retain(|sent| !overdue(sent));
        let answers = op
            .and_then(|op| self.in_flight.iter().position(|sent| sent.op == op))
            .map(|at| self.in_flight.swap_remove(at));
        if answers.is_some_and(|sent| !Class::of(sent.request).is_cleanup()) {
            self.wait.request_ended();
        }
        Before { held, highest, answers, over, went_back }
    }

    /// Checks how `input` changed the machine's state, and returns its new `held()`.
    pub(crate) fn after(
        &mut self,
        now: Micros,
        input: &AnyInput,
        before: &Before,
        machine: &dyn Machine,
        coverage: &mut Coverage,
    ) -> Result<Option<Held>, Violation> {
        self.now = now;
        let held = machine.held(Instant::from_micros(now));
        let highest = machine.highest_token();
        self.highest = highest;
        require(highest >= before.highest.max(held.map(|held| held.token)), "S13", || {
            format!("the highest token seen is {highest:?}, with {held:?}, after {before:?}")
        })?;
        if held.is_some() {
            let older = machine.held(Instant::from_micros(now.saturating_sub(1)));
            require(older.is_none(), "S23", || {
                format!("held at a time before the last input at {now}: {older:?}")
            })?;
        }
        if before.went_back {
            require(held.is_none(), "S23", || {
                format!("still held after the clock went back: {held:?}")
            })?;
        }
        if before.went_back {
            self.wait.clock_went_back();
        }
        self.drained = false;
        self.note_loss(before, input, held);
        if let AnyInput::Answered { answer, .. } = input
            && let Some(nonce) = answer.granted_nonce()
        {
            self.releases.on_possible_late_effect(nonce);
        }
        let mut may_shorten = false;
        match *input {
            AnyInput::Acquire { wait, .. } if self.stage == Stage::Closed => self.begin(wait),
            AnyInput::Acquire { .. } | AnyInput::Hint | AnyInput::Tick | AnyInput::Election(_) => {
                if *input == AnyInput::Hint {
                    self.backoff.hint();
                }
                require_unchanged(before, held, "S27", "an input that is not a reply")?;
            }
            AnyInput::Release | AnyInput::Cancel => {
                require(held.is_none(), "D4", || "still held after the release".into())?;
                if before.held.is_some() && !before.went_back {
                    self.app_released = true;
                    if let Some(nonce) = self.nonce() {
                        self.releases.app_releases(nonce, before.held, now);
                    }
                    coverage.note(Covered::ReleasedByApp);
                    if self.has_in_flight(Request::renews) {
                        coverage.note(Covered::ReleasedDuringRenewal);
                    }
                } else if self.stage == Stage::Waiting {
                    self.wait.cancel();
                    if self.has_in_flight(Request::acquires) {
                        coverage.note(Covered::CancelledInFlight);
                    }
                }
            }
            AnyInput::SessionLost { nonce } => {
                self.in_flight.retain(|sent| sent.request.nonce() != nonce);
                self.releases.session_lost(nonce);
                self.unknown_sessions.retain(|session| *session != nonce);
                self.backoff.clear();
                self.wait.request_ended();
                self.leftovers[0].confirm_absent(nonce);
                if before.held.is_some() && self.nonce() == Some(nonce) {
                    require(held.is_none(), "S10", || "held without its session".into())?;
                } else {
                    require_unchanged(before, held, "S6", "the end of another session")?;
                }
            }
            AnyInput::Failed { failure, .. } => self.failed(before, failure, held)?,
            AnyInput::Answered { op, answer: Answer::Store { reply, as_of } } => {
                may_shorten = self.on_store_reply(before, op, reply, as_of, held, coverage)?;
            }
            AnyInput::Answered { op, answer: Answer::Node(reply) } => {
                may_shorten = self.on_node_reply(before, op, reply, held, coverage)?;
            }
        }
        if let (Some(grant), Some(Basis::Term { until })) =
            (&self.grant, held.map(|held| held.basis))
        {
            let until = until.as_micros();
            let earlier = grant.until.is_some_and(|last| until < last);
            require(!earlier || may_shorten || self.clock_distrusted, "S4", || {
                format!("the deadline went from {:?} back to {until}", grant.until)
            })?;
            let moved = grant.until.is_some_and(|last| until != last);
            require(!moved || self.stage != Stage::Stopping, "S4", || {
                format!("the deadline moved from {:?} to {until} after `Stopping`", grant.until)
            })?;
            self.grant = Some(Grant { until: Some(until), ..*grant });
        }
        if let (Some(Basis::Session { last_ok }), Some(Basis::Session { last_ok: last })) =
            (held.map(|held| held.basis), before.held.map(|held| held.basis))
        {
            require(last_ok >= last, "S4", || format!("{last:?} went back to {last_ok:?}"))?;
        }
        if self.stage == Stage::Acquired && self.last_ttl.is_some_and(|ttl| ttl < self.ttl) {
            self.backoff.allow_early_retry();
        }
        self.check_held(now, held)?;
        self.held = held;
        Ok(held)
    }

    /// Checks that a held lease has a grant, that grant's token, and a justified deadline.
    pub(crate) fn check_held(&self, now: Micros, held: Option<Held>) -> Result<(), Violation> {
        let Some(held) = held else { return Ok(()) };
        require(!matches!(self.stage, Stage::Over | Stage::Closed), "S5", || {
            format!("held again after the end of generation {}: {held:?}", self.generation)
        })?;
        require(!self.app_released, "S5", || "held after the release".into())?;
        let Some(grant) = self.grant else {
            return require(false, "S6", || format!("held without a grant: {held:?}"));
        };
        require(held.token == grant.token, "S14", || {
            format!("token {} where {} was granted", held.token, grant.token)
        })?;
        let (Basis::Term { until: basis_time } | Basis::Session { last_ok: basis_time }) =
            held.basis
        else {
            return require(false, "S3", || format!("an unknown basis {:?}", held.basis));
        };
        if matches!(held.basis, Basis::Term { .. }) {
            require(!self.session, "S10", || "a session lease has a TTL deadline".into())?;
            require(basis_time.as_micros() > now, "S21", || {
                format!("held at {now}, after its deadline {}", basis_time.as_micros())
            })?;
        }
        let justified = self.justified.filter(|(nonce, _)| *nonce == grant.nonce).map(|(_, at)| at);
        let exempt = self.clock_distrusted || self.outcomes_only;
        require(exempt || Some(basis_time.as_micros()) <= justified, "S3", || {
            format!(
                "the lease's basis is {}, but the replies justify at most {justified:?}",
                basis_time.as_micros()
            )
        })
    }

    fn begin(&mut self, wait: Wait) {
        // Cleanups of the previous generation's late grants continue in this one.
        self.in_flight.retain(|sent| Class::of(sent.request).is_cleanup());
        self.generation += 1;
        self.stage = Stage::Waiting;
        self.app_released = false;
        self.clock_distrusted = false;
        self.grant = None;
        self.last_ttl = None;
        self.ttl_is_ambiguous = false;
        self.renewals_failed = 0;
        self.recoveries = 0;
        self.at_risk = false;
        self.held = None;
        self.loss_reasons.clear();
        self.wait = WaitState::new(wait, self.now);
        self.backoff.begin();
    }

    fn failed(
        &mut self,
        before: &Before,
        failure: Failure,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        let Some(sent) = before.answers else {
            return require_unchanged(before, held, "S6", "a late failure");
        };
        let now = self.now;
        if let Failure::Refused { permanent: true, .. } = failure {
            self.wait.may_give_up();
        }
        if Class::of(sent.request).is_cleanup() {
            self.releases.failed(sent.site, sent.op, sent.request, failure, now);
        } else if self.awaits(&sent, before) && matches!(sent.request, Request::Store(_)) {
            if failure == Failure::Unknown {
                self.mark_session_unknown(sent.request.nonce());
            }
            self.backoff.failed(sent.request, now, failure, before.held.is_some());
            if self.stage == Stage::Waiting && before.held.is_none() && sent.request.acquires() {
                if failure != Failure::Unknown {
                    self.wait.definite_answer();
                }
                if let Failure::Refused { permanent: true, .. } = failure {
                    self.wait.permanent_refusal();
                }
            }
        }
        let sets_ttl = sent.request.acquires() || sent.request.renews();
        if sets_ttl && self.session && failure == Failure::Unknown {
            return require(held.is_none(), "S10", || {
                "held on a session in an unknown state".into()
            });
        }
        let late = self.votes.fail(&sent) && matches!(sent.request, Request::Node(_));
        if sent.request.renews() {
            self.renewals_failed += 1;
        }
        if failure != Failure::Unknown {
            self.leftovers[sent.site].had_no_effect(sent.op, late);
        }
        if let Failure::Refused { .. } = failure {
            self.renewal_attempts = None;
        }
        require_unchanged(before, held, "S11", "a failure")
    }

    /// Records that `sent` has timed out.
    fn on_timeout(&mut self, sent: &Sent, now: Micros) {
        self.votes.fail(sent);
        if sent.request.renews() {
            self.renewals_failed += 1;
        }
        let class = Class::of(sent.request);
        if class.is_cleanup() {
            self.releases.failed(sent.site, sent.op, sent.request, Failure::Unknown, now);
            return;
        }
        self.wait.request_ended();
        let nonce = sent.request.nonce();
        let continues = match self.held {
            Some(Held { basis: Basis::Term { until }, .. }) => {
                until.as_micros().saturating_sub(self.grace) > now
            }
            Some(_) => true,
            None => {
                sent.request.acquires() && self.stage == Stage::Waiting && !self.wait.is_over(now)
            }
        };
        let mine = self.held.map_or(self.last_nonce, |_| self.nonce()) == Some(nonce);
        if class == Class::SetsTtl && continues && mine && !self.app_released {
            self.mark_session_unknown(nonce);
            if let Request::Store(_) = sent.request {
                self.backoff.failed(sent.request, now, Failure::Unknown, false);
            }
        }
    }

    /// Returns whether the machine is known to still need the reply to `sent`.
    fn awaits(&self, sent: &Sent, before: &Before) -> bool {
        let nonce = sent.request.nonce();
        if before.held.is_some() {
            let useful = self.session || self.could_extend(before);
            return sent.request.renews() && self.nonce() == Some(nonce) && useful;
        }
        let waiting = self.stage == Stage::Waiting && self.grant.is_none();
        if !waiting || self.wait.is_over(self.now) || self.last_nonce != Some(nonce) {
            return false;
        }
        if !matches!(Class::of(sent.request), Class::SetsTtl | Class::Claim) {
            return false;
        }
        // The machine may have abandoned a queue entry whose TTL has run out.
        let kept = self.justified.is_some_and(|(known, at)| known == nonce && self.now < at);
        sent.request.acquires() || kept && !self.ttl_is_ambiguous
    }

    /// On a session store, records that the session of `nonce` must not be used again.
    fn mark_session_unknown(&mut self, nonce: Nonce) {
        if self.session {
            self.unknown_sessions.push(nonce);
        }
    }

    /// If this input ended the lease, records which loss reasons are correct.
    fn note_loss(&mut self, before: &Before, input: &AnyInput, held: Option<Held>) {
        let last = self.held.take();
        let (Some(last), None) = (last, held) else { return };
        let timed = matches!(last.basis, Basis::Term { .. });
        self.loss_reasons = match *input {
            _ if before.went_back => vec![LossReason::ClockWentBack],
            _ if before.held.is_none() && timed => vec![LossReason::Expired],
            _ if before.held.is_none() => vec![LossReason::Expired, LossReason::SessionUnknown],
            AnyInput::SessionLost { .. } => vec![LossReason::SessionLost],
            AnyInput::Answered {
                answer:
                    Answer::Store { reply: Reply::Gone, .. }
                    | Answer::Node(NodeReply::Gone | NodeReply::Locked { .. } | NodeReply::Busy { .. }),
                ..
            } => vec![LossReason::Gone],
            // A renewal granted a shorter TTL, which has already run out.
            _ if timed => vec![LossReason::Expired],
            _ => vec![LossReason::SessionUnknown],
        };
    }

    /// Returns whether the grace period has not started, so that a renewal can still extend the
    /// lease.
    fn could_extend(&self, before: &Before) -> bool {
        until(before.held).is_some_and(|until| until.saturating_sub(self.grace) > self.now)
    }

    /// Records a grant or queue entry for a request that has ended. It needs a cleanup unless its
    /// attempt is still active.
    fn on_late_grant(
        &mut self,
        op: OpId,
        nonce: Nonce,
        ttl: Option<Duration>,
        coverage: &mut Coverage,
    ) {
        if op.instance != self.instance {
            return;
        }
        let known = self.recent_acquires[op.sequence as usize % self.recent_acquires.len()];
        let Some((_, site, sent)) = known.filter(|(known, ..)| *known == op) else {
            // The request is no longer in the ring, so its site is unknown.
            self.leftovers.iter_mut().for_each(|leftovers| leftovers.may_clean_up(nonce));
            return;
        };
        if self.has_abandoned(nonce) {
            self.leftovers[site].open(op, nonce);
        }
        if ttl.is_some_and(|ttl| self.now >= sent + self.deductions.usable(ttl)) {
            coverage.note(Covered::GrantedTooLate);
        }
    }

    fn granted(
        &mut self,
        nonce: Nonce,
        token: Token,
        highest: Option<Token>,
        coverage: &mut Coverage,
    ) {
        self.backoff.clear();
        self.regressed = highest.filter(|highest| token <= *highest).map(|_| token);
        if self.send_count > 1 {
            coverage.note(Covered::LostReplyResolved);
        }
        self.grant = Some(Grant { nonce, token, until: None });
        self.renewal_attempts = None;
        self.renewals_failed = 0;
    }

    /// Allows a deadline up to the send time plus the usable part of `ttl` (D1).
    fn justify(&mut self, nonce: Nonce, sent_at: Micros, ttl: Duration) {
        self.last_ttl = Some(ttl);
        if self.deductions.usable(ttl) <= self.grace {
            self.wait.may_give_up();
        }
        self.raise(nonce, sent_at + self.deductions.usable(ttl));
    }

    fn justify_session(&mut self, nonce: Nonce, sent_at: Micros) {
        self.raise(nonce, sent_at);
    }

    fn raise(&mut self, nonce: Nonce, to: Micros) {
        self.justified = match self.justified {
            Some((known, at)) if known == nonce => Some((nonce, at.max(to))),
            // A reply for an abandoned attempt justifies no deadline.
            Some(known) if self.last_nonce != Some(nonce) => Some(known),
            Some(_) | None => Some((nonce, to)),
        };
    }

    /// Counts a granted TTL that is unusable, or differs from the requested one.
    fn note_granted_ttl(&self, ttl: Duration, coverage: &mut Coverage) {
        if self.deductions.usable(ttl) == 0 {
            coverage.note(Covered::TtlUnusable);
        } else if ttl > self.ttl {
            coverage.note(Covered::TtlLonger);
        } else if ttl < self.ttl {
            coverage.note(Covered::TtlShorter);
        }
    }

    /// Returns whether any site has needed more cleanups than the machine must remember.
    fn has_overflowed(&mut self) -> bool {
        let releases = &self.releases;
        let over = |(site, leftovers): (_, &mut Leftovers)| {
            leftovers.has_overflowed(releases.pending_at(site))
        };
        // No short circuit: the call also updates each site's flag.
        self.leftovers.iter_mut().enumerate().map(over).fold(false, |any, one| any | one)
    }

    fn check_no_leftovers(&mut self) -> Result<(), Violation> {
        self.releases.closed();
        let max_lifetime = self.deductions.max_lifetime(self.ttl);
        self.leftovers.iter_mut().try_for_each(|leftovers| leftovers.close(self.now, max_lifetime))
    }
}

fn until(held: Option<Held>) -> Option<Micros> {
    match held?.basis {
        Basis::Term { until } => Some(until.as_micros()),
        _ => None,
    }
}

/// Checks that the input did not change `held()`, unless the time alone ended the lease.
fn require_unchanged(
    before: &Before,
    held: Option<Held>,
    invariant: &'static str,
    what: &str,
) -> Result<(), Violation> {
    require(before.held == held || before.over && held.is_none(), invariant, || {
        format!("{what} changed `held()` from {:?} to {held:?}", before.held)
    })
}
