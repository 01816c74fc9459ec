//! The `Acquiring` phase: attempts, their outcomes, and the pauses between them.
//!
//! An *attempt* is all the requests that use one nonce. `queue.rs` covers an attempt that has an
//! entry in the store's queue.

use core::time::Duration;

use super::{
    Lease, MIN_POLL_PAUSE, Phase,
    cleanup::Action,
    queue::QueueEntry,
    request::{RequestState, SentRequest},
    retry_pause,
};
use crate::{
    DenyReason, Failure, Instant, LeaseConfig, Nonce, Output, Promise, Reply, RequestKind, Token,
    Waiting, config::Timing, micros::Micros,
};

/// The longest pause after [`Lease::poll_soon`]. It is half of redis-py's default, because the waiter
/// polls for all of Tenure's waiters.
const SHORT_POLL_PAUSE: Micros = Micros(50_000);

/// The state of a wait for the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Acquiring {
    /// The current attempt's nonce.
    pub(super) nonce: Nonce,
    /// Whether the caller tries only once, instead of waiting for the holder.
    pub(super) once: bool,
    /// Set by a quorum when this client locked some nodes but not a majority, and has retries left.
    /// Possibly no client has a majority, so the `Busy` for that round is retried even with `once`.
    split: bool,
    /// The deadline of the wait.
    until: Instant,
    /// When this nonce was first sent. A grant's deadline counts from this time (D2).
    first_sent: Option<Instant>,
    /// Whether a request with this nonce has an unknown outcome, so the store may have granted it.
    pub(super) unresolved: bool,
    pub(super) entry: Option<QueueEntry>,
    /// Whether a caller that tries only once has already lost a queue entry.
    pub(super) lost_entry: bool,
    /// The number of consecutive failed requests.
    pub(super) failures: u8,
    /// The last pause between two polls.
    last_pause: Micros,
    /// Whether a hint is still to be acted on. See [`Lease::check_now`].
    pub(super) hinted: bool,
    /// Whether a `Watch` was sent and has not failed. In a queue, a watch also ends with its first
    /// hint.
    pub(super) watching: bool,
    /// Whether the store has reported another holder, and no request has failed since. A request
    /// that the wait's deadline cut short does not count as failed.
    pub(super) found_busy: bool,
    /// The reason to report if the wait ends now.
    pub(super) deny_reason: DenyReason,
}

impl Acquiring {
    pub(super) const fn new(nonce: Nonce, once: bool, until: Instant) -> Self {
        Self {
            nonce,
            once,
            split: false,
            until,
            first_sent: None,
            unresolved: false,
            entry: None,
            lost_entry: false,
            failures: 0,
            last_pause: Micros::ZERO,
            hinted: false,
            watching: false,
            found_busy: false,
            deny_reason: DenyReason::Failed(Failure::Unknown),
        }
    }

    /// Returns whether `nonce` is the current attempt's, and has been sent.
    pub(super) fn has_sent(&self, nonce: Nonce) -> bool {
        self.nonce == nonce && self.first_sent.is_some()
    }

    /// Returns whether the nonce is still worth retrying at the time `retry`. A grant's deadline
    /// counts from the nonce's first send (D2), so retries end after half of the usable TTL.
    pub(super) fn is_fresh(&self, retry: Instant, config: &LeaseConfig) -> bool {
        let half = config.usable_micros(config.timing().ttl).divided_by(2);
        self.first_sent.is_some_and(|sent| retry.since(sent) < half)
    }

    /// Returns the deadline of the wait or that of the queue entry, whichever is earlier.
    pub(super) fn phase_timer(&self, config: &LeaseConfig) -> Instant {
        self.until.min(self.entry.map_or(Instant::NEVER, |entry| entry.end(config)))
    }

    /// Applies `shift` to every time in this state, for [`Lease::canonical`].
    pub(super) fn shift(&mut self, shift: impl Fn(Instant) -> Instant) {
        self.until = shift(self.until);
        self.first_sent = self.first_sent.map(&shift);
        if let Some(entry) = &mut self.entry {
            entry.renewed_at = shift(entry.renewed_at);
        }
    }

    fn next_attempt(&mut self) {
        self.nonce = self.nonce.next();
        self.first_sent = None;
        self.unresolved = false;
        self.entry = None;
    }
}

