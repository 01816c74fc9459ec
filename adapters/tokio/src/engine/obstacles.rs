//! Records and reports the obstacles to an acquire: failed requests, and other holders.

use std::mem;

use tenure_core::{Failure, Instant, NodeRequest};
use tenure_store::{ErrorKind, StoreError};

use super::{
    Engine, Phase,
    history::{Attempt, History, Report},
    in_flight::Entry,
    metrics, telemetry,
};
use crate::{
    contention::{Epoch, Outcomes},
    context::Contended,
    status::Status,
    store_call::{self, Request, Response},
};

impl Engine {
    /// Records the requests that the machine has just timed out, and drops them unless a late grant
    /// may still arrive.
    pub(super) fn time_out(&mut self, now: Instant) {
        while let Some(entry) = self.in_flight.take_overdue(now) {
            let listen_until = entry.listen_until.filter(|until| *until > now);
            // A request that the caller's timeout cut short must not hide an overload.
            if listen_until.is_none() || !self.last_error().is_some_and(is_overload) {
                let is_held_back = entry.admission.is_held_back();
                let error =
                    if is_held_back { store_call::held_back() } else { store_call::timed_out() };
                self.note_failure(now, &entry, error);
            }
            if let Some(respond_by) = listen_until {
                self.in_flight.add(Entry { respond_by, ..entry });
            }
        }
    }

    /// Records and logs a failed request, and calls the lock's callback.
    pub(super) fn note_failure(&mut self, now: Instant, entry: &Entry, error: StoreError) {
        let active = self.phase == Phase::Active;
        let request = &entry.request;
        let times = (entry.sent, entry.respond_by);
        let until = self.until().unwrap_or(Instant::NEVER);
        let is_cut_short = self.context.config.is_cut_short(error.failure(), times, until, now);
        let is_waiting = active && self.token.is_none();

        // If the caller's timeout cut the request short, a known holder explains the wait better.
        if is_cut_short
            && is_waiting
            && matches!(self.outcomes().obstacle(Epoch::default()), Some(Ok(_)))
        {
            telemetry::request_failed(&self.context.name, request.name(), &error, false);
            return;
        }

        // A request that was cut short shows that the store is failing only once its full timeout
        // has passed.
        if !is_cut_short || entry.listen_until.is_some_and(|until| until <= now) {
            self.share_failure(now, entry, &error);
        }

        let releasing = !active && self.token.is_some() && request.releases();
        let warn = self.should_warn(request, &error);
        let has_caller = !self.is_attempt;
        let error = &*self.history.get_or_insert_default().last_error.insert(error);
        telemetry::request_failed(&self.context.name, request.name(), error, warn);

        if has_caller && active && request.acquires_or_renews() {
            self.context.notify_failure(error);
        } else if has_caller && releasing {
            self.context.notify_release_failure(error);
        }
    }

    /// Lets this process's other waiters see whether the acquire in flight has been sent, or is
    /// still held back by the store's client. They need that if their timeouts end before the
    /// request's.
    pub(super) fn share_admission(&mut self) {
        if self.has_ended() {
            return;
        }
        let is_sharing = self.is_sharing();
        let Some(entry) = self.in_flight.latest_acquire() else { return };
        let is_wanted = is_sharing || entry.admission.is_held_back();
        // Each request is shared only once. Otherwise it could replace a later request.
        if entry.is_shared || !is_wanted {
            return;
        }

        entry.is_shared = true;
        let began = entry.epoch;
        let admission = entry.admission.clone();
        self.outcomes().asked(began, admission);
    }

    /// Tells the other waiters of the process of a reply.
    pub(super) fn share_reply(&mut self, now: Instant, entry: &Entry, response: &Response) {
        let refusal = response.contended();
        if !self.asks_store(entry) {
            return;
        }
        // A lone waiter's reply also matters to those who still follow earlier requests.
        let has_listeners = || self.is_attempt && Outcomes::exist_for(&self.context);
        let is_wanted = self.is_sharing() || refusal.is_some() || has_listeners();
        if !is_wanted {
            return;
        }

        self.outcomes().replied(&self.context, &entry.request, entry.epoch, refusal);
        if let Some(waiter) = self.waiter() {
            waiter.replied(response);
        }
        if let Some(attempt) = self.attempt() {
            attempt.reports.push(Report::Replied { took: now.saturating_since(entry.sent) });
        }
    }

