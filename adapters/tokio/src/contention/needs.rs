//! Decides what a store whose acquire blocks must find out for a waiter (L25).

use std::time::Duration;

use tenure_core::{Instant, Waiting};
use tenure_store::{HolderUse, WaitNeeds};

use super::Outcomes;
use crate::context::LockContext;

/// Returns whether the blocking requests for `lock` report a holder before their reply.
pub(crate) fn reports_progress(lock: &LockContext) -> bool {
    lock.config.waiting() == Waiting::Block && lock.store.profile().reports_wait_progress
}

/// Returns the needs of a caller of `lock`, whose timeout is at `end`.
pub(crate) fn wait_needs(
    lock: &LockContext,
    outcomes: &Outcomes,
    end: Option<Instant>,
) -> WaitNeeds {
    let timeout = end.map(|end| end.saturating_since(lock.now()));
    if outcomes.is_tracked() {
        let holder = HolderUse::AtCancellation;
        return WaitNeeds { proof_within: Some(Duration::ZERO), timeout, holder };
    }

    let holder =
        if lock.has_contended_callback() { HolderUse::AtRefusal } else { HolderUse::AtTimeout };
    WaitNeeds { proof_within: timeout, timeout, holder }
}
