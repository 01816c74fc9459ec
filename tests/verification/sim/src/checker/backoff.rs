//! Checks that the pauses between a machine's requests are neither too short nor too long, and are
//! random, so that contenders do not collide forever (L6).
//!
//! The checker reports each reply here, which sets the expected pause before the next request. A
//! *hint* is a wake-up. A *claim* is a queued waiter's request for the lock.

use super::*;
use crate::bounds::MAX_BACKOFF_TTL;

/// The interval in which the next request of one kind is expected.
#[derive(Clone, Copy, Debug)]
struct Pause {
    /// In a queue, the pause applies only to this attempt.
    nonce: Nonce,
    /// The start of the pause.
    from: Micros,
    /// The earliest time at which the request may be sent.
    until: Micros,
    /// The latest allowed wake-up time.
    at_most: Micros,
    /// Whether a hint may end the pause early.
    ends_on_hint: bool,
    /// Whether its length must be random.
    jittered: bool,
}

/// The expected pauses of one machine.
#[derive(Debug)]
pub(super) struct Backoff {
    ttl: Micros,
    /// The shortest and the longest pause between two polls.
    poll: (Micros, Micros),
    /// Whether a pause applies only to one queue entry.
    per_entry: bool,
    /// Whether a holder retries after a permanent refusal (L12).
    retry_refusals: bool,
    /// The expected pause before the next acquire or renewal.
    acquire_or_renew: Option<Pause>,
    /// The expected pause before the next claim.
    claim: Option<Pause>,
    /// When the last request failed, and when the store allows its retry.
    last_failure: (Micros, Micros),
    /// Whether a hint has arrived that has not yet ended a pause.
    hinted: bool,
    /// The lengths of the last three random pauses.
    pauses: [Micros; 3],
    /// How many random pauses this generation has had.
    pause_count: usize,
}

impl Backoff {
    pub(super) fn new(plan: &ClientPlan, kind: Kind) -> Self {
        Self {
            ttl: plan.config.ttl().as_micros() as Micros,
            poll: plan.poll,
            per_entry: kind == Kind::Queue,
            retry_refusals: plan.config.retry_refusals(),
            acquire_or_renew: None,
            claim: None,
            last_failure: (0, 0),
            hinted: false,
            pauses: [0; 3],
            pause_count: 0,
        }
    }

    /// Resets the state for a new generation.
    pub(super) fn begin(&mut self) {
        self.clear();
        self.hinted = false;
        self.pause_count = 0;
    }

    /// Drops the current pauses.
    pub(super) fn clear(&mut self) {
        self.acquire_or_renew = None;
        self.claim = None;
    }

    /// Records that the machine has received a hint.
    pub(super) fn hint(&mut self) {
        self.hinted = true;
    }

    /// Expects a poll within the configured bounds, or sooner if the holder's TTL ends first.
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

    /// Expects a queued waiter to send its claim after between half of `longest` and all of it, or
    /// earlier if it gets a hint.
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

    /// Expects a retry pause after a failure. `holding` is whether the machine holds the lease.
    pub(super) fn failed(
        &mut self,
        request: Request,
        now: Micros,
        failure: Failure,
        holding: bool,
    ) {
        let (until, at_most) = pause_after(failure, self.ttl, holding && self.retry_refusals);
        // With a TTL of 0 there is no backoff, which leaves only the delay that the store demands.
        let (required, _) = pause_after(failure, 0, holding && self.retry_refusals);
        self.last_failure = (now, now.saturating_add(required));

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

    /// Waives the backoff after a failed renewal. Two attempts must fit before the grace period
    /// (D7), and a short TTL may leave no time for a pause between them.
    pub(super) fn allow_early_retry(&mut self) {
        let (failed_at, allowed_at) = self.last_failure;
        if let Some(pause) = self.acquire_or_renew.as_mut().filter(|it| it.from == failed_at) {
            pause.until = allowed_at;
            pause.jittered = false;
        }
    }

    /// Sets the earliest time of the next renewal: a third of `ttl` after `sent`, or
    /// `max_renewal_delay` if that is less, but never immediately.
    pub(super) fn renewed(
        &mut self,
        request: Request,
        now: Micros,
        sent: Micros,
        ttl: Duration,
        max_renewal_delay: Micros,
    ) {
        // After a queue entry is renewed, a hint may also end the pause after a failed claim.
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

    /// Checks that `request` is not sent before its pause ends.
    pub(super) fn check_send(&mut self, request: Request, now: Micros) -> Result<(), Violation> {
        let Self { per_entry, hinted, .. } = *self;
        let Some(pause) = self.pause_for(request).take() else { return Ok(()) };
        let another = per_entry && pause.nonce != request.nonce();
        let exempt = another || (pause.ends_on_hint && hinted);
        if pause.ends_on_hint && !another && now < pause.until {
            self.hinted = false;
        }
        require(exempt || now >= pause.until, "L6", || {
            format!("{request:?} at {now}, before the pause ends at {}", pause.until)
        })
    }

    /// Checks that a pause that starts now is not too long. Only cleanups may be in flight.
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
                format!("sleeps until {wake_at:?}, but a request is due by {}", pause.at_most)
            })?;
        }
        Ok(())
    }

    /// Returns the last three random pauses, if a new one has just started. The caller compares
    /// them across machines.
    pub(super) fn jittered_pauses(
        &mut self,
        now: Micros,
        wake_at: Option<Micros>,
    ) -> Option<[Micros; 3]> {
        let pause =
            self.acquire_or_renew.as_mut().filter(|pause| pause.from == now && pause.jittered)?;
        pause.jittered = false;
        let length = wake_at?.checked_sub(now)?;
        // Skip pauses of the minimum length: the first poll pause is not random.
        if pause.ends_on_hint && length <= self.poll.0 {
            return None;
        }
        self.pauses.rotate_left(1);
        self.pauses[2] = length;
        self.pause_count += 1;
        (self.pause_count >= self.pauses.len()).then_some(self.pauses)
    }

    fn pause_for(&mut self, request: Request) -> &mut Option<Pause> {
        if let Request::Store(RequestKind::Claim { .. }) = request {
            &mut self.claim
        } else {
            &mut self.acquire_or_renew
        }
    }
}

/// Returns the shortest and longest pause after a failure. With `retried`, even a permanent refusal
/// must be followed by another request (L12).
pub(super) fn pause_after(failure: Failure, ttl: Micros, retried: bool) -> (Micros, Micros) {
    let ttl = ttl.min(MAX_BACKOFF_TTL);
    // Half of the initial backoff, and the maximum backoff.
    let shortest = ttl / 128;
    let longest = ttl / 12;
    match failure {
        Failure::Refused { permanent: true, .. } if !retried => (Micros::MAX, Micros::MAX),
        Failure::Refused { retry_after: Some(after), .. } => {
            let after = after.as_micros() as Micros;
            (shortest.max(after), longest.max(after))
        }
        _ => (shortest, longest),
    }
}
