//! Checks a machine's cleanups, which are its `Release` and `Disconnect` requests.
//!
//! A cleanup must be sent promptly (L5) and retried while its outcome is unknown (S10). The machine
//! must also report correctly whether its release found the lease already gone (S9).

use super::{backoff::pause_after, *};
use crate::client::MAX_SITES;

/// The cleanups that one machine has started.
#[derive(Debug)]
pub(super) struct Releases {
    ttl: Micros,
    /// How long after its release was sent a lease has certainly expired (L1).
    max_lifetime: Micros,
    attempt_timeout: Micros,
    session: bool,
    /// Whether a refused release must be retried (L12).
    retry_refusals: bool,
    quorum: bool,
    majority: usize,
    sites: usize,
    /// The cleanup in flight to each site.
    in_flight: [Option<(OpId, Nonce)>; MAX_SITES],
    pending: Vec<Cleanup>,
    /// Retries are not checked until this time, because the clock went back.
    unchecked_until: Micros,
    app_release: Option<AppRelease>,
}

/// A release or disconnect of one nonce at one site.
#[derive(Clone, Copy, Debug)]
struct Cleanup {
    site: usize,
    nonce: Nonce,
    /// The earliest and latest time at which the machine may consider the lock expired.
    expires: (Micros, Micros),
    /// A retry must be sent between `not_before` and `due`.
    not_before: Micros,
    due: Micros,
    /// Whether the session must be closed, because a release on it was refused permanently or got
    /// no reply.
    must_disconnect: bool,
    is_disconnect: bool,
    /// Whether the store has acknowledged the last request.
    done: bool,
}

/// The release that the application requested.
#[derive(Debug)]
struct AppRelease {
    nonce: Nonce,
    /// When the application released the lease.
    at: Micros,
    /// When the first request for it was sent.
    first: Option<Micros>,
    sent: [bool; MAX_SITES],
    acknowledged: [bool; MAX_SITES],
    /// The lease's deadline. A session has none that can be seen from outside.
    deadline: Option<Micros>,
    /// How many copies of the release may have reached each site.
    copies: [u32; MAX_SITES],
    /// The sites that answered `Gone` to the only copy, before the deadline.
    gone: [bool; MAX_SITES],
    /// Whether a late grant, a lost session or a clock jump has made the expected result uncertain.
    ambiguous: bool,
}

impl Releases {
    pub(super) fn new(plan: &ClientPlan, kind: Kind) -> Self {
        let ttl = plan.config.ttl();
        Self {
            ttl: ttl.as_micros() as Micros,
            max_lifetime: plan.deductions.max_lifetime(ttl),
            attempt_timeout: plan.config.attempt_timeout().as_micros() as Micros,
            session: kind.is_session(),
            retry_refusals: plan.config.retry_refusals() && !kind.is_session(),
            quorum: kind.is_quorum(),
            majority: kind.majority(),
            sites: kind.sites(),
            in_flight: [None; MAX_SITES],
            pending: Vec::new(),
            unchecked_until: 0,
            app_release: None,
        }
    }

    /// Records the application's release. On a single store, it preempts a cleanup in flight.
    pub(super) fn app_releases(&mut self, nonce: Nonce, held: Option<Held>, now: Micros) {
        let deadline = match held.map(|held| held.basis) {
            Some(Basis::Term { until }) => Some(until.as_micros()),
            Some(_) | None => None,
        };
        self.app_release = Some(AppRelease {
            nonce,
            at: now,
            first: None,
            sent: [false; MAX_SITES],
            acknowledged: [false; MAX_SITES],
            deadline,
            copies: [0; MAX_SITES],
            gone: [false; MAX_SITES],
            ambiguous: false,
        });
        if !self.quorum {
            let preempted = self.in_flight[0].take();
            if preempted.is_some() {
                for pending in &mut self.pending {
                    pending.not_before = 0;
                }
            }
        }
    }

