//! Records and reports what is in an acquire's way: failed requests, and other holders.

use tenure_core::Instant;
use tenure_store::{ErrorKind, StoreError};

use super::{Engine, Phase, history::History, in_flight::Entry, metrics, telemetry};
use crate::{
    context::Contended,
    request::{self, Request},
    status::Status,
};

impl Engine {
    /// Records the requests that the machine has just timed out, and drops them unless a late grant
    /// may still arrive.
    pub(super) fn time_out(&mut self, now: Instant) {
        while let Some(entry) = self.in_flight.take_overdue(now) {
            let listen_until = entry.listen_until.filter(|until| *until > now);
            // A request that the caller's timeout cut short must not hide an overload.
            if listen_until.is_none() || !self.last_error().is_some_and(is_overload) {
                self.note_failure(now, &entry, request::timed_out());
            }
            if let Some(respond_by) = listen_until {
                self.in_flight.add(Entry { respond_by, ..entry });
            }
        }
    }

    pub(super) fn note_failure(&mut self, now: Instant, entry: &Entry, error: StoreError) {
        let (active, request) = (self.phase == Phase::Active, &entry.request);
        let (times, until) =
            ((entry.sent, entry.respond_by), self.until().unwrap_or(Instant::NEVER));
        let is_cut_short = self.context.config.is_cut_short(error.failure(), times, until, now);
        if request.acquires_or_renews()
            && let Some(waiter) = self.waiter()
        {
            waiter.failed(request, &error, is_cut_short);
        }
        if let Some(history) = self.history.as_mut().filter(|it| active && it.found_busy) {
            if is_cut_short {
                return telemetry::request_failed(
                    &self.context.name,
                    request.name(),
                    &error,
                    false,
                );
            }
            history.found_busy = false;
        }
        let releasing = !active && self.token.is_some() && request.releases();
        let warn = self.is_news(request, &error);
        let error = &*self.history.get_or_insert_default().last_error.insert(error);
        telemetry::request_failed(&self.context.name, request.name(), error, warn);
        if active && request.acquires_or_renews() {
            self.context.notify_failure(error);
        } else if releasing {
            self.context.notify_release_failure(error);
        }
    }

    /// Returns whether a failure should be logged as a warning.
    fn is_news(&self, request: &Request, error: &StoreError) -> bool {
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
        // An overload fails every waiter.
        last.is_none() && !is_overload(error)
    }

    pub(super) fn note_contention(&mut self, request: &Request, contended: Option<Contended>) {
        // After the grant, one node of a quorum may still name another holder, who has no majority.
        let waiting = self.token.is_none() && self.phase == Phase::Active;
        let Some(contended) = contended.filter(|_| waiting) else { return };
        let history = self.history.get_or_insert_default();
        history.was_refused |=
            history.waiter.as_ref().is_none_or(|it| it.is_active() || it.needs_turnstile());
        // One node's answer says nothing about a majority.
        history.found_busy |= self.context.store.nodes().is_none();
        if history.contended.replace(contended).is_none() {
            metrics::contended();
        }
        // Several nodes may answer the same attempt.
        let attempt = request.quorum_attempt();
        if attempt.is_none() || history.contended_attempt != attempt {
            history.contended_attempt = attempt;
            self.context.notify_contended(contended);
        }
    }

    pub(super) fn forget_failures(&mut self) {
        self.history = self.history.take().and_then(|history| {
            let History { token_went_back, nonce, since, .. } = *history;
            (token_went_back.is_some() || nonce.is_some())
                .then(|| Box::new(History { token_went_back, nonce, since, ..History::default() }))
        });
    }
}

fn is_overload(error: &StoreError) -> bool {
    error.kind() == ErrorKind::Overloaded
}
