use std::{error::Error, fmt, io};

use tenure_core::{ConfigError, LossReason};
use tenure_store::{EmptyName, StoreError, Unmet};

use crate::Contended;

/// The error of creating a [`Lock`](crate::Lock) or an [`Election`](crate::Election).
#[derive(Debug)]
#[non_exhaustive]
pub enum LockError {
    /// The name is empty.
    Name(EmptyName),
    /// The settings are invalid: for example, the TTL is too short for the grace period or for the
    /// resolution of the store's clock.
    Config(ConfigError),
    /// The store does not provide a required guarantee.
    Unmet(Unmet),
    /// The store does not support elections, because it cannot keep a leader's value.
    NoElections,
}

impl fmt::Display for LockError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(error) => error.fmt(f),
            Self::Config(error) => error.fmt(f),
            Self::Unmet(error) => error.fmt(f),
            Self::NoElections => {
                f.write_str("this store cannot show who leads: hold the election in another one")
            }
        }
    }
}

impl Error for LockError {}

/// The error of acquiring a lock.
///
/// In every case the caller does not hold the lock and has nothing to clean up. Any lease that the
/// store may have granted is released in the background.
#[derive(Debug)]
#[non_exhaustive]
pub enum AcquireError {
    /// The lock had another holder for as long as the caller was willing to wait.
    #[doc(alias("timeout", "WouldBlock"))]
    Busy(Contended),
    /// The store did not answer, or refused the request.
    Failed(StoreError),
    /// The grant arrived so late that too little of the TTL was left.
    TooLate,
    /// The session with the store ended before the lock was granted.
    SessionLost,
    /// This host's clock went backwards, so it cannot time a lease.
    ClockWentBack,
    /// The operating system provided no random bytes for the attempt's nonce.
    Entropy(io::Error),
}

impl fmt::Display for AcquireError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Busy(contended) => write!(f, "{contended}: wait longer, or try again later"),
            Self::Failed(error) => write!(f, "the store gave no lease: {error}"),
            Self::TooLate => f.write_str(
                "the lease was granted too late to be of use: try again, or ask for a longer term",
            ),
            Self::SessionLost => {
                f.write_str("the session with the store ended before the grant: try again")
            }
            Self::ClockWentBack => f.write_str(
                "this host's clock went back, so no lease can be timed by it: try again, \
                 and mend the clock if it happens twice",
            ),
            Self::Entropy(error) => write!(f, "this host gave no random numbers: {error}"),
        }
    }
}

impl Error for AcquireError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Failed(error) => error.source(),
            Self::Busy(_)
            | Self::TooLate
            | Self::SessionLost
            | Self::ClockWentBack
            | Self::Entropy(_) => None,
        }
    }
}

/// The error of [`Guard::run`](crate::Guard::run): the lease was lost, and the work was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Lost {
    /// Why the lease was lost.
    pub reason: LossReason,
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the lease was lost and the work stopped: ")?;
        f.write_str(match self.reason {
            LossReason::Expired => "the deadline passed without a renewal",
            LossReason::Gone => "the store does not know the lease any more",
            LossReason::SessionLost => "the session with the store ended",
            LossReason::SessionUnknown => "the session with the store may have ended",
            LossReason::ClockWentBack => "this host's clock went back",
            _ => "for a reason that this version has no words for",
        })
    }
}

impl Error for Lost {}
