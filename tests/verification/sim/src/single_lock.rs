//! The minimal store that the small simulations share.

use std::time::Duration;

use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};

use crate::clock::Micros;

/// One lock with a TTL, in a store that waiters poll and that has no faults of its own.
#[derive(Debug, Default)]
pub(crate) struct SingleLock {
    /// The holder, and when its lease expires.
    holder: Option<(Nonce, Micros)>,
    /// The number of grants so far, which is also the last token.
    grants: u64,
}

impl SingleLock {
    /// Returns when the grant with this token expires, unless it was released or replaced.
    pub(crate) fn expiry(&self, token: Token) -> Option<Micros> {
        let (_, expiry) = self.holder?;
        (self.grants == token.get()).then_some(expiry)
    }

    pub(crate) fn execute(&mut self, now: Micros, request: RequestKind) -> Reply {
        if self.holder.is_some_and(|(_, expiry)| expiry <= now) {
            self.holder = None;
        }

        let is_holder = self.holder.is_some_and(|(nonce, _)| nonce == request.nonce());
        let expiry = |ttl: Duration| now + ttl.as_micros() as Micros;
        match request {
            RequestKind::Acquire { nonce, term: ttl, .. } if is_holder || self.holder.is_none() => {
                if !is_holder {
                    self.grants += 1;
                    self.holder = Some((nonce, expiry(ttl)));
                }
                let token = Token::new(self.grants).unwrap_or(Token::MAX);
                Reply::Granted { nonce, token, promise: Promise::Term(ttl) }
            }
            RequestKind::Acquire { .. } => Reply::Busy { retry_after: None, holder: None },
            RequestKind::Renew { term: ttl, .. } if is_holder => {
                // A renewal never shortens the lease.
                if let Some((_, expires_at)) = &mut self.holder {
                    *expires_at = expiry(ttl).max(*expires_at);
                }
                Reply::Renewed { term: ttl }
            }
            RequestKind::Release { .. } if is_holder => {
                self.holder = None;
                Reply::Released
            }
            _ => Reply::Gone,
        }
    }
}
