//! Exclusive session locks, whose waiters block in FIFO order, like PostgreSQL's advisory locks.

use std::collections::{BTreeMap, HashSet};

use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};

use super::entry::{Entry, next_token};
use crate::time::Micros;

/// The session locks of a server. Each nonce has a session of its own.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    counter: u64,
    /// The holder of each lock, and then its waiters.
    by_name: BTreeMap<String, Vec<(Nonce, Entry)>>,
    /// The nonces whose session has ended.
    closed: HashSet<Nonce>,
}

impl Sessions {
    /// Executes a request. An acquire that blocks keeps its place after `Busy`, and may be
    /// repeated.
    pub(crate) fn execute(&mut self, name: &str, request: RequestKind) -> Reply {
        let nonce = request.nonce();
        let queue = self.by_name.entry(name.to_owned()).or_default();
        let position = queue.iter().position(|(own, _)| *own == nonce);

        match request {
            RequestKind::Acquire { block, .. } => {
                let is_new = position.is_none() && !self.closed.contains(&nonce);
                if is_new && (block || queue.is_empty()) {
                    let token = next_token(&mut self.counter);
                    queue.push((nonce, Entry { token, until: Micros::MAX }));
                }

                match queue.first() {
                    Some((holder, entry)) if *holder == nonce => {
                        Reply::Granted { nonce, token: entry.token, promise: Promise::Session }
                    }
                    Some((_, entry)) if !block => {
                        Reply::Busy { retry_after: None, holder: Some(entry.token) }
                    }
                    Some(_) | None => Reply::Busy { retry_after: None, holder: None },
                }
            }
            RequestKind::Renew { term, .. } if position == Some(0) => Reply::Renewed { term },
            RequestKind::Renew { .. } => Reply::Gone,
            RequestKind::Release { .. } | _ => {
                self.close(name, nonce);
                Reply::Released
            }
        }
    }

    /// Ends the session's hold or wait. An acquire that is still on its way has no effect.
    pub(crate) fn close(&mut self, name: &str, nonce: Nonce) {
        self.closed.insert(nonce);
        self.leave(name, nonce);
    }

    /// Ends the session's hold or wait. It may ask again.
    pub(crate) fn leave(&mut self, name: &str, nonce: Nonce) {
        if let Some(queue) = self.by_name.get_mut(name) {
            queue.retain(|(own, _)| *own != nonce);
        }
    }

    /// Returns the token of the holder, unless that is `nonce`.
    pub(crate) fn other_holder(&self, name: &str, nonce: Nonce) -> Option<Token> {
        let (holder, entry) = self.by_name.get(name)?.first()?;
        (*holder != nonce).then_some(entry.token)
    }

    /// Returns whether `nonce` waits behind a holder.
    pub(crate) fn is_waiting(&self, name: &str, nonce: Nonce) -> bool {
        self.by_name.get(name).into_iter().flatten().skip(1).any(|(own, _)| *own == nonce)
    }

    pub(super) fn entries(&self, name: &str) -> impl Iterator<Item = Entry> {
        self.by_name.get(name).into_iter().flatten().map(|(_, entry)| *entry)
    }
}
