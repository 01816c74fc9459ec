use std::{pin::Pin, time::Duration};

use tenure_core::{Nonce, Reply};

use crate::{LockName, StoreError};

/// Renews many leases in one round trip.
///
/// A driver uses this when several leases are due together, because a round trip for each would
/// dominate the cost of holding them.
#[doc(alias = "batch")]
pub trait Renewals: Send + Sync {
    /// Renews each lease, and returns the results in the same order. Each result is what
    /// [`Store::execute`](crate::Store::execute) would return for a
    /// [`Renew`](tenure_core::RequestKind::Renew) of a held lease.
    ///
    /// Nothing is sent before the future is first polled, and the future may be dropped at any
    /// time.
    fn renew<'a>(&'a self, renewals: &'a [Renewal<'a>], time_left: Duration) -> Renewing<'a>;
}

/// The future returned by [`Renewals::renew`].
pub type Renewing<'a> = Pin<Box<dyn Future<Output = Vec<Result<Reply, StoreError>>> + Send + 'a>>;

/// One lease in a batch of renewals.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "drivers build it")]
pub struct Renewal<'a> {
    /// The lock's name.
    pub lock: &'a LockName,
    /// The nonce of the attempt that holds the lock.
    pub nonce: Nonce,
    /// The TTL to request.
    pub term: Duration,
}