    /// Tells the other waiters of a failure. One that comes after its wait has ended counts too, or
    /// a silent store would go unnoticed among callers with short timeouts.
    fn share_failure(&mut self, now: Instant, entry: &Entry, error: &StoreError) {
        if !self.asks_store(entry) {
            return;
        }

        let outcomes = self.outcomes();
        let is_outdated = self.has_ended() && outcomes.has_reply_after(entry.epoch);
        // A single server's permanent refusal ends its own wait, and may not apply to the others.
        let is_final = store_call::is_permanent(error) && self.context.store.nodes().is_none();
        let is_down = if is_outdated || is_final {
            false
        } else {
            outcomes.failed(&self.context, &entry.request, error)
        };

        if let Some(waiter) = self.waiter() {
            waiter.failed();
        }
        if let Some(Attempt { reports, .. }) = self.attempt() {
            reports.push(Report::Failed { error: error.clone(), is_down });
            // An adapter may give up before the machine does.
            let after = now.min(entry.respond_by).saturating_since(entry.sent);
            if is_down && after >= entry.respond_by.saturating_since(entry.sent) / 2 {
                reports.push(Report::TimedOut { after });
            }
        }
    }

    /// Returns whether `entry` is a waiter's request for the lock, and was not answered locally.
    fn asks_store(&mut self, entry: &Entry) -> bool {
        let raises = matches!(entry.request, Request::Node { kind: NodeRequest::Raise { .. }, .. });
        self.token.is_none()
            && (raises || entry.request.acquires_or_renews())
            && self.waiter().is_none_or(|waiter| waiter.is_active())
    }

    fn is_sharing(&self) -> bool {
        self.history.as_ref().is_some_and(|history| history.outcomes.is_some())
    }

    /// Returns the process's outcomes for the lock.
    pub(super) fn outcomes(&mut self) -> Outcomes {
        let outcomes = &mut self.history.get_or_insert_default().outcomes;
        outcomes.get_or_insert_with(|| Outcomes::of(&self.context)).clone()
    }

    /// Returns whether a failure should be logged as a warning.
    fn should_warn(&self, request: &Request, error: &StoreError) -> bool {
        let last = self.last_error().map(StoreError::kind);
        if self.phase != Phase::Active {
            // A loss has been logged with its cause.
            let lost = matches!(self.publisher.status(), Status::Lost { .. });
            return self.token.is_some() && !lost && last != Some(error.kind());
        }
        if self.token.is_some() && !matches!(request, Request::Proclaim { .. }) {
            // The first failed renewal is logged with the event `AtRisk`.
            let at_risk = self.publisher.status() == Status::AtRisk;
            return at_risk && last.is_some_and(|last| last != error.kind());
        }
        let is_new_pause = asks_for_pause(error) && !self.last_error().is_some_and(asks_for_pause);
        // An overload fails every waiter.
        (last.is_none() || is_new_pause) && !is_overload(error)
    }

    /// Records a reply that names another holder, and reports it to the caller or the local queue.
    pub(super) fn note_contention(&mut self, request: &Request, contended: Option<Contended>) {
        // After the grant, one node of a quorum may still name another holder, who has no majority.
        let waiting = self.token.is_none() && self.phase == Phase::Active;
        if !waiting {
            return;
        }
        let Some(contended) = contended else { return };

        let history = self.history.get_or_insert_default();
        if history
            .waiter
            .as_ref()
            .is_none_or(|waiter| waiter.is_active() || waiter.needs_turnstile())
        {
            history.was_refused = true;
        }
        if history.contended.is_none() && !self.is_attempt {
            metrics::contended();
        }
        history.contended = Some(contended);

        // Several nodes may answer the same attempt.
        let quorum_attempt = request.quorum_attempt();
        if quorum_attempt.is_some() && history.contended_attempt == quorum_attempt {
            return;
        }
        history.contended_attempt = quorum_attempt;

        match self.attempt() {
            Some(attempt) => {
                attempt.highest_holder = attempt.highest_holder.max(contended.holder);
                attempt.reports.push(Report::Refused(contended));
            }
            None => self.context.notify_contended(contended),
        }
    }

    /// Clears the history, except for what a held lease still needs.
    pub(super) fn forget_failures(&mut self) {
        let Some(history) = &mut self.history else { return };
        let History { token_went_back, since, attempt, .. } = mem::take(&mut **history);
        **history = History { token_went_back, since, attempt, ..History::default() };

        let is_empty = token_went_back.is_none() && since.is_none() && history.attempt.is_empty();
        if is_empty {
            self.history = None;
        }
    }
}

fn is_overload(error: &StoreError) -> bool {
    error.kind() == ErrorKind::Overloaded
}

/// Returns whether the store says how long it will refuse, as Redis does after a restart. That
/// explains a wait better than the failures before it.
const fn asks_for_pause(error: &StoreError) -> bool {
    matches!(error.failure(), Failure::Refused { retry_after: Some(_), .. })
}
