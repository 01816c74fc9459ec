//! Where the tokens of a fenced transaction come from: a lease, or the caller.

use std::time::Duration;

use tenure_core::LossReason;
use tenure_store::LockName;
use tenure_support::fenced::{self, Claim, FencedQueue, LeaseState, READER, Request, Server};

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

    /// Reads the clock, and returns whether the time limit has passed, even after a loss.
    fn is_past_time_limit(&self) -> bool;
}

#[derive(Clone, Copy)]
pub(super) enum Holder<'a> {
    Lease(&'a dyn FencedLease),
    /// The holder is elsewhere, and has sent its token.
    Remote(Claim<'a>),
}

impl<'a> Holder<'a> {
    /// Returns a request without options, and the holder's queue.
    pub(super) fn request(self) -> Result<(Request<'a>, FencedQueue), FencedError> {
        match self {
            Self::Lease(lease) => {
                let claims =
                    lease.claims().ok_or_else(|| FencedError::Refused(READER.to_owned()))?;
                let queue = lease.queue();
                Ok((Request::new(queue.lease(lease.ttl()), claims, Server::Postgres), queue))
            }
            Self::Remote(claim) => {
                LockName::new(claim.name).map_err(|it| FencedError::Refused(it.to_string()))?;
                let request = Request::new(fenced::Holder::Remote, vec![claim], Server::Postgres);
                Ok((request, FencedQueue::of_name(claim.name)))
            }
        }
    }

    pub(super) fn loss(self) -> Option<LossReason> {
        if let Self::Lease(lease) = self { lease.loss() } else { None }
    }
}

impl fenced::Lease for Holder<'_> {
    fn state(&self) -> LeaseState {
        match self {
            Self::Lease(lease) if lease.is_past_time_limit() => LeaseState::PastTimeLimit,
            Self::Lease(lease) if lease.loss().is_some() => LeaseState::Ended,
            Self::Lease(_) | Self::Remote(_) => LeaseState::Held,
        }
    }
}
