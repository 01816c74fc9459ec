//! One machine's conduct, judged from outside: what it was told, what it said, what it claims.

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

/// The books kept on one machine, from its creation to its crash.
#[derive(Debug)]
pub(crate) struct Checker {
    instance: u32,
    deductions: Deductions,
    grace: Micros,
    outcomes_only: bool,
    session: bool,
    now: Micros,
    generation: u32,
    sequence: u32,
    stage: Stage,
    /// The application gave a lease back that was held.
    app_released: bool,
    wait: WaitState,
    backoff: Backoff,
    releases: Releases,
    /// Why what was held is lost, where it is and was not told.
    loss_reasons: Vec<LossReason>,
    /// Sessions of which nothing is known since a request on them brought no answer (S10).
    unknown_sessions: Vec<Nonce>,
    /// The watch that was asked for and not ended.
    watched: Option<Nonce>,
    /// The highest counter that a node has told.
    counter: Option<Token>,
    /// The last attempt at the nodes, the token that it offered, and to which of them.
    offered: Option<(Nonce, Token, Vec<usize>)>,
    highest: Option<Token>,
    /// What is claimed since the last input.
    held: Option<Held>,
    /// The clock went back unseen, so nothing is proven about deadlines until the next generation.
    clock_distrusted: bool,
    grant: Option<Grant>,
    last_nonce: Option<Nonce>,
    /// When it was first asked for.
    first_sent_at: Micros,
    /// S3: per nonce, the latest deadline that an answered request can justify.
    justified: Option<(Nonce, Micros)>,
    last_ttl: Option<Duration>,
    /// Or the term that was asked for, of a place.
    ttl_is_ambiguous: bool,
    /// The last grant's token, if it did not exceed the highest seen before, until that is told.
    regressed: Option<Token>,
    in_flight: Vec<Sent>,
    /// Where and when the last requests that may take the lock were sent.
    recent_acquires: [Option<(OpId, usize, Micros)>; 64],
    last_renewed: u32,
    /// How often the last attempt was asked for.
    send_count: u32,
    /// What may be left at each site.
    leftovers: Vec<Leftovers>,
    votes: Votes,
    /// Renewals sent since the last good one, where none of them had to be late (D7).
    renewal_attempts: Option<u32>,
    wake_at: Option<Micros>,
    /// What it plans for later it does at this instant at the earliest, as far as that is known.
    planned_wake: Option<Micros>,
    drained: bool,
    ttl: Duration,
    renewals_failed: u32,
    recoveries: u32,
    /// No renewal has succeeded since the last alarm.
    at_risk: bool,
    first_of_drain: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Closed,
    Waiting,
    Acquired,
    AtRisk,
    Stopping,
    Over,
}

#[derive(Clone, Copy, Debug)]
struct Grant {
    nonce: Nonce,
    token: Token,
    until: Option<Micros>,
}

#[derive(Clone, Copy, Debug)]
struct Sent {
    op: OpId,
    site: usize,
    request: Request,
    at: Micros,
    respond_by: Micros,
}

/// What a machine claimed right before an input, at the input's own instant.
#[derive(Debug)]
pub(crate) struct Before {
    held: Option<Held>,
    highest: Option<Token>,
    /// The request that the input answers, if it was still outstanding.
    answers: Option<Sent>,
    /// The input's instant alone is enough to end what is held.
    over: bool,
    went_back: bool,
}

impl Checker {
    pub(crate) fn new(instance: u32, plan: &ClientPlan, kind: Kind) -> Self {
        // Of its three, a quorum may keep one for a node that was silent when the round was decided.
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
            ttl: plan.config.term(),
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

    /// The application was told that it has the lease, and not yet that it has not.
    pub(crate) fn app_holds(&self) -> bool {
        matches!(self.stage, Stage::Acquired | Stage::AtRisk | Stage::Stopping)
    }

    /// The attempt that the present holding rests on.
    pub(crate) fn nonce(&self) -> Option<Nonce> {
        self.grant.map(|grant| grant.nonce)
    }

    /// Nobody waits for `nonce` any more.
    pub(crate) fn has_abandoned(&self, nonce: Nonce) -> bool {
        self.last_nonce != Some(nonce) || matches!(self.stage, Stage::Over | Stage::Closed)
    }

    /// A request in flight that may be granted the lock, for another attempt than `nonce`.
    pub(crate) fn op_of_other_attempt(&self, site: usize, nonce: Nonce) -> Option<OpId> {
        let may = |sent: &&Sent| sent.request.acquires() || Class::of(sent.request) == Class::Claim;
        let other = |sent: &&Sent| sent.site == site && sent.request.nonce() != nonce;
        self.in_flight.iter().filter(may).find(other).map(|sent| sent.op)
    }

    fn has_in_flight(&self, what: impl Fn(&Request) -> bool) -> bool {
        self.in_flight.iter().any(|sent| what(&sent.request))
    }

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
        self.planned_wake = self.wake_at.filter(|_| self.drained);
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

    /// Judges what one `handle` did to what is claimed.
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
                format!("a reading from before {now} is believed: {older:?}")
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
                require_unchanged(before, held, "S27", "what grants nothing")?;
            }
            AnyInput::Release | AnyInput::Cancel => {
                require(held.is_none(), "D4", || "still held after it was given back".into())?;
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
        self.check_held(now, held)?;
        self.held = held;
        Ok(held)
    }

