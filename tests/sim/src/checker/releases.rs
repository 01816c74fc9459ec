//! What a machine gives back to the store: until when it goes on, and what it says of it (L5, S10).

use super::{backoff::pause_after, *};
use crate::client::MOST_SITES;

/// What one machine has to undo, as far as it has begun to.
#[derive(Debug)]
pub(super) struct Undoing {
    term: Micros,
    /// L1: a term later than its release was sent, a lease is gone by itself.
    lapse: Micros,
    attempt: Micros,
    session: bool,
    /// Whether a refused release must be retried (L12).
    retry_refusals: bool,
    quorum: bool,
    majority: usize,
    sites: usize,
    /// The undo under way at each site.
    flying: [Option<(OpId, Nonce)>; MOST_SITES],
    owed: Vec<Owed>,
    /// Until then something may lapse that was sent by the old clock.
    shaken: Micros,
    asked: Option<Asked>,
}

#[derive(Clone, Copy, Debug)]
struct Owed {
    site: usize,
    nonce: Nonce,
    /// When it is gone by itself: at the earliest, and at the latest.
    lapses: (Micros, Micros),
    /// It is not sent again before, and must be by.
    rests: Micros,
    due: Micros,
    /// Nothing but the end of the session will do.
    disconnect: bool,
    disconnects: bool,
    /// The store has said that it is over; unless it is sent again.
    done: bool,
}

/// The release that the application asked for.
#[derive(Debug)]
struct Asked {
    nonce: Nonce,
    at: Micros,
    first: Option<Micros>,
    sent: [bool; MOST_SITES],
    acknowledged: [bool; MOST_SITES],
    /// The lease's deadline. A session has none that can be seen from outside.
    deadline: Option<Micros>,
    /// How many copies of the release may have reached each site.
    copies: [u32; MOST_SITES],
    /// The sites that answered `Gone` to the only copy, before the deadline.
    gone: [bool; MOST_SITES],
    /// It may have to be sent twice, or came to nothing with its session.
    disturbed: bool,
}

impl Undoing {
    pub(super) fn new(plan: &ClientPlan, kind: Kind) -> Self {
        let term = plan.config.term();
        Self {
            term: term.as_micros() as Micros,
            lapse: plan.deductions.lapse(term),
            attempt: plan.config.attempt_timeout().as_micros() as Micros,
            session: kind.is_session(),
            retry_refusals: plan.config.retry_refusals() && !kind.is_session(),
            quorum: kind.is_quorum(),
            majority: kind.majority(),
            sites: kind.sites(),
            flying: [None; MOST_SITES],
            owed: Vec::new(),
            shaken: 0,
            asked: None,
        }
    }

    /// The application gives back what it holds under `nonce`. That goes before any other.
    pub(super) fn asked_for(&mut self, nonce: Nonce, held: Option<Held>, now: Micros) {
        let deadline = match held.map(|held| held.basis) {
            Some(Basis::Term { until }) => Some(until.as_micros()),
            Some(_) | None => None,
        };
        self.asked = Some(Asked {
            nonce,
            at: now,
            first: None,
            sent: [false; MOST_SITES],
            acknowledged: [false; MOST_SITES],
            deadline,
            copies: [0; MOST_SITES],
            gone: [false; MOST_SITES],
            disturbed: false,
        });
        if !self.quorum && self.flying[0].take().is_some() {
            self.owed.iter_mut().for_each(|owed| owed.rests = 0);
        }
    }