impl Lease {
    /// Brings the poll after a refusal forward to 50 ms from the last `handle`, or to the shortest
    /// poll pause if that is longer. For Tenure's own drivers; not a stable API.
    #[doc(hidden)]
    pub fn poll_soon(&mut self) {
        // The backoff after a failure is never shortened.
        if let Phase::Acquiring(Acquiring { failures: 0, entry: None, .. }) = self.phase
            && let RequestState::At(planned) = self.ttl_request
        {
            let pause = SHORT_POLL_PAUSE.max(self.config.timing().poll_floor);
            self.ttl_request = RequestState::At(planned.min(self.now.timer_after(pause)));
        }
    }

    /// Ends the wait at `until` at the latest, even that of a single try. Call it right after
    /// `Acquire`, with a later time. For Tenure's own drivers; not a stable API.
    #[doc(hidden)]
    pub fn limit_wait(&mut self, until: Instant) {
        if let Phase::Acquiring(acquiring) = &mut self.phase {
            acquiring.until = acquiring.until.min(until);
        }
    }

    /// Ends the wait, and schedules the cleanup of anything that the attempt may have left in the
    /// store.
    pub(super) fn deny(&mut self, reason: DenyReason) {
        let Phase::Acquiring(acquiring) = &self.phase else { return };
        let nonce = acquiring.nonce;
        let queued = acquiring.entry.is_some();
        let unknown = acquiring.unresolved
            || self.claim.is_in_flight()
            || (self.ttl_request.is_in_flight() && !queued);

        self.events.denied(reason);
        self.end();
        if unknown {
            self.schedule_cleanup(nonce, self.action_for_unknown());
        } else if queued {
            self.schedule_cleanup(nonce, Action::Release);
        }
    }

    /// Sends the request that sets a TTL: an `Acquire` or `Enqueue`, or the `Renew` of the queue
    /// entry or the lease.
    pub(super) fn send_ttl_request(&mut self) -> Option<Output> {
        let (output, pending) = match &mut self.phase {
            Phase::Acquiring(Acquiring { nonce, entry: Some(entry), .. }) => {
                // A renewal resets the TTL to the configured one, which may be less than what
                // remains. Shorten the deadline now, because the reply could be lost (D4).
                let ttl = self.config.ttl();
                let renewed = QueueEntry { renewed_at: self.now, ttl: Micros::of(ttl) };
                if renewed.end(&self.config) < entry.end(&self.config) {
                    *entry = renewed;
                }
                let kind = RequestKind::Renew { nonce: *nonce, term: ttl };
                self.send(kind)
            }
            Phase::Acquiring(_) => self.send_acquire()?,
            Phase::Held(_) => self.send_renewal()?,
            Phase::Closed | Phase::Ending { .. } => return None,
        };
        self.ttl_request = pending.into();
        Some(output)
    }

    /// Sends the attempt's `Acquire`, or its `Enqueue` if the store has a queue.
    fn send_acquire(&mut self) -> Option<(Output, SentRequest)> {
        let Phase::Acquiring(acquiring) = &mut self.phase else { return None };
        acquiring.first_sent.get_or_insert(self.now);

        let nonce = acquiring.nonce;
        let ttl = self.config.ttl();
        let block = self.config.waiting() == Waiting::Block && !acquiring.once;
        Some(match self.config.waiting() {
            Waiting::Queue => self.send(RequestKind::Enqueue { nonce, term: ttl }),
            Waiting::Block if block => {
                // The store does not reply until the lock is free, so no reply means busy.
                acquiring.deny_reason = DenyReason::Busy;
                let limit = self.phase_timer();
                self.send_by(RequestKind::Acquire { nonce, term: ttl, block }, limit)
            }
            Waiting::Poll | Waiting::PollAndWatch | Waiting::Block => {
                self.send(RequestKind::Acquire { nonce, term: ttl, block })
            }
        })
    }

    pub(super) fn send_claim(&mut self) -> Option<Output> {
        let Phase::Acquiring(acquiring) = &mut self.phase else { return None };
        acquiring.hinted = false;
        let nonce = acquiring.nonce;
        let (output, pending) = self.send(RequestKind::Claim { nonce, term: self.config.ttl() });
        self.claim = pending.into();
        Some(output)
    }

