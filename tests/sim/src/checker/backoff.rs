//! How often a store is asked (L6): not before a pause is over, not long after, and not in step.

use super::*;
use crate::bounds::PAUSING;

/// When one kind of request may be sent again.
#[derive(Clone, Copy, Debug)]
struct Rest {
    /// Of a place in a queue, only this attempt rests.
    nonce: Nonce,
    /// When it began.
    from: Micros,
    until: Micros,
    /// The next request must have been planned by then.
    at_most: Micros,
    /// It ends when something hints that asking is worth while.
    light: bool,
    /// How long it is was left to chance.
    chance: bool,
}

/// The pauses of one machine.
#[derive(Debug)]
pub(super) struct Pace {
    term: Micros,
    poll: (Micros, Micros),
    by_place: bool,
    retry_refusals: bool,
    establish: Option<Rest>,
    claim: Option<Rest>,
    /// A hint has come that no question has answered yet.
    hinted: bool,
    /// The last pauses that were left to chance.
    pauses: [Micros; 3],
    known: usize,
}

impl Pace {
    pub(super) fn new(plan: &ClientPlan, kind: Kind) -> Self {
        Self {
            term: plan.config.term().as_micros() as Micros,
            poll: plan.poll,
            by_place: kind == Kind::Queue,
            retry_refusals: plan.config.retry_refusals(),
            establish: None,
            claim: None,
            hinted: false,
            pauses: [0; 3],
            known: 0,
        }
    }

    /// Nothing that was asked before matters any more.
    pub(super) fn begin(&mut self) {
        self.forget();
        self.hinted = false;
        self.known = 0;
    }

    /// What was asked for last is gone, or is there.
    pub(super) fn forget(&mut self) {
        self.establish = None;
        self.claim = None;
    }

    pub(super) fn hint(&mut self) {
        self.hinted = true;
    }

    /// Another machine is busy with it: it is worth asking again within the bounds that were
    /// configured, and when the other's term is over.
    pub(super) fn busy(&mut self, ask: Ask, now: Micros, holder_has: Option<Duration>) {
        let (floor, ceiling) = self.poll;
        let left = holder_has.map_or(Micros::MAX, |left| left.as_micros() as Micros);
        let rest = Rest {
            nonce: ask.nonce(),
            from: now,
            until: now + floor.min(left).max(MILLIS),
            at_most: now + ceiling.min(left.saturating_add(floor)).max(MILLIS),
            light: true,
            chance: holder_has.is_none(),
        };
        *self.of(ask) = Some(rest);
    }

    /// The store will hint when it is this attempt's turn, and says how long to wait at most before a
    /// look whether that was lost.
    pub(super) fn in_line(&mut self, nonce: Nonce, now: Micros, longest: Duration) {
        let longest = (longest.as_micros() as Micros).max(MILLIS);
        self.claim = Some(Rest {
            nonce,
            from: now,
            until: now + (longest / 2).max(MILLIS),
            at_most: now + longest,
            light: true,
            chance: false,
        });
    }

    /// A request brought nothing. `holding` says that the machine holds the lease.
    pub(super) fn failed(&mut self, ask: Ask, now: Micros, failure: Failure, holding: bool) {
        let (until, at_most) = pause_after(failure, self.term, holding && self.retry_refusals);
        let rest = Rest {
            nonce: ask.nonce(),
            from: now,
            until: now.saturating_add(until),
            at_most: now.saturating_add(at_most),
            light: false,
            chance: !matches!(failure, Failure::Refused { retry_after: Some(_), .. }),
        };
        *self.of(ask) = Some(rest);
    }

    /// A request that was sent at `sent` has renewed for another `term`, of which so much may be spent
    /// before the next.
    pub(super) fn renewed(
        &mut self,
        ask: Ask,
        now: Micros,
        sent: Micros,
        term: Duration,
        spendable: Micros,
    ) {
        // What a place was refused before it was renewed is worth asking for, where a hint says so.
        if let Some(claim) = &mut self.claim {
            claim.light = true;
        }
        let term = term.as_micros() as Micros;
        self.establish = Some(Rest {
            nonce: ask.nonce(),
            from: now,
            until: (sent + spendable.min(term / 3))
                .max(now + term.min(self.term).min(PAUSING) / 64),
            at_most: Micros::MAX,
            light: false,
            chance: false,
        });
    }

    /// `ask` is sent.
    pub(super) fn asks(&mut self, ask: Ask, now: Micros) -> Result<(), Violation> {
        let (by_place, hinted) = (self.by_place, self.hinted);
        let Some(rest) = self.of(ask).take() else { return Ok(()) };
        let another = by_place && rest.nonce != ask.nonce();
        let excused = another || rest.light && hinted;
        if rest.light && !another && now < rest.until {
            self.hinted = false;
        }
        require(excused || now >= rest.until, "L6", || {
            format!("{ask:?} at {now}, before a pause until {} is over", rest.until)
        })
    }

    /// Everything is said, and nothing in flight but for what undoes. `wakes`: when it goes on.
    pub(super) fn sleeps(&self, now: Micros, wakes: Option<Micros>) -> Result<(), Violation> {
        for rest in [self.establish, self.claim].into_iter().flatten() {
            if rest.from != now {
                continue;
            }
            require(wakes.is_some_and(|at| at <= rest.at_most), "L6", || {
                format!("sleeps until {wakes:?}, though it should ask by {}", rest.at_most)
            })?;
        }
        Ok(())
    }

    /// The last three pauses that were left to chance, if one has just begun. Machines do not pause
    /// in step.
    pub(super) fn by_chance(&mut self, now: Micros, wakes: Option<Micros>) -> Option<[Micros; 3]> {
        let rest = self.establish.as_mut().filter(|rest| rest.from == now && rest.chance)?;
        rest.chance = false;
        let pause = wakes?.checked_sub(now)?;
        // The first pause of all is the shortest.
        if rest.light && pause <= self.poll.0 {
            return None;
        }
        self.pauses.rotate_left(1);
        self.pauses[2] = pause;
        self.known += 1;
        (self.known >= self.pauses.len()).then_some(self.pauses)
    }

    fn of(&mut self, ask: Ask) -> &mut Option<Rest> {
        if let Ask::Store(RequestKind::Claim { .. }) = ask {
            &mut self.claim
        } else {
            &mut self.establish
        }
    }
}

/// The shortest and the longest pause after a request that brought nothing. With `retried`, even a
/// permanent refusal must be followed by another request (L12).
pub(super) fn pause_after(failure: Failure, term: Micros, retried: bool) -> (Micros, Micros) {
    let term = term.min(PAUSING);
    // Half of the first retry's, and the longest of all.
    let (shortest, longest) = (term / 128, term / 12);
    match failure {
        Failure::Refused { permanent: true, .. } if !retried => (Micros::MAX, Micros::MAX),
        Failure::Refused { retry_after: Some(after), .. } => {
            let after = after.as_micros() as Micros;
            (shortest.max(after), longest.max(after))
        }
        _ => (shortest, longest),
    }
}