    pub(super) fn sends(
        &mut self,
        site: usize,
        op: OpId,
        ask: Ask,
        now: Micros,
    ) -> Result<(), Violation> {
        let nonce = ask.nonce();
        self.flying[site] = Some((op, nonce));
        if let Some(asked) = self.asked.as_mut().filter(|asked| asked.nonce == nonce) {
            asked.first.get_or_insert(now);
            asked.sent[site] = true;
            asked.copies[site] += 1;
        }
        let disconnects = !ask.releases();
        let lapse = if disconnects { Micros::MAX } else { now + self.lapse };
        // One that has lapsed is owed anew.
        self.forget_lapsed(now);
        let Some(owed) = self.of(site, nonce) else {
            let (rests, due, disconnect) = (0, 0, false);
            self.owed.push(Owed {
                site,
                nonce,
                lapses: (lapse, lapse),
                rests,
                due,
                disconnect,
                disconnects,
                done: false,
            });
            return Ok(());
        };
        if disconnects {
            owed.lapses = (lapse, lapse);
        } else if owed.done {
            // It may be owed anew.
            owed.lapses.1 = lapse;
        }
        owed.disconnects = disconnects;
        owed.done = false;
        let (rests, closes) = (owed.rests, owed.disconnect);
        require(disconnects || !closes, "S10", || {
            format!("{ask:?} on a session that refused it, or fell silent")
        })?;
        // What a quorum's lease asks for again is sent at once.
        require(disconnects || self.quorum || now >= rests, "L6", || {
            format!("{ask:?} at {now}, before a pause until {rests} is over")
        })
    }

    pub(super) fn acknowledged(
        &mut self,
        site: usize,
        op: OpId,
        ask: Ask,
        gone: bool,
        now: Micros,
    ) {
        if !self.lands(site, op) {
            return;
        }
        let nonce = ask.nonce();
        if let Some(owed) = self.of(site, nonce) {
            owed.done = true;
            owed.rests = 0;
        }
        if let Some(asked) = self.asked.as_mut().filter(|asked| asked.nonce == nonce) {
            asked.acknowledged[site] = ask.releases();
            let in_time = asked.deadline.is_none_or(|deadline| now < deadline);
            asked.gone[site] |= gone && in_time && ask.releases() && asked.copies[site] == 1;
        }
    }

    pub(super) fn failed(
        &mut self,
        site: usize,
        op: OpId,
        ask: Ask,
        failure: Failure,
        now: Micros,
    ) {
        if !self.lands(site, op) {
            return;
        }
        if let Some(asked) = self.asked.as_mut().filter(|asked| asked.nonce == ask.nonce()) {
            asked.copies[site] -= u32::from(failure == Failure::NotSent && asked.copies[site] > 0);
        }
        let (shortest, longest) = pause_after(failure, self.term, self.retry_refusals);
        let for_good = matches!(failure, Failure::Refused { permanent: true, .. });
        let session = self.session;
        let Some(owed) = self.of(site, ask.nonce()) else { return };
        owed.rests = now.saturating_add(shortest);
        owed.due = now.saturating_add(longest);
        owed.disconnect |= session && (for_good || failure == Failure::Unknown);
    }

    /// What `nonce` left may have come after its undo.
    pub(super) fn came_late(&mut self, nonce: Nonce) {
        for owed in self.owed.iter_mut().filter(|owed| owed.nonce == nonce) {
            owed.rests = 0;
        }
        if let Some(asked) = self.asked.as_mut().filter(|asked| asked.nonce == nonce) {
            asked.disturbed = true;
        }
    }

    pub(super) fn session_lost(&mut self, nonce: Nonce) {
        for flying in &mut self.flying {
            flying.take_if(|(_, flying)| *flying == nonce);
        }
        self.owed.retain(|owed| owed.nonce != nonce);
        self.came_late(nonce);
    }

    /// Nothing that was reckoned by the old clock counts.
    pub(super) fn clock_went_back(&mut self, now: Micros) {
        self.shaken = now + 2 * self.lapse;
        self.flying = [None; MOST_SITES];
        self.owed.clear();
        if let Some(asked) = &mut self.asked {
            asked.first = None;
            asked.disturbed = true;
        }
    }

    pub(super) fn closed(&mut self) {
        self.owed.clear();
        self.flying = [None; MOST_SITES];
        self.asked = None;
    }

    /// Checks that the release reports a loss if it proves one, and only then.
    pub(super) fn judge_gone(&self, found_gone: bool, now: Micros) -> Result<(), Violation> {
        let Some(asked) = &self.asked else { return Ok(()) };
        let (gone, tolerated) = (times(&asked.gone), self.sites - self.majority);
        // A quorum does not ask the nodes that it knows not to have the lock.
        let unasked = if self.quorum { self.sites - times(&asked.sent) } else { 0 };
        require(!found_gone || gone + unasked > tolerated, "S9", || {
            format!("a loss is reported at {now} without proof: {asked:?}")
        })?;
        let repeated = self.quorum && asked.at + self.attempt <= now;
        let in_time = asked.deadline.is_some_and(|deadline| now < deadline);
        let proven = in_time && gone > tolerated && !repeated && !asked.disturbed;
        require(found_gone || !proven, "S9", || {
            format!("a loss is not reported at {now}: {asked:?}")
        })
    }

