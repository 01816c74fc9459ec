//! What an adapter knows of the locks that were handed to its attempts.

use std::time::Duration;

use tenure_core::{Instant, Nonce, Promise, Reply, RequestKind};

use crate::{
    clock::Micros,
    machine::{Answer, Ask},
    store::{Grant, HANDED},
};

/// The attempt that waits in a queue, and the call that told it that it has the lock.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Calls {
    /// When it first asked for a place, by the client's clock.
    waits: Option<(Nonce, Micros)>,
    called: Option<Grant>,
}

impl Calls {
    pub(crate) fn hear(&mut self, grant: Grant) {
        if self.waits.is_some_and(|(nonce, _)| nonce == grant.nonce) {
            self.called = Some(grant);
        }
    }

    /// The answer to a request that need not leave the host: once, and as of when the attempt first
    /// asked, since nobody can tell how old the call is.
    pub(crate) fn answer(&mut self, now: Micros, ask: Ask) -> Option<Answer> {
        match ask {
            Ask::Store(RequestKind::Enqueue { nonce, .. }) => {
                if self.waits.is_none_or(|(known, _)| known != nonce) {
                    *self = Self { waits: Some((nonce, now)), called: None };
                }
                None
            }
            Ask::Store(RequestKind::Claim { nonce, .. }) => {
                let Grant { token, .. } = self.called.take_if(|grant| grant.nonce == nonce)?;
                let (_, since) = self.waits.take()?;
                let promise = Promise::Term(Duration::from_micros(HANDED));
                let reply = Reply::Granted { nonce, token, promise };
                Some(Answer::Store { reply, as_of: Some(Instant::from_micros(since)) })
            }
            Ask::Store(_) | Ask::Node(_) => None,
        }
    }
}
