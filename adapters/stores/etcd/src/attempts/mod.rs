//! Executes the requests of lock attempts: reuses leases, replaces polls with watches, and batches
//! renewals.
//!
//! `tests/verification/sim-client` compiles this folder with a simulated [`Transport`], so it must
//! not use the rest of this crate, and must be deterministic on a paused clock.

mod leases;
mod renewals;
pub(crate) mod transport;
mod watches;

use std::fmt;

use tenure_core::{Nonce, Reply, RequestKind};
use tenure_dialects::etcd::{self as dialect, Operation, Step};
use tenure_store::{Answer, Call, Clock, StoreError};
use tokio::time::{Duration, Instant};

use self::{leases::LeasePool, transport::Transport, watches::Watches};

/// How often a waiter checks that it can still rely on its watch, and polls if it cannot.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

/// What an acquire asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Exclusive,
    Shared,
}

/// The state of one client's attempts.
pub(crate) struct Attempts {
    pub(crate) leases: LeasePool,
    watches: Watches,
    clock: Box<dyn Clock>,
}

impl Attempts {
    pub(crate) fn new(clock: impl Clock) -> Self {
        Self { leases: LeasePool::default(), watches: Watches::default(), clock: Box::new(clock) }
    }

    /// Executes one request of an attempt. The future may be dropped at any time.
    pub(crate) async fn execute<T: Transport>(
        &self,
        transport: &T,
        mode: Mode,
        call: Call<'_>,
        deadline: Instant,
    ) -> Result<Answer, StoreError> {
        if let RequestKind::Unwatch { nonce } = call.request {
            self.watches.stop(nonce);
        }
        if let RequestKind::Claim { nonce, term } = call.request
            && self.can_skip_claim(nonce, term)
        {
            return Ok(self.not_yet(nonce).into());
        }

        // Run the request's conversation, one etcd operation at a time.
        let pending = self.leases.begin(call.request, self.clock.now());
        let start = if mode == Mode::Shared { dialect::start_shared } else { dialect::start };
        let (mut conversation, mut step) =
            start(call.lock.as_bytes(), call.request, pending.reusable_lease);
        let mut responses = Vec::new();
        let outcome = loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(outcome) => {
                    break outcome.map_err(|error| transport.error(error, &responses));
                }
            };
            let next = if let Operation::Watch { key } = &operation {
                transport.watch(key, deadline).await.map(|subscription| {
                    self.watches.start(call.request.nonce(), subscription, call.notices.clone());
                    conversation.next(dialect::Answer::Watching)
                })
            } else {
                transport.send(&operation, deadline).await.map(|response| {
                    let next = T::decode(&response, |answer| conversation.next(answer));
                    responses.push(response);
                    next
                })
            };
            match next {
                Ok(next) => step = next,
                Err(error) => {
                    let failure = conversation.interrupted(error.failure());
                    break Err(error.with_failure(failure));
                }
            }
        };

        let summary = outcome.as_ref().map_err(StoreError::failure).copied();
        self.leases.finish(pending, conversation.reusable_lease(), summary);

        // Remember whether the attempt must wait, so that its next claim may need no request.
        let mut reply = outcome?;
        let nonce = call.request.nonce();
        if conversation.waits() {
            self.watches.verify(nonce);
        }
        if conversation.waits() || matches!(reply, Reply::Enqueued { .. }) {
            self.leases.set_blocked(nonce);
        }
        if let Reply::NotYet { .. } = reply {
            self.watches.confirm(nonce);
            reply = self.not_yet(nonce);
        }
        Ok(match pending.as_of {
            Some(as_of) => Answer::shared(reply, as_of),
            None => Answer::from(reply),
        })
    }

    /// Returns whether the previous response or the watch shows that there is still a predecessor,
    /// which is an earlier key in the queue. This call uses up the previous response, so that it
    /// counts for only one claim.
    fn can_skip_claim(&self, nonce: Nonce, ttl: Duration) -> bool {
        let was_blocked = self.leases.take_blocked(nonce);
        if was_blocked && self.watches.has_fired(nonce) != Some(true) {
            return true;
        }
        self.watches.replaces_poll(nonce, ttl)
    }

    /// Returns the reply for a waiter that still has a predecessor. With an active watch it need
    /// not poll soon. Without one, its machine requests a watch.
    fn not_yet(&self, nonce: Nonce) -> Reply {
        let is_watching = self.watches.has_fired(nonce) == Some(false);
        Reply::NotYet { retry_after: is_watching.then_some(RECHECK_INTERVAL) }
    }
}

impl fmt::Debug for Attempts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Attempts").field(&self.leases).field(&self.watches).finish()
    }
}
