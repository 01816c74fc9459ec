//! The requests of every machine, and the store calls that they become.

use std::{pin::Pin, sync::Arc, time::Duration};

use tenure_core::{
    Failure, Instant, Leader, NodeReply, NodeRequest, Nonce, Refusal, Reply, RequestKind,
};
use tenure_store::{Answer, Call, ErrorKind, NodeCall, Notices, StoreError};

use crate::context::{Contended, LockContext};

/// A request of any of the core's machines.
pub(crate) enum Request {
    /// A request to a single server.
    Store(RequestKind),
    /// A request to one node of a quorum.
    Node { node: u8, kind: NodeRequest },
    /// A request to publish a leader's value.
    Proclaim { leader: Leader, value: Arc<[u8]> },
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Response {
    Store(Answer),
    Node(NodeReply),
    Proclaimed,
}

pub(crate) type ResponseFuture = Pin<Box<dyn Future<Output = Result<Response, StoreError>> + Send>>;

impl Request {
    /// Returns the store call. Nothing is sent before it is first polled.
    pub(crate) fn send(
        &self,
        context: &Arc<LockContext>,
        notices: Notices,
        time_left: Option<Duration>,
    ) -> ResponseFuture {
        // The holder of one part of a permit is reported to nobody.
        let ignores_holder = context.parent().is_some();
        let notices =
            notices.with_grace(context.config.grace()).with_ignored_holder(ignores_holder);
        let context = Arc::clone(context);
        match *self {
            Self::Store(request) => Box::pin(async move {
                let call = Call { lock: &context.name, request, time_left, notices: &notices };
                context.store.execute(call).await.map(Response::Store)
            }),
            Self::Node { node, kind: request } => Box::pin(async move {
                let Some(nodes) = context.store.nodes() else {
                    return Err(StoreError::refused("the store no longer has nodes"));
                };
                let time_left = time_left.unwrap_or(Duration::MAX);
                let call = NodeCall { node, lock: &context.name, request, time_left };
                nodes.ask(call).await.map(Response::Node)
            }),
            Self::Proclaim { leader, ref value } => {
                let value = Arc::clone(value);
                Box::pin(async move {
                    let Some(leaders) = context.store.leaders() else {
                        return Err(StoreError::refused("the store no longer supports elections"));
                    };
                    leaders.proclaim(&context.name, leader, &value).await?;
                    Ok(Response::Proclaimed)
                })
            }
        }
    }

    /// Returns whether this request can never leave a grant that must be released, however late it
    /// is answered.
    pub(crate) const fn grants_nothing(&self) -> bool {
        match self {
            Self::Store(kind) => {
                matches!(kind, RequestKind::Renew { .. } | RequestKind::Watch { .. })
            }
            Self::Node { kind, .. } => {
                matches!(kind, NodeRequest::Renew { .. } | NodeRequest::Raise { .. })
            }
            Self::Proclaim { .. } => true,
        }
    }

    /// Returns whether the store's client may hold this request back under load, in favour of
    /// renewals.
    pub(crate) const fn needs_admission(&self) -> bool {
        matches!(self, Self::Store(RequestKind::Acquire { .. }))
    }

    pub(crate) const fn acquires_or_renews(&self) -> bool {
        matches!(
            self,
            Self::Store(
                RequestKind::Acquire { .. }
                    | RequestKind::Enqueue { .. }
                    | RequestKind::Claim { .. }
                    | RequestKind::Renew { .. }
            ) | Self::Node { kind: NodeRequest::Lock { .. } | NodeRequest::Renew { .. }, .. }
        )
    }

    pub(crate) const fn releases(&self) -> bool {
        matches!(
            self,
            Self::Store(RequestKind::Release { .. })
                | Self::Node { kind: NodeRequest::Release { .. }, .. }
        )
    }

    /// For a request that may grant a lease or a queue entry without blocking in the store, returns
    /// the timeout that it has when the caller's own timeout does not cut it short.
    pub(crate) fn full_timeout(&self, attempt_timeout: Duration) -> Option<Duration> {
        match self {
            Self::Store(
                RequestKind::Acquire { block: false, .. } | RequestKind::Enqueue { .. },
            ) => Some(attempt_timeout),
            // The other half is for a retry on a new connection.
            Self::Node { kind: NodeRequest::Lock { .. }, .. } => Some(attempt_timeout / 2),
            Self::Store(_) | Self::Node { .. } | Self::Proclaim { .. } => None,
        }
    }

