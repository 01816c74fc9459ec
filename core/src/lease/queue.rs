//! Waiting in the store's queue. `Enqueue` creates an entry, `Renew` keeps it alive, and `Claim`
//! turns it into the lease once it is first.

use core::time::Duration;

use super::{Lease, MIN_POLL_PAUSE, Phase, cleanup::Action, request::RequestState};
use crate::{Assurance, DenyReason, Failure, Instant, LeaseConfig, Promise, Reply, micros::Micros};

/// The attempt's entry in the store's queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct QueueEntry {
    /// The send time of the `Enqueue` or `Renew` from which `ttl` counts. A `Claim` does not change
    /// it.
    pub(super) renewed_at: Instant,
    pub(super) ttl: Micros,
}

impl QueueEntry {
    /// Returns the deadline after which the store may have dropped the entry.
    pub(super) fn end(&self, config: &LeaseConfig) -> Instant {
        self.renewed_at.deadline_after(config.usable_micros(self.ttl))
    }
}

impl Lease {
    /// Records a new entry, and schedules its renewal and the first claim.
    pub(super) fn enqueued(&mut self, ttl: Micros, sent: Instant, retry_after: Option<Duration>) {
        let Phase::Acquiring(acquiring) = &mut self.phase else { return };
        acquiring.unresolved = false;
        acquiring.entry = Some(QueueEntry { renewed_at: sent, ttl });
        self.schedule_entry_renewal(sent, ttl);
        match retry_after {
            Some(_) => self.not_yet(retry_after),
            None => self.claim = RequestState::Due,
        }
    }

    fn schedule_entry_renewal(&mut self, sent: Instant, ttl: Micros) {
        let next = sent.timer_after(LeaseConfig::renewal_interval(ttl));
        let floor = self.earliest_renewal(ttl);
        self.ttl_request = RequestState::At(next.max(floor));
    }

    /// Handles the reply to the entry's renewal.
    pub(super) fn entry_renewed(&mut self, reply: Reply, sent: Instant) {
        match reply {
            Reply::Renewed { term: ttl } => {
                let ttl = Micros::of(ttl);
                let Phase::Acquiring(acquiring) = &mut self.phase else { return };
                let Some(entry) = &mut acquiring.entry else { return };
                // The entry's deadline only moves forward, unless the store granted a shorter TTL.
                let renewed = QueueEntry { renewed_at: sent, ttl };
                if ttl < entry.ttl || renewed.end(&self.config) > entry.end(&self.config) {
                    *entry = renewed;
                }

                acquiring.failures = 0;
                if acquiring.hinted {
                    self.claim.expedite();
                }
                self.schedule_entry_renewal(sent, ttl);
            }
            Reply::Gone => self.entry_lost(Action::Release),
            Reply::Granted { nonce, .. } | Reply::Enqueued { nonce, .. } => {
                self.unexpected_grant(nonce);
                self.attempt_failed(Failure::Unknown);
            }
            Reply::Busy { .. } | Reply::NotYet { .. } | Reply::Released | Reply::Watching => {
                self.attempt_failed(Failure::Unknown);
            }
        }
    }

    /// Handles the failure of a claim, or of the entry's renewal.
    pub(super) fn entry_request_failed(&mut self, failure: Failure, retry: Instant) {
        match failure {
            Failure::Unknown if self.config.assurance() == Assurance::Session => {
                self.entry_lost(Action::Disconnect);
            }
            Failure::Refused { permanent: true, .. } => self.deny(DenyReason::Failed(failure)),
            Failure::Unknown | Failure::NotSent | Failure::Refused { .. } => {
                if self.ttl_request.is_idle() {
                    self.ttl_request = RequestState::At(retry);
                }
                if self.claim.is_idle() {
                    self.claim = RequestState::At(retry);
                }
            }
        }
    }

    /// Cleans up the entry, and joins the queue again with a new nonce. A caller that tries only
    /// once gives up at its second lost entry (L19).
    fn entry_lost(&mut self, action: Action) {
        let retry = self.next_poll(None);
        self.restart_attempt(retry, Some(action));
        let Phase::Acquiring(acquiring) = &mut self.phase else { return };
        if !acquiring.once {
            return;
        }
        if acquiring.lost_entry {
            let reason = acquiring.deny_reason;
            return self.deny(reason);
        }
        acquiring.lost_entry = true;
    }