    pub(super) fn send_watch(&mut self) -> Option<Output> {
        let Phase::Acquiring(acquiring) = &mut self.phase else { return None };
        // Set before the reply, because the watch's hint may arrive first.
        acquiring.watching = true;
        let nonce = self.watched.unwrap_or(acquiring.nonce);
        let (output, pending) = self.send(RequestKind::Watch { nonce });
        self.watch = pending.into();
        self.watched = Some(nonce);
        Some(output)
    }

    /// Returns whether the last watch is still needed. In a queue, a watch belongs to one entry.
    /// Otherwise it serves the whole wait.
    pub(super) fn wants_watch(&self) -> bool {
        match &self.phase {
            Phase::Acquiring(acquiring) => match self.config.waiting() {
                Waiting::Queue => self.watched == Some(acquiring.nonce),
                Waiting::Poll | Waiting::PollAndWatch | Waiting::Block => true,
            },
            Phase::Held(_) | Phase::Closed | Phase::Ending { .. } => false,
        }
    }

    /// Handles the reply to the TTL request. Deadlines count from `sent`.
    pub(super) fn ttl_request_answered(&mut self, reply: Reply, sent: Instant) {
        match self.phase {
            Phase::Acquiring(acquiring) => match acquiring.entry {
                Some(_) => self.entry_renewed(reply, sent),
                None => self.acquire_answered(acquiring, reply, sent),
            },
            Phase::Held(_) => self.renewal_answered(reply, sent),
            Phase::Closed | Phase::Ending { .. } => {}
        }
    }

    pub(super) fn ttl_request_failed(&mut self, failure: Failure) {
        match &self.phase {
            Phase::Acquiring(_) => self.attempt_failed(failure),
            Phase::Held(_) => self.renewal_failed(failure),
            Phase::Closed | Phase::Ending { .. } => {}
        }
    }

    fn acquire_answered(&mut self, acquiring: Acquiring, reply: Reply, sent: Instant) {
        // The store may have granted an earlier copy of this request, and started the TTL then
        // (D2).
        let first = acquiring.first_sent.map_or(sent, |first| first.min(sent));
        match reply {
            Reply::Granted { nonce, token, promise }
                if nonce == acquiring.nonce && promise != Promise::Place =>
            {
                self.granted(nonce, token, promise, first, self.config.timing().ttl);
            }
            Reply::Enqueued { nonce, term: ttl, retry_after }
                if nonce == acquiring.nonce && self.config.waiting() == Waiting::Queue =>
            {
                self.enqueued(Micros::of(ttl), first, retry_after);
            }
            Reply::Busy { retry_after, holder } => self.busy(retry_after, holder),
            Reply::Granted { nonce, .. } | Reply::Enqueued { nonce, .. } => {
                self.unexpected_grant(nonce);
                self.attempt_failed(Failure::Unknown);
            }
            Reply::NotYet { .. }
            | Reply::Renewed { .. }
            | Reply::Gone
            | Reply::Released
            | Reply::Watching => self.attempt_failed(Failure::Unknown),
        }
    }

    /// Handles a `Busy` reply: ends the wait, or schedules the next poll with a new nonce.
    fn busy(&mut self, retry_after: Option<Duration>, holder: Option<Token>) {
        if let Some(holder) = holder {
            self.remember(holder);
        }
        let Phase::Acquiring(acquiring) = &mut self.phase else { return };
        acquiring.failures = 0;
        acquiring.found_busy = true;
        acquiring.deny_reason = DenyReason::Busy;
        let unresolved = acquiring.unresolved;
        let hinted = core::mem::take(&mut acquiring.hinted);

        if acquiring.once {
            if !acquiring.split {
                return self.deny(DenyReason::Busy);
            }
            acquiring.split = false;
        }

        // An earlier copy of the request may still reach the store, and be granted.
        self.next_attempt(unresolved.then(|| self.action_for_unknown()));
        if self.config.waiting() == Waiting::PollAndWatch {
            self.ensure_watch();
        }
        self.ttl_request =
            if hinted { RequestState::Due } else { RequestState::At(self.next_poll(retry_after)) };
    }

