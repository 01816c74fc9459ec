//! Wraps one `Lease`, and checks what it does around a detach, which is the holder's side of a
//! transfer.
//!
//! A lease may be detached only while it is held and its last renewal has succeeded. Afterwards,
//! the machine must never hold, renew or release it (S45).

use std::task::Poll;

use tenure_core::{
    Basis, DetachError, Detached, Event, Input, Instant, Lease, Nonce, OpId, Output, Promise,
    Reply, RequestKind, Token,
};
use tenure_monitor::{Monitor, Settings};

use super::seen;
use crate::{
    monitor::DeferredMonitor,
    tally::Tally,
    violation::{Violation, require},
};

/// A lease whose inputs, outputs and detaches are checked.
pub(super) struct Holder {
    lease: Lease,
    pub(super) monitor: DeferredMonitor,
    /// Whether the application has asked for a detach, and has no result yet.
    pub(super) detaching: bool,
    /// The ID and the timeout of the last renewal. `None` if it succeeded, or none was sent.
    renewal: Option<(OpId, Instant)>,
    /// Whether the last grant's TTL was not the requested one, so it must be renewed first.
    has_short_grant: bool,
    has_renewed: bool,
    /// The nonces of the leases that were detached.
    pub(super) detached: Vec<Nonce>,
}

impl Holder {
    pub(super) fn new(lease: Lease, settings: Settings) -> Self {
        Self {
            monitor: DeferredMonitor::new(Monitor::lease(settings)),
            lease,
            detaching: false,
            renewal: None,
            has_short_grant: false,
            has_renewed: false,
            detached: Vec::new(),
        }
    }

    /// Returns the token and the deadline, if the lease is held.
    pub(super) fn held(&self, now: Instant) -> Option<(Token, Instant)> {
        let held = self.lease.held(now)?;
        let Basis::Term { until } = held.basis else { return None };
        Some((held.token, until))
    }

    /// Passes an input to the lease, and tracks its grants and renewals.
    pub(super) fn handle(&mut self, now: Instant, input: Input, tally: &mut Tally) {
        match input {
            Input::Acquire { .. } => {
                self.renewal = None;
                self.has_renewed = false;
            }
            Input::Reply { op, reply: Reply::Renewed { .. }, .. }
                if self
                    .renewal
                    .is_some_and(|(sent, respond_by)| sent == op && now < respond_by) =>
            {
                self.renewal = None;
                self.has_renewed = true;
            }
            Input::Reply { reply: Reply::Granted { nonce, promise, .. }, .. } => {
                self.has_short_grant = promise != Promise::Term(self.lease.config().ttl());
                tally.count_if(self.detached.contains(&nonce), seen::LATE_GRANT);
            }
            _ => {}
        }
        self.lease.handle(now, input);
        self.monitor.handled(now, input.into(), self.lease.held(now));
    }

    /// Tries to detach the lease, and checks the result. Returns the grant and its deadline if the
    /// lease was detached.
    pub(super) fn detach(
        &mut self,
        now: Instant,
        tally: &mut Tally,
    ) -> Result<Option<(Detached, Instant)>, Violation> {
        let before = self.held(now);
        let result = self.lease.detach(now);
        self.monitor.check(|monitor| monitor.detached(now, result, self.lease.held(now)));
        self.detaching = result.is_pending();

        // A detach that is pending or has failed must leave the lease as it was.
        let Poll::Ready(Ok(grant)) = result else {
            tally.count(match result {
                Poll::Pending => seen::PENDING,
                Poll::Ready(Err(DetachError::AtRisk)) => seen::AT_RISK,
                Poll::Ready(_) => seen::NOT_HELD,
            });
            return check(self.held(now) == before, "a failed detach changed the lease")
                .map(|()| None);
        };

        // The detach succeeded. Check that it was allowed.
        let grace = self.lease.config().grace();
        let usable = before
            .filter(|(token, until)| *token == grant.token && until.saturating_since(now) > grace);
        check(usable.is_some(), "detached in or after the grace period")?;
        check(self.renewal.is_none(), "detached although the last renewal has not succeeded")?;
        check(self.has_renewed || !self.has_short_grant, "a short grant was detached")?;
        check(self.held(now).is_none(), "the lease is held after its detach")?;

        tally.count(seen::DETACHED);
        tally.count_if(self.has_short_grant, seen::TOPPED_UP);
        self.detached.push(grant.nonce);
        Ok(usable.map(|(_, until)| (grant, until)))
    }

    /// Polls the lease once, and checks the output.
    pub(super) fn poll(&mut self, now: Instant, tally: &mut Tally) -> Result<Output, Violation> {
        let output = self.lease.poll();
        self.monitor.polled(output.into(), self.lease.held(now));
        match output {
            Output::Request { op, kind, respond_by } => {
                check(!self.detached.contains(&kind.nonce()), "a request for a detached lease")?;
                if let RequestKind::Renew { .. } = kind {
                    self.renewal = Some((op, respond_by));
                }
            }
            Output::Event { event: Event::Acquired { .. }, .. } => {
                check(self.held(now).is_some(), "`Acquired` after the lease has ended")?;
                tally.count_if(!self.detached.is_empty(), seen::REUSED);
            }
            Output::Event { .. } => {}
            Output::Wait(_) => {
                let is_renewing = self.renewal.is_some_and(|(_, timeout)| now < timeout);
                check(is_renewing || !self.detaching, "a detach is pending without a renewal")?;
            }
        }
        Ok(output)
    }
}

fn check(holds: bool, why: &str) -> Result<(), Violation> {
    require(holds, "S45", || why.to_owned())
}