    /// Records a cleanup request. Checks that it is a disconnect if the session must be closed
    /// (S10), and that the pause before it was long enough (L6).
    pub(super) fn sends(
        &mut self,
        site: usize,
        op: OpId,
        request: Request,
        now: Micros,
    ) -> Result<(), Violation> {
        let nonce = request.nonce();

        // The request replaces any cleanup in flight to this site, which must then be retried.
        if let Some((_, abandoned)) = self.in_flight[site].replace((op, nonce)) {
            let (_, longest) = pause_after(Failure::Unknown, self.ttl, false);
            if let Some(pending) = self.find(site, abandoned) {
                pending.due = now + longest;
            }
        }

        // If it belongs to the application's release, count this copy.
        if let Some(app_release) =
            self.app_release.as_mut().filter(|app_release| app_release.nonce == nonce)
        {
            app_release.first.get_or_insert(now);
            app_release.sent[site] = true;
            app_release.copies[site] += 1;
        }

        let is_disconnect = !request.releases();
        let max_lifetime = if is_disconnect { Micros::MAX } else { now + self.max_lifetime };
        // If an earlier cleanup of this nonce has expired, this request starts a new one.
        self.remove_expired(now);
        let Some(pending) = self.find(site, nonce) else {
            self.pending.push(Cleanup {
                site,
                nonce,
                expires: (max_lifetime, max_lifetime),
                not_before: 0,
                due: 0,
                must_disconnect: false,
                is_disconnect,
                done: false,
            });
            return Ok(());
        };

        if is_disconnect {
            pending.expires = (max_lifetime, max_lifetime);
        } else if pending.done {
            // This may be a new cleanup, with a later expiry.
            pending.expires.1 = max_lifetime;
        }
        pending.is_disconnect = is_disconnect;
        pending.done = false;
        let not_before = pending.not_before;
        let closes = pending.must_disconnect;
        require(is_disconnect || !closes, "S10", || {
            format!("{request:?} on a session that must be disconnected")
        })?;
        // A quorum sends at once when its inner lease retries the release.
        require(is_disconnect || self.quorum || now >= not_before, "L6", || {
            format!("{request:?} at {now}, before the pause ends at {not_before}")
        })
    }

    pub(super) fn acknowledged(
        &mut self,
        site: usize,
        op: OpId,
        request: Request,
        gone: bool,
        now: Micros,
    ) {
        if !self.complete(site, op) {
            return;
        }
        let nonce = request.nonce();
        if let Some(pending) = self.find(site, nonce) {
            pending.done = true;
            pending.not_before = 0;
        }
        if let Some(app_release) =
            self.app_release.as_mut().filter(|app_release| app_release.nonce == nonce)
        {
            app_release.acknowledged[site] = request.releases();
            let in_time = app_release.deadline.is_none_or(|deadline| now < deadline);
            app_release.gone[site] |=
                gone && in_time && request.releases() && app_release.copies[site] == 1;
        }
    }

    pub(super) fn failed(
        &mut self,
        site: usize,
        op: OpId,
        request: Request,
        failure: Failure,
        now: Micros,
    ) {
        if !self.complete(site, op) {
            return;
        }
        if let Some(app_release) =
            self.app_release.as_mut().filter(|app_release| app_release.nonce == request.nonce())
        {
            app_release.copies[site] -=
                u32::from(failure == Failure::NotSent && app_release.copies[site] > 0);
        }
        let (shortest, longest) = pause_after(failure, self.ttl, self.retry_refusals);
        let permanent = matches!(failure, Failure::Refused { permanent: true, .. });
        let session = self.session;
        let Some(pending) = self.find(site, request.nonce()) else { return };
        pending.not_before = now.saturating_add(shortest);
        pending.due = now.saturating_add(longest);
        if session && (permanent || failure == Failure::Unknown) {
            pending.must_disconnect = true;
        }
    }

    /// Allows an immediate new cleanup of `nonce`, whose acquire may have been executed after the
    /// last one.
    pub(super) fn on_possible_late_effect(&mut self, nonce: Nonce) {
        for pending in self.pending.iter_mut().filter(|pending| pending.nonce == nonce) {
            pending.not_before = 0;
        }
        if let Some(app_release) =
            self.app_release.as_mut().filter(|app_release| app_release.nonce == nonce)
        {
            app_release.ambiguous = true;
        }
    }

    pub(super) fn session_lost(&mut self, nonce: Nonce) {
        for in_flight in &mut self.in_flight {
            if in_flight.is_some_and(|(_, in_flight)| in_flight == nonce) {
                *in_flight = None;
            }
        }
        self.pending.retain(|pending| pending.nonce != nonce);
        self.on_possible_late_effect(nonce);
    }

    /// Drops all times that were computed before the clock went back.
    pub(super) fn clock_went_back(&mut self, now: Micros) {
        self.unchecked_until = now + 2 * self.max_lifetime;
        self.in_flight = [None; MAX_SITES];
        self.pending.clear();
        if let Some(app_release) = &mut self.app_release {
            app_release.first = None;
            app_release.ambiguous = true;
        }
    }

    /// Returns whether cleanups may outlast `Closed`, as they do on a minority of a quorum's nodes.
    pub(super) fn continue_after_closed(&self) -> bool {
        self.quorum
    }

    pub(super) fn closed(&mut self) {
        self.pending.clear();
        self.in_flight = [None; MAX_SITES];
        self.app_release = None;
    }

