//! Logs and metrics for a machine's events.

use tenure_core::{Event, LossReason, Reply, Token};
use tenure_store::{Answer, LockName, StoreError};

use super::metrics;
use crate::store_call::Response;

/// Records `event`. `token` is that of the lease if it was granted before, and `error` is the last
/// failure of a request.
pub(super) fn record(
    event: Event,
    lock: &LockName,
    token: Option<Token>,
    error: Option<&StoreError>,
) {
    let token = token.map(Token::get);
    let error = error.map(tracing::field::display);
    match event {
        Event::Acquired { token, .. } => {
            tracing::debug!(%lock, %token, "lease acquired");
            metrics::acquired();
        }
        Event::AtRisk => tracing::warn!(%lock, token, error, "renewal failed"),
        Event::Recovered { .. } => {
            tracing::info!(%lock, token, "lease renewed after a failure");
            metrics::near_miss();
        }
        Event::Stopping { .. } => {
            tracing::warn!(%lock, token, error, "lease is about to end: stop the work");
        }
        Event::Lost { reason } if token.is_some() => {
            let cause = cause(reason);
            tracing::error!(%lock, token, cause, error, "lease lost");
            metrics::lost(cause);
        }
        Event::Released { confirmed } => {
            tracing::debug!(%lock, token, confirmed, "lease released");
        }
        Event::Denied { reason } => tracing::debug!(%lock, ?reason, error, "lease denied"),
        Event::TokenWentBack { seen, got } => {
            tracing::warn!(%lock, %seen, %got, "token went back: the store lost data");
        }
        Event::Closed => {}
        Event::Lost { .. } | _ => tracing::debug!(%lock, token, ?event, "event"),
    }
}

pub(super) fn request_failed(lock: &LockName, request: &str, error: &StoreError, warn: bool) {
    if warn {
        tracing::warn!(%lock, request, %error, "request to the store failed");
    } else {
        tracing::debug!(%lock, request, %error, "request failed");
    }
}

pub(super) fn abandoned(lock: &LockName, token: Option<Token>) {
    let token = token.map(Token::get);
    tracing::warn!(%lock, token, "no runtime to release the lease: it is left to expire");
}

const fn cause(reason: LossReason) -> &'static str {
    match reason {
        LossReason::Expired => "expired",
        LossReason::Gone => "gone",
        LossReason::SessionLost => "session_lost",
        LossReason::SessionUnknown => "session_unknown",
        LossReason::ClockWentBack => "clock_went_back",
        LossReason::TimeLimit => "time_limit",
        LossReason::Closed => "closed",
        LossReason::Forked | _ => "other",
    }
}

pub(super) fn request_sent(lock: &LockName, request: &str) {
    tracing::trace!(%lock, request, "request sent");
}

pub(super) fn replied(lock: &LockName, request: &str, response: &Response) {
    match response {
        // These two have the nonce, with which a reader of the log could release the lease.
        Response::Store(Answer { reply: Reply::Granted { token, promise, .. }, .. }) => {
            tracing::trace!(%lock, request, reply = "Granted", %token, ?promise, "reply");
        }
        Response::Store(Answer { reply: Reply::Enqueued { term, retry_after, .. }, .. }) => {
            tracing::trace!(%lock, request, reply = "Enqueued", ?term, ?retry_after, "reply");
        }
        Response::Store(Answer { reply, .. }) => tracing::trace!(%lock, request, ?reply, "reply"),
        Response::Node(reply) => tracing::trace!(%lock, request, ?reply, "reply"),
        Response::Proclaimed => tracing::trace!(%lock, request, "reply"),
    }
}
