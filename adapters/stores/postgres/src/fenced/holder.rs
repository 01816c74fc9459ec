//! Where the tokens of a fenced transaction come from: a lease, or the caller.

use std::time::Duration;

use tenure_core::LossReason;
use tenure_dialects::fenced::{self as dialect, Claim};
use tenure_store::LockName;
use tenure_support::fenced_queue::FencedQueue;

use super::error::FencedError;

/// The lease of a [`Fenced`](super::Fenced) transaction. `tenure`'s guards implement it.
#[doc(hidden)]
pub trait FencedLease: Sync {
    /// Returns the fences and their tokens in any order, or `None` if the lease includes a reader.
    fn claims(&self) -> Option<Vec<Claim<'_>>>;

    /// Returns the TTL.
    fn ttl(&self) -> Duration;

    /// Returns the queue in which this lease's fenced transactions wait. It is always the same one.
    fn queue(&self) -> FencedQueue;

    /// Reads the clock, and returns why the lease is lost, if it is.
    fn loss(&self) -> Option<LossReason>;
}

#[derive(Clone, Copy)]
pub(super) enum Holder<'a> {
    Lease(&'a dyn FencedLease),
    /// The holder is elsewhere, and has sent its token.
    Remote(Claim<'a>),
}

impl<'a> Holder<'a> {
    /// Returns the fences and their tokens, sorted by name.
    pub(super) fn claims(self) -> Result<Vec<Claim<'a>>, FencedError> {
        match self {
            Self::Lease(lease) => {
                let refusal = || FencedError::Refused(dialect::READER.to_owned());
                let mut claims = lease.claims().ok_or_else(refusal)?;
                claims.sort_by_key(|claim| claim.name);
                Ok(claims)
            }
            Self::Remote(claim) => match LockName::new(claim.name) {
                Ok(_) => Ok(vec![claim]),
                Err(error) => Err(FencedError::Refused(error.to_string())),
            },
        }
    }

    pub(super) fn default_timeout(self) -> Duration {
        match self {
            Self::Lease(lease) => lease.ttl().saturating_mul(dialect::DEFAULT_TIMEOUT_IN_TTLS),
            Self::Remote(_) => dialect::DEFAULT_TIMEOUT_WITHOUT_LEASE,
        }
    }

    pub(super) fn queue(self) -> FencedQueue {
        match self {
            Self::Lease(lease) => lease.queue(),
            Self::Remote(claim) => {
                let queue = FencedQueue::of_name(claim.name);
                queue.note_token(claim.token);
                queue
            }
        }
    }

    /// Fails if the lease is known to be lost.
    pub(super) fn check(self) -> Result<(), FencedError> {
        let Self::Lease(lease) = self else { return Ok(()) };
        lease.loss().map_or(Ok(()), |reason| Err(FencedError::Lost(reason)))
    }
}
