use std::time::Duration;

use tenure_core::{Instant, Refusal, Reply, RequestKind};

use crate::{LockName, Notices};

/// One request from a state machine to a store.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "drivers build it")]
pub struct Call<'a> {
    /// The lock's name.
    pub lock: &'a LockName,
    /// The request to execute.
    pub request: RequestKind,
    /// How long the state machine will wait for the reply, or `None` for no limit.
    ///
    /// Once a request has been sent, keep waiting for its reply until the future is dropped,
    /// because a late grant must be released (invariant S7).
    #[doc(alias = "timeout")]
    pub time_left: Option<Duration>,
    /// The channel for wake-ups (after a `Watch` request) and for the end of a session.
    pub notices: &'a Notices,
}

/// A store's reply to a [`Call`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Answer {
    /// The reply.
    pub reply: Reply,
    /// When the message that produced this reply was sent, if that was before the store received
    /// this call.
    pub as_of: Option<Instant>,
    /// The cause of a [`Reply::Busy`].
    #[doc(hidden)]
    pub refusal: Refusal,
}

impl Answer {
    /// Creates the answer from a message that was sent at `as_of` on behalf of several requests.
    #[must_use]
    pub const fn shared(reply: Reply, as_of: Instant) -> Self {
        Self { reply, as_of: Some(as_of), refusal: Refusal::Held }
    }

    /// Creates the answer of a store that gives the cause of a refusal.
    #[doc(hidden)]
    #[must_use]
    pub const fn explained(reply: Reply, refusal: Refusal) -> Self {
        Self { reply, as_of: None, refusal }
    }
}

impl From<Reply> for Answer {
    fn from(reply: Reply) -> Self {
        Self::explained(reply, Refusal::Held)
    }
}
