//! How often a store is asked (L6): not before a pause is over, not long after, and not in step.

use super::*;
use crate::bounds::MAX_BACKOFF_TTL;

/// When one kind of request may be sent again.
#[derive(Clone, Copy, Debug)]
struct Pause {
    /// Of a place in a queue, only this attempt rests.
    nonce: Nonce,
    /// When it began.
    from: Micros,
    until: Micros,
    /// The next request must have been planned by then.
    at_most: Micros,
    /// It ends when something hints that asking is worth while.
    ends_on_hint: bool,
    /// How long it is was left to chance.
    jittered: bool,
}

/// The pauses of one machine.
#[derive(Debug)]
pub(super) struct Backoff {
    ttl: Micros,
    poll: (Micros, Micros),
    per_entry: bool,
    retry_refusals: bool,
    acquire_or_renew: Option<Pause>,
    claim: Option<Pause>,
    /// A hint has come that no question has answered yet.
    hinted: bool,
    /// The last pauses that were left to chance.
    pauses: [Micros; 3],
    known: usize,
}

impl Backoff {
    pub(super) fn new(plan: &ClientPlan, kind: Kind) -> Self {
        Self {
            ttl: plan.config.term().as_micros() as Micros,
            poll: plan.poll,
            per_entry: kind == Kind::Queue,
            retry_refusals: plan.config.retry_refusals(),
            acquire_or_renew: None,
            claim: None,
            hinted: false,
            pauses: [0; 3],
            known: 0,
        }
    }

    /// Nothing that was asked before matters any more.
    pub(super) fn begin(&mut self) {
        self.clear();
        self.hinted = false;
        self.known = 0;
    }

    /// What was asked for last is gone, or is there.
    pub(super) fn clear(&mut self) {
        self.acquire_or_renew = None;
        self.claim = None;
    }

    pub(super) fn hint(&mut self) {
        self.hinted = true;
    }

    /// Another machine is busy with it: it is worth asking again within the bounds that were
    /// configured, and when the other's term is over.
    pub(super) fn busy(&mut self, request: Request, now: Micros, holder_ttl: Option<Duration>) {
        let (floor, ceiling) = self.poll;
        let left = holder_ttl.map_or(Micros::MAX, |left| left.as_micros() as Micros);
        let pause = Pause {
            nonce: request.nonce(),
            from: now,
            until: now + floor.min(left).max(MILLIS),
            at_most: now + ceiling.min(left.saturating_add(floor)).max(MILLIS),
            ends_on_hint: true,
            jittered: holder_ttl.is_none(),
        };
        *self.pause_for(request) = Some(pause);
    }

    /// The store will hint when it is this attempt's turn, and says how long to wait at most before a
    /// look whether that was lost.
    pub(super) fn queued(&mut self, nonce: Nonce, now: Micros, longest: Duration) {
        let longest = (longest.as_micros() as Micros).max(MILLIS);
        self.claim = Some(Pause {
            nonce,
            from: now,
            until: now + (longest / 2).max(MILLIS),
            at_most: now + longest,
            ends_on_hint: true,
            jittered: false,
        });
    }

    /// A request brought nothing. `holding` says that the machine holds the lease.
    pub(super) fn failed(
        &mut self,
        request: Request,
        now: Micros,
        failure: Failure,
        holding: bool,
    ) {
        let (until, at_most) = pause_after(failure, self.ttl, holding && self.retry_refusals);
        let pause = Pause {
            nonce: request.nonce(),
            from: now,
            until: now.saturating_add(until),
            at_most: now.saturating_add(at_most),
            ends_on_hint: false,
            jittered: !matches!(failure, Failure::Refused { retry_after: Some(_), .. }),
        };
        *self.pause_for(request) = Some(pause);
    }

    /// A request that was sent at `sent` has renewed for another `ttl`, of which so much may be spent
    /// before the next.
    pub(super) fn renewed(
        &mut self,
        request: Request,
        now: Micros,
        sent: Micros,
        ttl: Duration,
        max_renewal_delay: Micros,
    ) {
        // What a place was refused before it was renewed is worth asking for, where a hint says so.
        if let Some(claim) = &mut self.claim {
            claim.ends_on_hint = true;
        }
        let ttl = ttl.as_micros() as Micros;
        self.acquire_or_renew = Some(Pause {
            nonce: request.nonce(),
            from: now,
            until: (sent + max_renewal_delay.min(ttl / 3))
                .max(now + ttl.min(self.ttl).min(MAX_BACKOFF_TTL) / 64),
            at_most: Micros::MAX,
            ends_on_hint: false,
            jittered: false,
        });
    }

    /// `request` is sent.
    pub(super) fn check_send(&mut self, request: Request, now: Micros) -> Result<(), Violation> {
        let (per_entry, hinted) = (self.per_entry, self.hinted);
        let Some(pause) = self.pause_for(request).take() else { return Ok(()) };
        let another = per_entry && pause.nonce != request.nonce();
        let exempt = another || pause.ends_on_hint && hinted;
        if pause.ends_on_hint && !another && now < pause.until {
            self.hinted = false;
        }
        require(exempt || now >= pause.until, "L6", || {
            format!("{request:?} at {now}, before a pause until {} is over", pause.until)
        })
    }

    /// Everything is said, and nothing in flight but for what undoes. `wake_at`: when it goes on.
    pub(super) fn check_wake_time(
        &self,
        now: Micros,
        wake_at: Option<Micros>,
    ) -> Result<(), Violation> {
        for pause in [self.acquire_or_renew, self.claim].into_iter().flatten() {
            if pause.from != now {
                continue;
            }
            require(wake_at.is_some_and(|at| at <= pause.at_most), "L6", || {
                format!("sleeps until {wake_at:?}, though it should ask by {}", pause.at_most)
            })?;
        }
        Ok(())
    }

    /// The last three pauses that were left to chance, if one has just begun. Machines do not pause
    /// in step.
    pub(super) fn jittered_pauses(
        &mut self,
        now: Micros,
        wake_at: Option<Micros>,
    ) -> Option<[Micros; 3]> {
        let pause =
            self.acquire_or_renew.as_mut().filter(|pause| pause.from == now && pause.jittered)?;
        pause.jittered = false;
        let length = wake_at?.checked_sub(now)?;
        // The first pause of all is the shortest.
        if pause.ends_on_hint && length <= self.poll.0 {
            return None;
        }
        self.pauses.rotate_left(1);
        self.pauses[2] = length;
        self.known += 1;
        (self.known >= self.pauses.len()).then_some(self.pauses)
    }

    fn pause_for(&mut self, request: Request) -> &mut Option<Pause> {
        if let Request::Store(RequestKind::Claim { .. }) = request {
            &mut self.claim
        } else {
            &mut self.acquire_or_renew
        }
    }
}

/// The shortest and the longest pause after a request that brought nothing. With `retried`, even a
/// permanent refusal must be followed by another request (L12).
pub(super) fn pause_after(failure: Failure, ttl: Micros, retried: bool) -> (Micros, Micros) {
    let ttl = ttl.min(MAX_BACKOFF_TTL);
    // Half of the first retry's, and the longest of all.
    let (shortest, longest) = (ttl / 128, ttl / 12);
    match failure {
        Failure::Refused { permanent: true, .. } if !retried => (Micros::MAX, Micros::MAX),
        Failure::Refused { retry_after: Some(after), .. } => {
            let after = after.as_micros() as Micros;
            (shortest.max(after), longest.max(after))
        }
        _ => (shortest, longest),
    }
}
