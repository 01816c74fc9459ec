//! The stages of a [`Lock`](super::Lock)'s acquire, as its host has seen them.

/// A stage. It follows the lease's events as they are polled, so the lease itself may be further on.
#[derive(Clone, Copy)]
pub(super) enum State {
    /// No acquire has begun since the last `Closed` was polled.
    Idle { is_gone: bool },
    /// The acquire has been neither granted nor denied.
    Waiting {
        /// Whether `release` has withdrawn a request that was not sent yet. The lease sees that as a
        /// failure, for which it denies a single try.
        has_withdrawn: bool,
    },
    /// The acquire was granted. The lease may have ended since, but has not closed.
    Granted { is_gone: bool },
    /// The acquire was denied, and the lease has not closed.
    Denied,
    /// The lease has closed. The `Closed` event is held back until the reservation and the
    /// subscription have ended too, because the host stops reading after that event.
    Closing { is_gone: bool },
}

impl State {
    pub(super) const fn is_idle(self) -> bool {
        matches!(self, Self::Idle { .. })
    }

    /// Returns whether a renewal found the last acquire's lease gone. The lease ignores that reply after
    /// a release.
    pub(super) const fn is_gone(self) -> bool {
        match self {
            Self::Granted { is_gone } | Self::Closing { is_gone } | Self::Idle { is_gone } => {
                is_gone
            }
            Self::Waiting { .. } | Self::Denied => false,
        }
    }
}