    /// Returns when to poll next. The pause uses decorrelated jitter ("Exponential Backoff And
    /// Jitter", AWS Architecture Blog, 2015). If the holder's remaining TTL is known, the poll
    /// comes at most `poll_floor` after it expires.
    pub(super) fn next_poll(&mut self, holder_ttl: Option<Duration>) -> Instant {
        let Timing { poll_floor: floor, poll_ceiling: ceiling, .. } = self.config.timing();
        let Phase::Acquiring(acquiring) = &mut self.phase else { return self.now };
        let longest = acquiring.last_pause.times(3).max(floor).min(ceiling);
        let mut pause = self.jitter.between(floor, longest);
        acquiring.last_pause = pause;

        if let Some(left) = holder_ttl {
            let spread = self.jitter.between(Micros::ZERO, floor);
            pause = pause.min(Micros::of(left).plus(spread));
        }
        self.now.timer_after(pause.max(MIN_POLL_PAUSE))
    }

    /// Calls `on_failure` for a request that has failed.
    ///
    /// A request that is sent just before the wait's deadline gets a short timeout. If it fails
    /// only for that reason, a lock that was busy is still reported as busy (C5).
    pub(super) fn request_failed(
        &mut self,
        pending: SentRequest,
        failure: Failure,
        on_failure: fn(&mut Self, Failure),
    ) {
        let times = (pending.sent, pending.respond_by);
        let stays_busy = matches!(&self.phase, Phase::Acquiring(acquiring)
            if acquiring.found_busy
                && matches!(acquiring.deny_reason, DenyReason::Busy)
                && self.config.is_cut_short(failure, times, acquiring.until, self.now));

        on_failure(self, failure);

        if stays_busy && let Phase::Acquiring(acquiring) = &mut self.phase {
            acquiring.found_busy = true;
            acquiring.deny_reason = DenyReason::Busy;
        }
    }

    /// Handles a failed request: retries with the same nonce, starts a new attempt, or ends the
    /// wait.
    ///
    /// After an unknown outcome, a retry with the same nonce reveals whether the store granted it
    /// (S10). This applies even to a caller that tries only once. A session is closed instead.
    pub(super) fn attempt_failed(&mut self, failure: Failure) {
        let retry = self.next_retry(failure);
        let session = self.is_session_store();
        let Phase::Acquiring(acquiring) = &mut self.phase else { return };
        acquiring.found_busy = false;
        acquiring.deny_reason = DenyReason::Failed(failure);
        let nonce_is_fresh = acquiring.is_fresh(retry, &self.config);

        // A queued attempt keeps its nonce, and so its place.
        if acquiring.entry.is_some() {
            let unknown = failure == Failure::Unknown;
            if acquiring.once && (!nonce_is_fresh || (unknown && session)) {
                if unknown {
                    acquiring.unresolved = true;
                }
                return self.deny(DenyReason::Failed(failure));
            }
            return self.entry_request_failed(failure, retry);
        }

        if failure == Failure::Unknown {
            acquiring.unresolved = true;
        } else if !acquiring.unresolved {
            // The store did not execute the request, but it could still execute a duplicate made by
            // the network. Use a new nonce (S12).
            acquiring.next_attempt();
        }

        let once = acquiring.once;
        let unresolved = acquiring.unresolved;
        // Whether the retry uses the same nonce, to learn the outcome of the earlier request.
        let resolving = unresolved && nonce_is_fresh && !session;

        let permanent = matches!(failure, Failure::Refused { permanent: true, .. });
        let is_final = failure != Failure::Unknown || !resolving;
        if permanent || (once && is_final) {
            return self.deny(DenyReason::Failed(failure));
        }

        if unresolved && !resolving {
            self.next_attempt(Some(self.action_for_unknown()));
        }
        self.ttl_request = RequestState::At(retry);
    }

    /// Counts a failure, and returns when to retry.
    pub(super) fn next_retry(&mut self, failure: Failure) -> Instant {
        let Phase::Acquiring(acquiring) = &mut self.phase else { return self.now };
        let pause = retry_pause(&self.config, &mut self.jitter, acquiring.failures.into());
        acquiring.failures = acquiring.failures.saturating_add(1);
        self.now.timer_after(match failure {
            Failure::Refused { retry_after, .. } => {
                pause.max(retry_after.map_or(Micros::ZERO, Micros::of))
            }
            Failure::NotSent | Failure::Unknown => pause,
        })
    }

    /// Switches to a new nonce, and schedules `cleanup` for the old one.
    pub(super) fn next_attempt(&mut self, cleanup: Option<Action>) {
        let Phase::Acquiring(acquiring) = &mut self.phase else { return };
        let nonce = acquiring.nonce;
        acquiring.next_attempt();
        if let Some(action) = cleanup {
            self.schedule_cleanup(nonce, action);
        }
    }