    /// For a lock request to one node of a quorum, returns the attempt that it belongs to.
    pub(crate) const fn quorum_attempt(&self) -> Option<Nonce> {
        match *self {
            Self::Node { kind: NodeRequest::Lock { nonce, .. }, .. } => Some(nonce),
            Self::Node { .. } | Self::Store(_) | Self::Proclaim { .. } => None,
        }
    }

    /// Returns its name in logs.
    pub(crate) const fn name(&self) -> &'static str {
        match self {
            Self::Store(kind) => match kind {
                RequestKind::Acquire { .. } => "acquire",
                RequestKind::Enqueue { .. } => "enqueue",
                RequestKind::Claim { .. } => "claim",
                RequestKind::Renew { .. } => "renew",
                RequestKind::Release { .. } => "release",
                RequestKind::Disconnect { .. } => "disconnect",
                RequestKind::Watch { .. } => "watch",
                RequestKind::Unwatch { .. } => "unwatch",
                _ => "request",
            },
            Self::Node { kind, .. } => match kind {
                NodeRequest::Lock { .. } => "lock",
                NodeRequest::Raise { .. } => "raise",
                NodeRequest::Renew { .. } => "renew",
                NodeRequest::Release { .. } => "release",
                _ => "request",
            },
            Self::Proclaim { .. } => "proclaim",
        }
    }
}

impl Response {
    /// Rejects a response that is dated in the future. The store and the lock then read different
    /// clocks, and no deadline can be computed.
    pub(crate) fn check_clock(self, now: Instant) -> Result<Self, StoreError> {
        if let Self::Store(Answer { as_of: Some(as_of), .. }) = self
            && as_of > now
        {
            let text = "the store reads another clock than the lock: give both the same";
            return Err(StoreError::unknown(text));
        }
        Ok(self)
    }

    pub(crate) const fn granted_nonce(&self) -> Option<Nonce> {
        match *self {
            Self::Store(Answer { reply: Reply::Granted { nonce, .. }, .. }) => Some(nonce),
            Self::Store(_) | Self::Node(_) | Self::Proclaimed => None,
        }
    }

    /// Returns the cause, if the response refuses an acquire on one server.
    pub(crate) const fn refusal(&self) -> Option<Refusal> {
        match *self {
            Self::Store(Answer { reply: Reply::Busy { .. }, refusal, .. }) => Some(refusal),
            Self::Store(_) | Self::Node(_) | Self::Proclaimed => None,
        }
    }

    /// Returns the other holder that the response reports, if there is one.
    pub(crate) fn contended(&self) -> Option<Contended> {
        match *self {
            Self::Store(Answer { reply: Reply::Busy { retry_after, holder }, .. }) => {
                Some(Contended { holder, remaining: retry_after, ..Contended::default() })
            }
            Self::Store(Answer {
                reply: Reply::NotYet { .. } | Reply::Enqueued { retry_after: Some(_), .. },
                ..
            }) => Some(Contended::default()),
            Self::Node(NodeReply::Busy { retry_after, .. }) => {
                Some(Contended { remaining: retry_after, ..Contended::default() })
            }
            Self::Store(_) | Self::Node(_) | Self::Proclaimed => None,
        }
    }
}

/// Returns the error of a request that timed out.
pub(crate) fn timed_out() -> StoreError {
    StoreError::unknown("it did not answer in time")
}

/// Returns the error of a wait that timed out in the store's admission queue. Like any timeout it
/// is `Unknown`, because the request may leave that queue a moment later.
pub(crate) fn held_back() -> StoreError {
    let text = "overloaded: requests arrive faster than the server answers them; send fewer at \
                once, use a longer timeout, or check that the server still answers";
    StoreError::unknown(text).with_kind(ErrorKind::Overloaded)
}

/// Returns the error of a request that was not sent, because its store is closed.
pub(crate) fn closed() -> StoreError {
    StoreError::refused("the store is closed: connect again").with_kind(ErrorKind::Closed)
}

pub(crate) const fn is_permanent(error: &StoreError) -> bool {
    matches!(error.failure(), Failure::Refused { permanent: true, .. })
}
