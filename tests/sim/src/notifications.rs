//! What an adapter knows of the locks that were handed to its attempts.

use std::time::Duration;

use tenure_core::{Instant, Nonce, Promise, Reply, RequestKind};

use crate::{
    clock::Micros,
    machine::{Answer, Request},
    store::{Grant, HAND_OFF_TTL},
};

/// The attempt that waits in a queue, and the call that told it that it has the lock.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Notifications {
    /// When it first asked for a place, by the client's clock.
    waits: Option<(Nonce, Micros)>,
    notified: Option<Grant>,
}

impl Notifications {
    pub(crate) fn receive(&mut self, grant: Grant) {
        if self.waits.is_some_and(|(nonce, _)| nonce == grant.nonce) {
            self.notified = Some(grant);
        }
    }

    /// The answer to a request that need not leave the host: once, and as of when the attempt first
    /// asked, since nobody can tell how old the call is.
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
