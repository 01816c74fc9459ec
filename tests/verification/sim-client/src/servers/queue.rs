//! A store with a FIFO queue for each exclusive lock, which can lose and reorder entries.

use std::collections::BTreeMap;

use tenure_core::{Nonce, Promise, Reply, RequestKind};

use super::entry::{Entry, next_token};
use crate::time::{Micros, micros};

/// The queue of each lock. Its first entry holds the lock.
#[derive(Debug, Default)]
pub(crate) struct Queues {
    counter: u64,
    by_name: BTreeMap<String, Vec<(Nonce, Entry)>>,
}

impl Queues {
    /// Executes a request on the queue of the lock `name`.
    pub(crate) fn execute(&mut self, name: &str, request: RequestKind, now: Micros) -> Reply {
        let queue = self.by_name.entry(name.to_owned()).or_default();
        let nonce = request.nonce();
        queue.retain(|(_, entry)| entry.until > now);

        // Find the nonce's entry. Only `Enqueue` creates one.
        let position = match (queue.iter().position(|(own, _)| *own == nonce), request) {
            (Some(position), _) => position,
            (None, RequestKind::Enqueue { term, .. }) => {
                let token = next_token(&mut self.counter);
                queue.push((nonce, Entry { token, until: now + micros(term) }));
                queue.len() - 1
            }
            (None, _) => return Reply::Gone,
        };

        let entry = &mut queue[position].1;
        let granted = |promise| Reply::Granted { nonce, token: entry.token, promise };
        match request {
            RequestKind::Enqueue { term, .. } if position == 0 => granted(Promise::Term(term)),
            RequestKind::Enqueue { term, .. } => Reply::Enqueued { nonce, term, retry_after: None },
            // `Promise::Place` means that the lock lasts as long as the queue entry does.
            RequestKind::Claim { .. } if position == 0 => granted(Promise::Place),
            RequestKind::Claim { .. } => Reply::NotYet { retry_after: None },
            RequestKind::Renew { term, .. } => {
                entry.until = now + micros(term);
                Reply::Renewed { term }
            }
            RequestKind::Release { .. } | _ => {
                queue.remove(position);
                Reply::Released
            }
        }
    }

    /// Removes the first `count` waiters' entries, or moves them to the end if `keeps` is true.
    pub(crate) fn displace(&mut self, name: &str, count: usize, keeps: bool, now: Micros) {
        let Some(queue) = self.by_name.get_mut(name) else { return };
        queue.retain(|(_, entry)| entry.until > now);
        for _ in 0..count.min(queue.len().saturating_sub(1)) {
            // Index 0 is the holder, so index 1 is the first waiter.
            let (nonce, entry) = queue.remove(1);
            let token = next_token(&mut self.counter);
            if keeps {
                queue.push((nonce, Entry { token, ..entry }));
            }
        }
    }

    /// Returns the nonce of the first unexpired entry.
    pub(crate) fn first(&self, name: &str, now: Micros) -> Option<Nonce> {
        self.by_name.get(name)?.iter().find(|(_, entry)| entry.until > now).map(|(nonce, _)| *nonce)
    }

    pub(super) fn entries(&self, name: &str) -> impl Iterator<Item = Entry> {
        self.by_name.get(name).into_iter().flatten().map(|(_, entry)| *entry)
    }
}
