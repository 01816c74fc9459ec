use core::{error::Error, fmt};

use tenure_core::{DenyReason, Failure, LossReason};

/// The error returned when a lock was not acquired. If the server may have granted it anyway, the
/// runner releases it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Denied {
    /// The reason why the lock was not acquired.
    pub reason: DenyReason,
}

impl fmt::Display for Denied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.reason {
            DenyReason::Busy => "somebody else has the lock: wait, or try again later",
            DenyReason::Failed(Failure::Refused { permanent: true, .. }) => {
                "the server refuses for good: see password and rights, and whether the key is a lock"
            }
            DenyReason::Failed(Failure::Refused { permanent: false, .. }) => {
                "the server refuses for now: see whether it is a replica, is loading, or is full"
            }
            DenyReason::Failed(_) => "the server did not answer: see the connection to it",
            DenyReason::TooLate => "the lease was granted too late to be of use: try again",
            DenyReason::ClockWentBack => "the clock went back, so no lease can be timed by it",
            DenyReason::InUse | DenyReason::Cancelled | DenyReason::SessionLost | _ => {
                "the lease was not given: try again"
            }
        })
    }
}

impl Error for Denied {}

/// The error returned by [`Guard::run`](crate::Guard::run) when the lease was lost and the work was
/// dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Lost {
    /// The reason why the lease was lost.
    pub reason: LossReason,
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the lease was lost and the work stopped: ")?;
        f.write_str(match self.reason {
            LossReason::Gone => "the server does not know it any more",
            LossReason::ClockWentBack => "the clock went back",
            LossReason::Expired | LossReason::SessionLost | LossReason::SessionUnknown | _ => {
                "the deadline passed without a renewal"
            }
        })
    }
}

impl Error for Lost {}