    /// Handles the reply to a claim. The grant's TTL counts from the entry's last renewal, or from
    /// `sent` if that is earlier. `Promise::Place` means that the grant lasts as long as the entry.
    pub(super) fn claim_answered(&mut self, reply: Reply, sent: Instant) {
        let Phase::Acquiring(acquiring) = self.phase else { return };
        let Some(entry) = acquiring.entry else { return };
        match reply {
            Reply::Granted { nonce, token, promise } if nonce == acquiring.nonce => {
                let renewed_at = entry.renewed_at.min(sent);
                let (promise, sent) = match promise {
                    Promise::Session => (promise, sent),
                    Promise::Place => (promise, renewed_at),
                    Promise::Term(ttl) => {
                        let ttl = Micros::of(ttl).min(entry.ttl);
                        if self.renewal_time(renewed_at, ttl) <= self.now {
                            return self.claim_again();
                        }
                        (Promise::Term(ttl.get()), renewed_at)
                    }
                };
                self.granted(nonce, token, promise, sent, entry.ttl);
            }
            Reply::NotYet { retry_after } => self.not_yet(retry_after),
            Reply::Gone => self.entry_lost(Action::Release),
            Reply::Granted { nonce, .. } | Reply::Enqueued { nonce, .. } => {
                self.unexpected_grant(nonce);
                self.claim_failed(Failure::Unknown);
            }
            Reply::Busy { .. } | Reply::Renewed { .. } | Reply::Released | Reply::Watching => {
                self.claim_failed(Failure::Unknown);
            }
        }
    }

    /// Repeats a claim whose grant is already due for renewal.
    ///
    /// A store may hand the lock to the next waiter with a short TTL, and give it the full TTL at
    /// the next claim. The first repeat is immediate, and later ones back off. A caller that tries
    /// only once gives up when it would stop retrying a failed request (L19).
    fn claim_again(&mut self) {
        let retry = self.next_retry(Failure::Unknown);
        let Phase::Acquiring(acquiring) = &mut self.phase else { return };

        // A single short grant after a wait is a normal hand-off, so a wait that times out during
        // it is still `Busy`.
        let was_busy = matches!(acquiring.deny_reason, DenyReason::Busy);
        if was_busy && acquiring.failures == 1 {
            self.claim = RequestState::Due;
            return;
        }

        let has_repeated = was_busy || matches!(acquiring.deny_reason, DenyReason::TooLate);
        acquiring.deny_reason = DenyReason::TooLate;
        if !has_repeated {
            self.claim = RequestState::Due;
        } else if acquiring.once && !acquiring.is_fresh(retry, &self.config) {
            self.deny(DenyReason::TooLate);
        } else {
            self.claim = RequestState::At(retry);
        }
    }

    /// Handles the reply that other waiters are ahead: ends the wait, or schedules the next claim.
    fn not_yet(&mut self, retry_after: Option<Duration>) {
        let next = match retry_after.map(Micros::of) {
            Some(longest) => {
                let pause = self.jitter.between(longest.divided_by(2), longest);
                self.now.timer_after(pause.max(MIN_POLL_PAUSE))
            }
            None => self.next_poll(None),
        };
        let Phase::Acquiring(acquiring) = &mut self.phase else { return };
        if acquiring.once {
            return self.deny(DenyReason::Busy);
        }

        acquiring.failures = 0;
        acquiring.found_busy = true;
        acquiring.deny_reason = DenyReason::Busy;
        let hinted = core::mem::take(&mut acquiring.hinted);
        if retry_after.is_none() {
            self.ensure_watch();
        }
        self.claim = if hinted { RequestState::Due } else { RequestState::At(next) };
    }

    pub(super) fn claim_failed(&mut self, failure: Failure) {
        let Phase::Acquiring(acquiring) = &self.phase else { return };
        if acquiring.entry.is_some() {
            self.attempt_failed(failure);
        }
    }

    /// Gives up the entry if its deadline has passed.
    pub(super) fn advance_entry(&mut self) {
        let Phase::Acquiring(acquiring) = &self.phase else { return };
        if acquiring.entry.is_some_and(|entry| entry.end(&self.config) <= self.now) {
            let in_flight = self.ttl_request.is_in_flight() || self.claim.is_in_flight();
            let action = if in_flight { self.action_for_unknown() } else { Action::Release };
            self.entry_lost(action);
        }
    }
}
