//! Models an adapter's shortcut for a queued waiter.
//!
//! A waiter normally sends a `Claim` to ask whether the lock is now its own. If the store has
//! already notified the adapter of the grant, the adapter answers that `Claim` without a request.

use std::time::Duration;

use tenure_core::{Instant, Nonce, Promise, Reply, RequestKind};

use crate::{
    clock::Micros,
    machine::{Answer, Request},
    store::{Grant, HAND_OFF_TTL},
};

/// A client's queued attempt, and the grant notification for it, if one has arrived.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Notifications {
    /// The attempt's nonce and the time of its first `Enqueue`, on the client's clock.
    waits: Option<(Nonce, Micros)>,
    notified: Option<Grant>,
}

impl Notifications {
    /// Keeps a notification, if it is for the current attempt.
    pub(crate) fn receive(&mut self, grant: Grant) {
        if self.waits.is_some_and(|(nonce, _)| nonce == grant.nonce) {
            self.notified = Some(grant);
        }
    }

    /// Returns a local reply if `request` claims a notified grant. Each notification is used once.
    /// Its age is unknown, so the TTL counts from the first `Enqueue`.
    pub(crate) fn answer(&mut self, now: Micros, request: Request) -> Option<Answer> {
        match request {
            Request::Store(RequestKind::Enqueue { nonce, .. }) => {
                if self.waits.is_none_or(|(known, _)| known != nonce) {
                    *self = Self { waits: Some((nonce, now)), notified: None };
                }
                None
            }
            Request::Store(RequestKind::Claim { nonce, .. }) => {
                let Grant { token, .. } = self.notified.take_if(|grant| grant.nonce == nonce)?;
                let (_, since) = self.waits.take()?;
                let promise = Promise::Term(Duration::from_micros(HAND_OFF_TTL));
                let reply = Reply::Granted { nonce, token, promise };
                Some(Answer::Store { reply, as_of: Some(Instant::from_micros(since)) })
            }
            Request::Store(_) | Request::Node(_) => None,
        }
    }
}