    /// The application is told how its release ended.
    pub(super) fn told(&mut self, confirmed: bool, now: Micros) -> Result<(), Violation> {
        let Some(asked) = self.asked.take() else { return Ok(()) };
        if confirmed {
            return require(self.is_acknowledged(&asked), "L5", || {
                format!("a release is told as confirmed, but {:?}", asked.acknowledged)
            });
        }
        let from = self.begun(&asked);
        let lapsed = from.is_some_and(|from| from + self.lapse <= now);
        require(lapsed || self.session || asked.disturbed, "L5", || {
            format!("a release of {from:?} is told as lapsed at {now}")
        })
    }

    /// Everything is said. `believed`: the application was not told yet that its release is over.
    pub(super) fn sleeps(
        &mut self,
        now: Micros,
        wakes: Option<Micros>,
        believed: bool,
        overflown: bool,
    ) -> Result<(), Violation> {
        if let Some(asked) = self.asked.as_ref().filter(|_| believed) {
            let lapsed = asked.first.is_some_and(|first| first + self.lapse <= now);
            require(self.session || !lapsed, "L5", || {
                format!("a release of {:?} has lapsed by {now}, and that is not told", asked.first)
            })?;
            // A quorum asks everybody anew after that.
            let anew = self.begun(asked).is_some_and(|begun| begun + self.attempt <= now);
            let done = !(self.quorum && anew) && times(&asked.acknowledged) >= self.majority;
            require(!done || asked.disturbed, "L5", || "a release is done, and not told".into())?;
        }
        self.forget_lapsed(now);
        let idle = |owed: &&Owed| {
            let surely = now < owed.lapses.0 || self.session;
            !owed.done && surely && self.flying[owed.site].is_none()
        };
        let certain = !overflown && now > self.shaken;
        for owed in self.owed.iter().filter(|_| certain).filter(idle) {
            require(!owed.disconnect || owed.disconnects, "L5", || {
                format!("a session is owed its end: {owed:?}")
            })?;
            let by = owed.due.min(owed.lapses.1);
            require(wakes.is_some_and(|at| at <= by), "L5", || {
                format!("sleeps until {wakes:?}, and owes the store {owed:?}")
            })?;
        }
        Ok(())
    }

    /// A quorum counts from when it was asked, though all its nodes may be busy with an older release:
    /// nothing has been renewed since.
    fn begun(&self, asked: &Asked) -> Option<Micros> {
        if self.quorum { Some(asked.at) } else { asked.first }
    }

    /// By so many sites that nobody else is kept out any more. Where it was not sent nothing was.
    fn is_acknowledged(&self, asked: &Asked) -> bool {
        // Nodes may have said before that they do not have it.
        let least = usize::from(!self.quorum);
        let enough = (self.majority + times(&asked.sent)).saturating_sub(self.sites).max(least);
        times(&asked.acknowledged) >= enough
    }

    pub(super) fn is_idle(&self) -> bool {
        self.owed.iter().all(|owed| owed.done)
    }

    /// How much is being undone at a site.
    pub(super) fn owed_at(&self, site: usize) -> usize {
        self.owed.iter().filter(|owed| owed.site == site && !owed.done).count()
    }

    fn forget_lapsed(&mut self, now: Micros) {
        self.owed.retain(|owed| self.session || owed.lapses.1 > now);
    }

    fn lands(&mut self, site: usize, op: OpId) -> bool {
        self.flying[site].take_if(|(flying, _)| *flying == op).is_some()
    }

    fn of(&mut self, site: usize, nonce: Nonce) -> Option<&mut Owed> {
        self.owed.iter_mut().find(|owed| owed.site == site && owed.nonce == nonce)
    }
}

fn times(these: &[bool; MOST_SITES]) -> usize {
    these.iter().filter(|&&this| this).count()
}
