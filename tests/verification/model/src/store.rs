//! The store that the models' clients send their requests to.

use std::time::Duration;

use tenure_core::{Leader, NodeReply, NodeRequest, Nonce, Promise, Reply, RequestKind, Token};

use crate::config::TICK;

/// A model of a single store or a quorum node, with one lock. It keeps the remaining TTL instead of
/// an expiry time, so its state does not depend on absolute time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Store {
    pub(crate) record: Option<Record>,
    /// The highest token so far, or 0. It survives expiry and release.
    counter: u64,
    pub(crate) data_state: DataState,
}

/// The lock's current grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Record {
    pub(crate) nonce: Nonce,
    /// The owner's index. Only the checks use it: a real store does not know it.
    pub(crate) client: usize,
    /// The grant's token, or `None` on a quorum node.
    pub(crate) token: Option<Token>,
    /// The edition of the value that the leader has published.
    edition: Option<u32>,
    /// The remaining TTL, in microseconds.
    remaining: u64,
}

/// Whether a node has lost its data, and how it behaves afterwards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum DataState {
    #[default]
    Intact,
    /// The node has detected the loss, and refuses every request.
    LossDetected,
    /// The node stays offline until every lease that it may have granted has ended.
    Offline,
    /// The node serves requests as if it were new.
    Lost,
}

impl Store {
    /// Returns an unlocked node with the given token counter.
    pub(crate) fn with_counter(counter: u64) -> Self {
        Self { counter, ..Self::default() }
    }

    pub(crate) const fn counter(&self) -> u64 {
        self.counter
    }

    /// Advances the time by one tick, and removes the record if it has expired.
    pub(crate) fn tick(&mut self) {
        if let Some(record) = &mut self.record {
            record.remaining = record.remaining.saturating_sub(TICK);
        }
        if self.record.is_some_and(|record| record.remaining == 0) {
            self.record = None;
        }
    }

    /// Deletes the record and the counter. `data_state` is how the node behaves afterwards.
    pub(crate) fn lose_data(&mut self, data_state: DataState) {
        *self = Self { data_state, ..Self::default() };
    }

    /// Executes a request as a single store. Returns `None` if it is not supported.
    pub(crate) fn serve(&mut self, client: usize, kind: RequestKind) -> Option<Reply> {
        Some(match kind {
            RequestKind::Acquire { nonce, term: ttl, .. } => self.acquire(client, nonce, ttl),
            RequestKind::Renew { nonce, term: ttl } => {
                if self.renew(nonce, ttl) {
                    Reply::Renewed { term: ttl }
                } else {
                    Reply::Gone
                }
            }
            RequestKind::Release { nonce } => {
                if self.release(nonce) {
                    Reply::Released
                } else {
                    Reply::Gone
                }
            }
            RequestKind::Enqueue { .. }
            | RequestKind::Claim { .. }
            | RequestKind::Disconnect { .. }
            | RequestKind::Watch { .. }
            | RequestKind::Unwatch { .. }
            | _ => return None,
        })
    }

    /// Executes a request as a quorum node. Returns `None` if the node refuses it.
    pub(crate) fn serve_as_node(
        &mut self,
        client: usize,
        request: NodeRequest,
    ) -> Option<NodeReply> {
        if matches!(self.data_state, DataState::LossDetected | DataState::Offline) {
            return None;
        }
        Some(match request {
            NodeRequest::Lock { nonce, term: ttl, guess } => self.lock(client, nonce, ttl, guess),
            NodeRequest::Raise { nonce, token } => self.raise(nonce, token),
            NodeRequest::Renew { nonce, term: ttl } => {
                if self.renew(nonce, ttl) {
                    NodeReply::Renewed { term: ttl }
                } else {
                    NodeReply::Gone
                }
            }
            NodeRequest::Release { nonce } => {
                if self.release(nonce) {
                    NodeReply::Released
                } else {
                    NodeReply::Gone
                }
            }
            _ => return None,
        })
    }

    pub(crate) fn owner(&self) -> Option<Nonce> {
        self.record.map(|record| record.nonce)
    }

    /// Publishes a value if `leader` owns the lock and has published no later edition. Returns
    /// whether it did.
    pub(crate) fn publish(&mut self, leader: Leader) -> bool {
        let Some(record) = &mut self.record else { return false };
        let is_outdated = record.edition.is_some_and(|published| published > leader.edition);
        if record.nonce != leader.nonce || is_outdated {
            return false;
        }

        record.edition = Some(leader.edition);
        true
    }

    /// Returns the leader and its remaining TTL, if it has published a value.
    pub(crate) fn published(&self) -> Option<(Leader, Duration)> {
        let Record { nonce, token, edition, remaining, .. } = self.record?;
        let leader = Leader { nonce, token: token?, edition: edition? };
        Some((leader, Duration::from_micros(remaining)))
    }

    fn acquire(&mut self, client: usize, nonce: Nonce, ttl: Duration) -> Reply {
        let granted = |token| Reply::Granted { nonce, token, promise: Promise::Term(ttl) };
        match self.record {
            Some(Record { nonce: owner, token: Some(token), .. }) if owner == nonce => {
                granted(token)
            }
            Some(_) => Reply::Busy { retry_after: None, holder: None },
            None => {
                self.counter += 1;
                let token = Token::new(self.counter);
                self.record =
                    Some(Record { nonce, client, token, edition: None, remaining: micros(ttl) });
                granted(token.unwrap_or(Token::MAX))
            }
        }
    }

    fn lock(&mut self, client: usize, nonce: Nonce, ttl: Duration, guess: Token) -> NodeReply {
        if self.owner().is_some_and(|owner| owner != nonce) {
            return NodeReply::Busy { retry_after: None, counter: Token::new(self.counter) };
        }
        let record = Record { nonce, client, token: None, edition: None, remaining: micros(ttl) };
        self.record.get_or_insert(record);
        let accepted = guess.get() > self.counter;
        if accepted {
            self.counter = guess.get();
        }
        NodeReply::Locked { nonce, term: ttl, accepted, counter: Token::new(self.counter) }
    }

    fn raise(&mut self, nonce: Nonce, token: Token) -> NodeReply {
        if self.owner() != Some(nonce) {
            return NodeReply::Gone;
        }
        if token.get() <= self.counter {
            return NodeReply::Higher { counter: Token::new(self.counter).unwrap_or(Token::MIN) };
        }
        self.counter = token.get();
        NodeReply::Raised
    }

    fn renew(&mut self, nonce: Nonce, ttl: Duration) -> bool {
        match &mut self.record {
            Some(record) if record.nonce == nonce => {
                record.remaining = micros(ttl);
                true
            }
            Some(_) | None => false,
        }
    }

    fn release(&mut self, nonce: Nonce) -> bool {
        self.record.take_if(|record| record.nonce == nonce).is_some()
    }
}

fn micros(ttl: Duration) -> u64 {
    ttl.as_micros().try_into().unwrap_or(u64::MAX)
}
