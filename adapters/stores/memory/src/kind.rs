use tenure_core::RequestKind;

/// The kind of a request, without its parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Kind {
    /// [`RequestKind::Acquire`].
    Acquire,
    /// [`RequestKind::Enqueue`].
    Enqueue,
    /// [`RequestKind::Claim`].
    Claim,
    /// [`RequestKind::Renew`].
    Renew,
    /// [`RequestKind::Release`].
    Release,
    /// [`RequestKind::Disconnect`].
    Disconnect,
    /// [`RequestKind::Watch`].
    Watch,
    /// [`RequestKind::Unwatch`].
    Unwatch,
    /// Any other request, such as one for a leader's value, a fence or an operator.
    Other,
}

impl From<RequestKind> for Kind {
    fn from(request: RequestKind) -> Self {
        match request {
            RequestKind::Acquire { .. } => Self::Acquire,
            RequestKind::Enqueue { .. } => Self::Enqueue,
            RequestKind::Claim { .. } => Self::Claim,
            RequestKind::Renew { .. } => Self::Renew,
            RequestKind::Release { .. } => Self::Release,
            RequestKind::Disconnect { .. } => Self::Disconnect,
            RequestKind::Watch { .. } => Self::Watch,
            RequestKind::Unwatch { .. } => Self::Unwatch,
            _ => Self::Other,
        }
    }
}
