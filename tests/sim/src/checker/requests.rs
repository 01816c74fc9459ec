//! What a machine asks, and how it takes a store's answers.

use super::*;
use tenure_core::{NodeRequest, Promise};

/// Requests of which at most one is in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    Establishes,
    Claims,
    Watches,
    Undoes,
    Unanswered,
}

impl Class {
    pub(super) fn is_undoing(self) -> bool {
        self == Self::Undoes
    }

    pub(super) fn of(ask: Ask) -> Self {
        match ask {
            Ask::Node(NodeRequest::Release { .. })
            | Ask::Store(RequestKind::Release { .. } | RequestKind::Disconnect { .. }) => {
                Self::Undoes
            }
            Ask::Node(_)
            | Ask::Store(
                RequestKind::Acquire { .. }
                | RequestKind::Enqueue { .. }
                | RequestKind::Renew { .. },
            ) => Self::Establishes,
            Ask::Store(RequestKind::Claim { .. }) => Self::Claims,
            Ask::Store(RequestKind::Watch { .. }) => Self::Watches,
            Ask::Store(_) => Self::Unanswered,
        }
    }
}

impl Ledger {
    /// Returns whether the reply may have shortened the deadline.
    pub(super) fn replied(
        &mut self,
        before: &Before,
        op: OpId,
        reply: Reply,
        as_of: Option<Instant>,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<bool, Violation> {
        let Some(sent) = before.answers else {
            self.late(before, op, reply, held, coverage)?;
            return Ok(false);
        };
        let Ask::Store(kind) = sent.ask else { return Ok(false) };
        let nonce = kind.nonce();
        let sent_at = as_of.map_or(sent.at, |as_of| as_of.as_micros().min(sent.at));
        if Class::of(sent.ask) == Class::Undoes && matches!(reply, Reply::Released | Reply::Gone) {
            self.dues[0].acknowledge(nonce);
            self.undoing.acknowledged(0, op, sent.ask, reply == Reply::Gone, self.now);
            if !sent.ask.releases() {
                self.silent.retain(|silent| *silent != nonce);
            }
        }
        let awaited = self.awaits(&sent, before);
        match (kind, reply) {
            (
                RequestKind::Acquire { .. }
                | RequestKind::Enqueue { .. }
                | RequestKind::Claim { .. },
                Reply::Granted { nonce: named, token, promise },
            ) => {
                if named != nonce {
                    return self.strays(before, &sent, named, awaited, held).map(|()| false);
                }
                match promise {
                    // Handed on for a moment, of which too little is left: it may be claimed for a term.
                    Promise::Term(_) if Class::of(sent.ask) == Class::Claims && held.is_none() => {
                        return Ok(false);
                    }
                    Promise::Term(term) => {
                        self.weigh(term, coverage);
                        self.justify(nonce, sent_at, term);
                    }
                    Promise::Session => self.justify_session(nonce, sent_at),
                    _ => {}
                }
                if before.held.is_none() && held.is_some() {
                    self.granted(nonce, token, before.highest, coverage);
                    self.entered(held)?;
                } else if let (Promise::Term(term), true, None) = (promise, awaited, held)
                    && self.deductions.usable(term) <= self.grace
                {
                    self.patience.despair();
                }
            }
            (RequestKind::Enqueue { .. }, Reply::Enqueued { nonce: named, .. })
                if named != nonce =>
            {
                return self.strays(before, &sent, named, awaited, held).map(|()| false);
            }
            (RequestKind::Enqueue { .. }, Reply::Enqueued { term, retry_after, .. }) => {
                coverage.note(Seen::Enqueued);
                self.patience.busy();
                // A place that has ended when it is told of is given up at once; it may be as old as the
                // attempt (D2).
                let since = sent_at.min(self.first_asked);
                let lasts = since + self.deductions.usable(term) > self.now;
                if let (Some(longest), true, true) = (retry_after, awaited, lasts) {
                    self.pace.in_line(nonce, self.now, longest);
                }
                self.justify(nonce, sent_at, term);
            }
            (RequestKind::Renew { .. }, Reply::Renewed { term }) => {
                return self.renewed(before, &sent, sent_at, term, as_of.is_some(), held, coverage);
            }
            (RequestKind::Acquire { .. }, Reply::Busy { retry_after, holder }) => {
                coverage.note(Seen::Contended);
                self.patience.busy();
                if awaited {
                    self.patience.answer();
                    self.pace.busy(sent.ask, self.now, retry_after);
                    require(self.highest >= holder, "S13", || {
                        format!("told of token {holder:?}, but the highest is {:?}", self.highest)
                    })?;
                }
                self.dues[0].settle(sent.op, false);
            }
            (RequestKind::Claim { .. }, Reply::NotYet { retry_after }) => {
                coverage.note(Seen::NotYet);
                if awaited {
                    self.patience.answer();
                    match retry_after {
                        Some(longest) => self.pace.in_line(nonce, self.now, longest),
                        None => self.pace.busy(sent.ask, self.now, None),
                    }
                }
            }
            (RequestKind::Watch { .. }, Reply::Watching) => self.pace.hint(),
            (RequestKind::Renew { .. }, Reply::Gone) if before.held.is_some() => {
                self.dues[0].confirm(nonce);
                require(held.is_none(), "S5", || "held after the store said `Gone`".into())?;
            }
            (RequestKind::Renew { .. } | RequestKind::Claim { .. }, Reply::Gone) => {
                if self.stage == Stage::Waiting {
                    coverage.note(Seen::PlaceLost);
                    let undoes = |sent: &Sent| Class::of(sent.ask).is_undoing();
                    self.in_flight.retain(|sent| sent.ask.nonce() != nonce || undoes(sent));
                    self.pace.forget();
                }
            }
            (RequestKind::Release { .. } | RequestKind::Disconnect { .. }, Reply::Released)
            | (RequestKind::Release { .. } | RequestKind::Disconnect { .. }, Reply::Gone) => {}
            (_, Reply::Released | Reply::Gone | Reply::Watching) => {
                self.brings_nothing(&sent, awaited);
                if awaited && (sent.ask.takes() || sent.ask.renews()) {
                    self.falls_silent(nonce);
                }
            }
            // Not an answer to what was asked: as good as none.
            _ if self.session && (sent.ask.takes() || sent.ask.renews()) => {
                require(held.is_none(), "S10", || format!("held after {reply:?} to {kind:?}"))?;
                if awaited {
                    self.falls_silent(nonce);
                }
            }
            _ => {
                same(before, held, "S11", "an answer to something else")?;
                self.brings_nothing(&sent, awaited);
            }
        }
        Ok(false)
    }

    /// A grant that names another attempt answers nothing, and is released if nobody wants it (S7).
    pub(super) fn strays(
        &mut self,
        before: &Before,
        sent: &Sent,
        named: Nonce,
        awaited: bool,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        same(before, held, "S6", "a grant that names another attempt")?;
        self.dues[sent.site].suspect(named);
        self.brings_nothing(sent, awaited);
        Ok(())
    }

    /// The answer to `sent` is none.
    pub(super) fn brings_nothing(&mut self, sent: &Sent, awaited: bool) {
        if Class::of(sent.ask).is_undoing() {
            self.undoing.failed(sent.site, sent.op, sent.ask, Failure::Unknown, self.now);
        } else if awaited && matches!(sent.ask, Ask::Store(_)) {
            self.pace.failed(sent.ask, self.now, Failure::Unknown, false);
        }
    }

    /// The lease is entered with time to use it, before its end is warned of.
    pub(super) fn entered(&self, held: Option<Held>) -> Result<(), Violation> {
        let warned = until(held).is_some_and(|until| until.saturating_sub(self.grace) <= self.now);
        require(!warned, "S21", || format!("entered at {}, to be left at once: {held:?}", self.now))
    }

    /// Half of what there is of a term before its end is warned of.
    pub(super) fn spendable(&self, term: Duration) -> Micros {
        self.deductions.usable(term).saturating_sub(self.grace) / 2
    }

    #[expect(clippy::too_many_arguments, reason = "all of it is about this one answer")]
    fn renewed(
        &mut self,
        before: &Before,
        sent: &Sent,
        sent_at: Micros,
        term: Duration,
        shared: bool,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<bool, Violation> {
        let nonce = sent.ask.nonce();
        self.last_renewed = self.last_renewed.max(sent.op.sequence);
        let awaited = self.awaits(sent, before);
        if awaited {
            let reckoned = if self.session { self.term } else { term };
            // A place is warned of by nobody.
            let held = before.held.is_some();
            let spendable = if held { self.spendable(reckoned) } else { Micros::MAX };
            self.pace.renewed(sent.ask, self.now, sent_at, reckoned, spendable);
            self.at_risk = false;
        }
        if self.session {
            self.justify_session(nonce, sent_at);
            return Ok(false);
        }
        let either = std::mem::take(&mut self.either_term) && before.held.is_some();
        let shorter = self.last_term.is_some_and(|last| term < last);
        self.weigh(term, coverage);
        self.justify(nonce, sent_at, term);
        if shorter && awaited && before.held.is_none() {
            // A place is kept no longer than the store says now.
            self.justified = Some((nonce, sent_at + self.deductions.usable(term)));
        }
        coverage.note(Seen::Renewed);
        if std::mem::take(&mut self.renewals_failed) > 0 {
            coverage.note(Seen::RenewalRetried);
        }
        let deserved = sent_at + self.deductions.usable(term);
        let in_full = term >= self.term && !shared;
        self.probes = (in_full && self.could_extend(before)).then_some(0);
        if either {
            // Whether this term is the shorter one cannot be seen from here.
            let least = until(before.held).map(|until| until.min(deserved));
            let counts = self.could_extend(before) && deserved > self.now;
            require(!counts || until(held) >= least, "L2", || {
                format!("a renewal good for {deserved} left {held:?}")
            })?;
            return Ok(true);
        }
        if shorter && before.held.is_some() {
            coverage.note(Seen::TermShortened);
            let bound = until(held) <= Some(deserved);
            require(!self.could_extend(before) || bound, "S4", || {
                format!("a term shortened to {deserved} left {held:?}")
            })?;
            return Ok(true);
        }
        // One that was as good as over when it came saves nothing.
        let counts = self.could_extend(before) && deserved > self.now;
        require(!counts || until(held) >= Some(deserved), "L2", || {
            format!("a renewal good for {deserved} left {held:?}")
        })?;
        Ok(false)
    }

    /// An answer to a request that is over.
    fn late(
        &mut self,
        before: &Before,
        op: OpId,
        reply: Reply,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match reply {
            Reply::Granted { nonce, promise, .. } => {
                let term = if let Promise::Term(term) = promise { Some(term) } else { None };
                self.left_over(op, nonce, term, coverage);
                coverage.note(if self.nonce() == Some(nonce) {
                    Seen::DuplicateGrant
                } else {
                    Seen::LateGrant
                });
                return same(before, held, "S7", "a late grant");
            }
            Reply::Enqueued { nonce, .. } => self.left_over(op, nonce, None, coverage),
            Reply::Renewed { .. } if op.instance == self.instance => {
                self.late_renewal(op, coverage)
            }
            _ => {}
        }
        same(before, held, "S6", "an answer to a request that is over")
    }

    pub(super) fn late_renewal(&self, op: OpId, coverage: &mut Coverage) {
        if op.sequence < self.last_renewed {
            coverage.note(Seen::RenewalOvertaken);
        }
        if matches!(self.stage, Stage::Over | Stage::Closed) {
            coverage.note(Seen::RenewedAfterLoss);
        }
    }

    pub(super) fn requested(
        &mut self,
        site: usize,
        op: OpId,
        ask: Ask,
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
        let nonce = ask.nonce();
        let class = Class::of(ask);
        let holds = held.is_some() && self.nonce() == Some(nonce);
        // By a node that was away for longer than a term.
        let regains = holds && ask.takes();
        require(respond_by > self.now || class == Class::Unanswered, "C3", || {
            format!("{ask:?} is to be answered by {respond_by}, at {}", self.now)
        })?;
        match class {
            Class::Undoes => {
                require(!holds, "S29", || format!("{ask:?} while that lease is held"))?;
                self.undoes(site, op, ask)?;
            }
            Class::Establishes | Class::Claims | Class::Watches => {
                let given_up = class != Class::Watches && self.dues[site].is_undone(nonce);
                require(!given_up, "S12", || format!("{ask:?} of an attempt that was given up"))?;
                require(!matches!(self.stage, Stage::Over | Stage::Closed), "S5", || {
                    format!("{ask:?} after the end of generation {}", self.generation)
                })?;
                require(!self.silent.contains(&nonce), "S10", || {
                    format!("{ask:?} on a session that fell silent")
                })?;
                self.one_in_flight(site, ask, class)?;
                // Of a quorum, what its nodes cannot see: only the pace of what was renewed.
                if class != Class::Watches && (site == 0 || matches!(ask, Ask::Store(_))) {
                    self.pace.asks(ask, self.now)?;
                }
                if regains {
                    self.offers_its_own(ask, held)?;
                } else {
                    self.above_every_counter(site, ask)?;
                }
            }
            Class::Unanswered => {}
        }
        if ask.renews() {
            let another = self.votes.begin_renewal(nonce, self.now);
            self.probes = self.probes.map(|probes| probes + u32::from(another));
            require(self.stage != Stage::Stopping, "S5", || "renews after `Stopping`".into())?;
        }
        if let (
            Ask::Store(RequestKind::Renew { term, .. })
            | Ask::Node(NodeRequest::Renew { term, .. }),
            Some(grant),
            true,
        ) = (ask, &mut self.grant, holds)
        {
            // D4: the store may take it as the new term, though a longer one was granted before.
            let effect = self.now + self.deductions.usable(term);
            grant.until = grant.until.map(|until| until.min(effect));
            let effect =
                if let Ask::Node(_) = ask { self.votes.shorten(site, effect) } else { effect };
            self.justified = self.justified.map(|(nonce, at)| (nonce, at.min(effect)));
        }
        if let (Ask::Store(RequestKind::Renew { term, .. }), None) = (ask, &self.grant) {
            // So does a place's, where it was more: then its grant counts from the term asked for.
            self.either_term |= self.last_term.is_some_and(|last| last > term);
        }
        if let (Ask::Node(NodeRequest::Lock { nonce, guess, .. }), false) = (ask, regains) {
            match &mut self.offered {
                Some((last, token, sites)) if (*last, *token) == (nonce, guess) => sites.push(site),
                offered => *offered = Some((nonce, guess, vec![site])),
            }
        }
        if ask.takes() && !regains {
            if self.last_nonce != Some(nonce) {
                self.last_nonce = Some(nonce);
                self.first_asked = self.now;
                self.asked = 0;
                self.votes.begin(nonce);
            }
            self.asks_again()?;
            self.votes.begin_lock(site, self.now);
            self.asked += u32::from(site == 0);
        }
        if ask.takes() {
            self.dues[site].open(op, nonce);
            self.taking[op.sequence as usize % self.taking.len()] = Some((op, site, self.now));
        }
        if let Ask::Store(RequestKind::Acquire { block: true, .. }) = ask {
            // No answer is one, too.
            self.patience.busy();
        }
        if let Ask::Store(RequestKind::Watch { .. }) = ask {
            require(self.watched.is_none_or(|watched| watched == nonce), "S7", || {
                format!("{ask:?}, with another watch left behind")
            })?;
            self.watched = Some(nonce);
        }
        if let Ask::Store(RequestKind::Unwatch { .. }) = ask {
            self.watched.take_if(|watched| *watched == nonce);
            self.in_flight.retain(|sent| Class::of(sent.ask) != Class::Watches);
        }
        self.in_flight.push(Sent { op, site, ask, at: self.now, respond_by });
        Ok(())
    }

    /// A node accepts a token only above its counter, and every one of them may be needed. What one was
    /// offered, the others are offered, too, but none of them twice.
    fn above_every_counter(&self, site: usize, ask: Ask) -> Result<(), Violation> {
        let Ask::Node(NodeRequest::Lock { nonce, guess: token, .. }) = ask else { return Ok(()) };
        let goes_on = self.offered.as_ref().is_some_and(|(last, offered, sites)| {
            (*last, *offered) == (nonce, token) && !sites.contains(&site)
        });
        require(self.counter < Some(token) || goes_on || token == Token::MAX, "S13", || {
            format!("offers token {token}, though a node is at {:?}", self.counter)
        })
    }

    /// A node that gets the lock back learns the token that it missed.
    fn offers_its_own(&self, ask: Ask, held: Option<Held>) -> Result<(), Violation> {
        let Ask::Node(NodeRequest::Lock { guess, .. }) = ask else { return Ok(()) };
        require(held.is_some_and(|held| held.token == guess), "S13", || {
            format!("offers token {guess} for what is held as {held:?}")
        })
    }

    fn undoes(&mut self, site: usize, op: OpId, ask: Ask) -> Result<(), Violation> {
        let nonce = ask.nonce();
        let on_its_session = self.session && ask.releases() && !self.is_overflown();
        if on_its_session {
            let mine = |sent: &&Sent| sent.ask.nonce() == nonce;
            let unread = self
                .in_flight
                .iter()
                .filter(mine)
                .find(|sent| sent.ask.takes() || sent.ask.renews() && !self.gave_back);
            require(unread.is_none() && !self.silent.contains(&nonce), "S10", || {
                format!("{ask:?} on a session on which {unread:?} brought no answer")
            })?;
        }
        self.undoing.sends(site, op, ask, self.now)?;
        self.dues[site].undo(nonce, self.now);
        Ok(())
    }

    /// An attempt without an answer is asked for again while half of what could be left of it is (L7).
    fn asks_again(&self) -> Result<(), Violation> {
        let Some(planned) = self.planned.map(|planned| planned.min(self.now)) else {
            return Ok(());
        };
        let half = self.deductions.usable(self.term) / 2;
        require(planned.saturating_sub(self.first_asked) < half.max(1), "L7", || {
            format!("asks again at {planned} for what it asked for at {}", self.first_asked)
        })
    }

    /// An answer to a second one could not be told from an answer to the first. Those of an attempt
    /// that was given up are withdrawn with it, and those of a quorum's last round with that.
    fn one_in_flight(&mut self, site: usize, ask: Ask, class: Class) -> Result<(), Violation> {
        let now = self.now;
        let alike = |sent: &Sent| sent.site == site && Class::of(sent.ask) == class;
        if let Ask::Node(_) = ask {
            self.in_flight.retain(|sent| !alike(sent) || sent.at == now);
        }
        let second =
            self.in_flight.iter().find(|sent| alike(sent) && sent.ask.nonce() == ask.nonce());
        require(second.is_none(), "C2", || format!("{ask:?} is in flight beside {second:?}"))
    }
}