    /// Checks that the release reports a loss if it proves one, and only then.
    pub(super) fn check_found_gone(&self, found_gone: bool, now: Micros) -> Result<(), Violation> {
        let Some(app_release) = &self.app_release else { return Ok(()) };
        let gone = count_true(&app_release.gone);
        let tolerated = self.sites - self.majority;
        // A quorum does not ask the nodes that it knows not to have the lock.
        let skipped = if self.quorum { self.sites - count_true(&app_release.sent) } else { 0 };
        require(!found_gone || gone + skipped > tolerated, "S9", || {
            format!("a loss is reported at {now} without proof: {app_release:?}")
        })?;
        let repeated = self.quorum && app_release.at + self.attempt_timeout <= now;
        let in_time = app_release.deadline.is_some_and(|deadline| now < deadline);
        let proven = in_time && gone > tolerated && !repeated && !app_release.ambiguous;
        require(found_gone || !proven, "S9", || {
            format!("a loss is not reported at {now}: {app_release:?}")
        })
    }

    /// Checks `Released`: a confirmed release needs acknowledgements, and an unconfirmed one must
    /// have expired (L5).
    pub(super) fn check_released(&mut self, confirmed: bool, now: Micros) -> Result<(), Violation> {
        let Some(app_release) = self.app_release.take() else { return Ok(()) };
        if confirmed {
            return require(self.is_acknowledged(&app_release), "L5", || {
                format!(
                    "a confirmed release has too few acknowledgements: {:?}",
                    app_release.acknowledged
                )
            });
        }
        let from = self.started_at(&app_release);
        let expired = from.is_some_and(|from| from + self.max_lifetime <= now);
        require(expired || self.session || app_release.ambiguous, "L5", || {
            format!("a release started at {from:?} is abandoned too early, at {now}")
        })
    }

    /// Checks at `Wait` that `Released` is not overdue, and that each cleanup will be retried in
    /// time. `result_pending` is whether the application awaits `Released`.
    pub(super) fn check_wake_time(
        &mut self,
        now: Micros,
        wake_at: Option<Micros>,
        result_pending: bool,
        overflowed: bool,
    ) -> Result<(), Violation> {
        if result_pending && let Some(app_release) = &self.app_release {
            let expired = app_release.first.is_some_and(|first| first + self.max_lifetime <= now);
            require(self.session || !expired, "L5", || {
                format!(
                    "no `Released` at {now} for an expired release sent at {:?}",
                    app_release.first
                )
            })?;
            let done = count_true(&app_release.acknowledged) >= self.majority;
            require(!done || app_release.ambiguous, "L5", || {
                "no `Released` after the acknowledgement".into()
            })?;
        }
        self.remove_expired(now);
        let idle = |pending: &&Cleanup| {
            let unexpired = now < pending.expires.0 || self.session;
            !pending.done && unexpired && self.in_flight[pending.site].is_none()
        };
        let certain = !overflowed && now > self.unchecked_until;
        for pending in self.pending.iter().filter(|pending| certain && idle(pending)) {
            require(!pending.must_disconnect || pending.is_disconnect, "L5", || {
                format!("a session was not disconnected: {pending:?}")
            })?;
            let by = pending.due.min(pending.expires.1);
            require(wake_at.is_some_and(|at| at <= by), "L5", || {
                format!("sleeps until {wake_at:?}, past the retry of {pending:?}")
            })?;
        }
        Ok(())
    }

    /// Returns the time from which the release's expiry counts. A quorum counts from the
    /// application's call, even if it sends later, because renewals stop then.
    fn started_at(&self, app_release: &AppRelease) -> Option<Micros> {
        if self.quorum { Some(app_release.at) } else { app_release.first }
    }

    /// Returns whether a majority of sites is free of the lock. Sites that were sent no release
    /// count as free.
    fn is_acknowledged(&self, app_release: &AppRelease) -> bool {
        // A quorum may need no acknowledgement, if its nodes have already reported the lock gone.
        let least = usize::from(!self.quorum);
        let enough =
            (self.majority + count_true(&app_release.sent)).saturating_sub(self.sites).max(least);
        count_true(&app_release.acknowledged) >= enough
    }

    pub(super) fn is_idle(&self) -> bool {
        self.pending.iter().all(|pending| pending.done)
    }

    /// Returns the number of unacknowledged cleanups at `site`.
    pub(super) fn pending_at(&self, site: usize) -> usize {
        self.pending.iter().filter(|pending| pending.site == site && !pending.done).count()
    }

    fn remove_expired(&mut self, now: Micros) {
        self.pending.retain(|pending| self.session || pending.expires.1 > now);
    }

    fn complete(&mut self, site: usize, op: OpId) -> bool {
        self.in_flight[site].take_if(|(in_flight, _)| *in_flight == op).is_some()
    }

    fn find(&mut self, site: usize, nonce: Nonce) -> Option<&mut Cleanup> {
        self.pending.iter_mut().find(|pending| pending.site == site && pending.nonce == nonce)
    }
}

fn count_true(flags: &[bool; MAX_SITES]) -> usize {
    flags.iter().filter(|&&flag| flag).count()
}
