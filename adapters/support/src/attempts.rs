//! Lets a release cancel an acquire that is still in progress.

use std::{
    collections::HashSet,
    sync::{Mutex, MutexGuard},
};

use tenure_core::{Nonce, RequestKind};
use tenure_store::StoreError;

use crate::mutex::locked;

/// The set of acquires in progress.
///
/// An acquire takes several requests, and the caller may cancel it with a release between two of
/// them. The remaining requests must not be sent, or the lock would be acquired after its release.
#[derive(Debug, Default)]
pub struct Attempts(Mutex<HashSet<Nonce>>);

/// One operation on a lock. Dropping it ends the operation.
#[derive(Debug)]
pub struct Attempt<'a> {
    attempts: &'a Attempts,
    /// The operation's nonce, if it is an acquire.
    acquires: Option<Nonce>,
}

impl Attempts {
    /// Registers `request`. A release cancels the acquire with the same nonce.
    pub fn begin(&self, request: RequestKind) -> Attempt<'_> {
        if let RequestKind::Release { nonce } = request {
            self.nonces().remove(&nonce);
        }
        let acquires =
            if let RequestKind::Acquire { nonce, .. } = request { Some(nonce) } else { None };
        if let Some(nonce) = acquires {
            self.nonces().insert(nonce);
        }
        Attempt { attempts: self, acquires }
    }

    fn nonces(&self) -> MutexGuard<'_, HashSet<Nonce>> {
        locked(&self.0)
    }
}

impl Attempt<'_> {
    /// Checks that the operation may continue. Call it before each request that may acquire the
    /// lock.
    ///
    /// # Errors
    ///
    /// The acquire was cancelled.
    pub fn ensure_active(&self) -> Result<(), StoreError> {
        match self.acquires {
            Some(nonce) if !self.attempts.nonces().contains(&nonce) => {
                Err(StoreError::refused_for_now("the acquire was cancelled"))
            }
            _ => Ok(()),
        }
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if let Some(nonce) = self.acquires {
            self.attempts.nonces().remove(&nonce);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const fn acquire(number: u8) -> RequestKind {
        let nonce = Nonce::from_bytes([number; 16]);
        RequestKind::Acquire { nonce, term: Duration::from_secs(30), block: false }
    }

    #[test]
    fn release_cancels_only_the_acquire_with_its_nonce() {
        let attempts = Attempts::default();
        let one = attempts.begin(acquire(1));
        let other = attempts.begin(acquire(2));
        let release = attempts.begin(RequestKind::Release { nonce: Nonce::from_bytes([1; 16]) });
        assert!(one.ensure_active().is_err());
        assert!(other.ensure_active().is_ok() && release.ensure_active().is_ok());
        drop((one, other, release));
        assert!(attempts.nonces().is_empty());
    }
}