    /// Returns whether the machine is acquiring for a caller that tries only once.
    pub(crate) const fn tries_once(&self) -> bool {
        matches!(self.phase, Phase::Acquiring(Acquiring { once: true, .. }))
    }

    /// Switches to a new nonce, because the enclosing quorum releases the current one itself. See
    /// [`Acquiring::split`] for `split`.
    pub(crate) fn attempt_released(&mut self, split: bool) {
        self.next_attempt(None);
        if let Phase::Acquiring(acquiring) = &mut self.phase {
            acquiring.split = split;
        }
    }

    /// Releases a grant that arrived after its grace period would have begun, and tries again.
    ///
    /// The wait ends instead if the caller tries only once, or if the store's TTL is too short for
    /// any grant to be usable.
    pub(super) fn grant_too_late(&mut self, ttl_too_short: bool) {
        let retry = self.next_poll(None);
        let Phase::Acquiring(acquiring) = &mut self.phase else { return };
        acquiring.deny_reason = DenyReason::TooLate;
        let give_up = acquiring.once || ttl_too_short;

        if acquiring.entry.is_some() {
            acquiring.watching = false;
            self.watch = RequestState::Idle;
        }
        self.ttl_request = RequestState::Idle;
        self.claim = RequestState::Idle;
        self.next_attempt(Some(Action::Release));

        if give_up {
            return self.deny(DenyReason::TooLate);
        }
        self.ttl_request = RequestState::At(retry);
    }

    pub(super) fn watch_answered(&mut self, reply: Reply) {
        if matches!(reply, Reply::Watching) {
            // A release between the last poll and the start of the watch produced no hint.
            self.check_now();
        } else {
            self.watch_failed();
        }
    }

    /// Continues polling without the watch. The next busy reply requests a new one.
    pub(super) const fn watch_failed(&mut self) {
        if let Phase::Acquiring(acquiring) = &mut self.phase {
            acquiring.watching = false;
        }
    }

    pub(super) fn hint(&mut self) {
        if let Phase::Acquiring(acquiring) = &mut self.phase
            && acquiring.entry.is_some()
        {
            acquiring.watching = false;
        }
        self.check_now();
    }

    /// Requests a watch, unless one is active.
    pub(super) fn ensure_watch(&mut self) {
        let Phase::Acquiring(acquiring) = &self.phase else { return };
        if !acquiring.watching {
            self.watch.expedite();
        }
    }

    /// Asks the store for the lock now, or as soon as the request in flight is answered.
    ///
    /// During the backoff after a failure, it sends nothing early. A waiter in a queue remembers
    /// the hint, and claims after its next successful request.
    fn check_now(&mut self) {
        let Phase::Acquiring(acquiring) = &mut self.phase else { return };
        let queued = acquiring.entry.is_some();
        let state = if queued { &mut self.claim } else { &mut self.ttl_request };
        if state.is_in_flight() || (queued && acquiring.failures > 0) {
            acquiring.hinted = true;
        } else if acquiring.failures == 0 {
            state.expedite();
        }
    }

    pub(super) fn attempt_session_lost(&mut self) {
        let retry = self.next_poll(None);
        let Phase::Acquiring(acquiring) = &mut self.phase else { return };
        let once = acquiring.once;
        acquiring.deny_reason = DenyReason::SessionLost;
        self.restart_attempt(retry, None);
        if once {
            self.deny(DenyReason::SessionLost);
        }
    }

    /// Abandons the attempt and its requests, and starts a new attempt at `retry`.
    pub(super) fn restart_attempt(&mut self, retry: Instant, cleanup: Option<Action>) {
        let Phase::Acquiring(acquiring) = &mut self.phase else { return };
        acquiring.watching = false;
        self.claim = RequestState::Idle;
        self.watch = RequestState::Idle;
        self.ttl_request = RequestState::At(retry);
        self.next_attempt(cleanup);
    }

    /// Ends the wait if its deadline has passed.
    pub(super) fn advance_wait(&mut self) {
        let Phase::Acquiring(acquiring) = &self.phase else { return };
        if acquiring.until <= self.now {
            self.deny(acquiring.deny_reason);
        }
    }
}
