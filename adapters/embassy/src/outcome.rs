//! The errors of an acquire and of a lease.

use core::{error, fmt};

use tenure_core::{DenyReason, Failure, LossReason};

use crate::{Error, ErrorKind};

/// The error returned when a lock was not acquired. If the server may have granted it anyway, the
/// runner releases it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct Denied {
    /// The reason why the lock was not acquired.
    pub reason: DenyReason,
    /// The error behind [`DenyReason::Failed`].
    pub cause: Option<Error>,
}

impl fmt::Display for Denied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(cause) = self.cause {
            let is_refused = matches!(self.reason, DenyReason::Failed(Failure::Refused { .. }));
            // Some causes are shown alone. The others follow the reason below.
            match cause.kind() {
                ErrorKind::Connection | ErrorKind::Timeout | ErrorKind::Protocol => {}
                ErrorKind::Login | ErrorKind::Permission | ErrorKind::Server if is_refused => {}
                // The driver itself refused, or the server refused an earlier connection.
                ErrorKind::Login
                | ErrorKind::Permission
                | ErrorKind::Server
                | ErrorKind::UnsafeServer
                | ErrorKind::InvalidName
                | ErrorKind::ValueTooLong
                | ErrorKind::ZeroEntropy => return cause.fmt(f),
            }
        }

        f.write_str(match self.reason {
            DenyReason::Busy => "another client holds the lock: wait, or try again later",
            DenyReason::Failed(Failure::Refused { permanent: true, .. }) => {
                "the server refused the request permanently"
            }
            DenyReason::Failed(Failure::Refused { .. }) => {
                "the server refused the request temporarily"
            }
            DenyReason::Failed(_) => "the server did not answer",
            DenyReason::TooLate => "the lease was granted too late to be used: try again",
            DenyReason::ClockWentBack => "the clock went backwards, so it cannot time a lease",
            DenyReason::InUse | DenyReason::Cancelled | DenyReason::SessionLost | _ => {
                "the lease was not granted: try again"
            }
        })?;

        match self.cause {
            Some(cause) => write!(f, ": {cause}"),
            None => Ok(()),
        }
    }
}

impl error::Error for Denied {}

/// The error returned by [`Guard::run`](crate::Guard::run) when the lease was lost and the work was
/// dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct Lost {
    /// The reason why the lease was lost.
    pub reason: LossReason,
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the lease was lost and the work stopped: ")?;
        f.write_str(loss_text(self.reason))
    }
}

impl error::Error for Lost {}

pub(crate) const fn loss_text(reason: LossReason) -> &'static str {
    match reason {
        LossReason::Gone => "the server no longer has it",
        LossReason::ClockWentBack => "the clock went backwards",
        LossReason::Expired | LossReason::SessionLost | LossReason::SessionUnknown | _ => {
            "the deadline passed without a renewal"
        }
    }
}