    /// What must be true of a claim at any moment.
    pub(crate) fn check_held(&self, now: Micros, held: Option<Held>) -> Result<(), Violation> {
        let Some(held) = held else { return Ok(()) };
        require(!matches!(self.stage, Stage::Over | Stage::Closed), "S5", || {
            format!("held again after the end of generation {}: {held:?}", self.generation)
        })?;
        require(!self.app_released, "S5", || "held after it was given back".into())?;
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
            require(!self.session, "S10", || "a term without one that a store promised".into())?;
            require(basis_time.as_micros() > now, "S21", || {
                format!("held at {now}, after its deadline {}", basis_time.as_micros())
            })?;
        }
        let justified = self.justified.filter(|(nonce, _)| *nonce == grant.nonce).map(|(_, at)| at);
        let exempt = self.clock_distrusted || self.outcomes_only;
        require(exempt || Some(basis_time.as_micros()) <= justified, "S3", || {
            format!(
                "the holding rests on {}, but the requests answered justify no more than {justified:?}",
                basis_time.as_micros()
            )
        })
    }

    fn begin(&mut self, wait: Wait) {
        // What came too late for the last generation is undone in this one.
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
            return require_unchanged(before, held, "S6", "a failure of a request that is over");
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
            return require(held.is_none(), "S10", || "held on a session that fell silent".into());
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

    /// The time for an answer to `sent` is over.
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

    /// Whether the machine still waits for the answer to `sent`, as far as can be seen from outside.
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
        // A place that was kept too short may be gone.
        let kept = self.justified.is_some_and(|(known, at)| known == nonce && self.now < at);
        sent.request.acquires() || kept && !self.ttl_is_ambiguous
    }

    /// Nothing is known of a session any more on which a request brought no answer.
    fn mark_session_unknown(&mut self, nonce: Nonce) {
        if self.session {
            self.unknown_sessions.push(nonce);
        }
    }

    /// What was held is not held any more: by what it can have been lost.
    fn note_loss(&mut self, before: &Before, input: &AnyInput, held: Option<Held>) {
        let Some(last) = self.held.take().filter(|_| held.is_none()) else { return };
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
            // A shorter term, of which nothing is left.
            _ if timed => vec![LossReason::Expired],
            _ => vec![LossReason::SessionUnknown],
        };
    }

    /// Whether a renewal that succeeds right now must count.
    fn could_extend(&self, before: &Before) -> bool {
        until(before.held).is_some_and(|until| until.saturating_sub(self.grace) > self.now)
    }

    /// A grant or a place came that nothing waits for. The live attempt's own is not released.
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
            // Too old to tell where it came from.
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
            // An answer for an attempt that was given up justifies nothing.
            Some(known) if self.last_nonce != Some(nonce) => Some(known),
            Some(_) | None => Some((nonce, to)),
        };
    }

    /// Whether the term granted was more or less than what was asked for, or of no use.
    fn note_granted_ttl(&self, ttl: Duration, coverage: &mut Coverage) {
        if self.deductions.usable(ttl) == 0 {
            coverage.note(Covered::TtlUnusable);
        } else if ttl > self.ttl {
            coverage.note(Covered::TtlLonger);
        } else if ttl < self.ttl {
            coverage.note(Covered::TtlShorter);
        }
    }

    /// A machine remembers only so much of what it owes.
    fn has_overflowed(&mut self) -> bool {
        let releases = &self.releases;
        let over = |(site, leftovers): (_, &mut Leftovers)| {
            leftovers.has_overflowed(releases.pending_at(site))
        };
        // Each of them, since each takes note of it.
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

/// The input must not have changed what is claimed, unless time did.
fn require_unchanged(
    before: &Before,
    held: Option<Held>,
    invariant: &'static str,
    what: &str,
) -> Result<(), Violation> {
    require(before.held == held || before.over && held.is_none(), invariant, || {
        format!("{what} turned {:?} into {held:?}", before.held)
    })
}
