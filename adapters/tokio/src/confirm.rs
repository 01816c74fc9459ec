//! Asks the store whether it still has a lease that is valid by this process's clock.
//!
//! A store can drop a lease in a failover, an eviction or a `break`. Its holder learns that from the
//! next renewal or the release, which is too late for a lease that is kept until a commit.

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tenure_core::{NodeReply, NodeRequest, Nonce, Reply, RequestKind};
use tenure_store::{Call, Inspection, NodeCall, Nodes, Notices};

use crate::{context::LockContext, driver::LeaseView};

/// Returns whether the store says that `lease` is gone. A store that fails has not said so.
pub(crate) async fn is_gone(lease: &LeaseView) -> bool {
    let Some((held, nonce)) = lease.held().zip(lease.nonce()) else { return false };
    let lock = lease.context();

    // A renewal writes, so on SQLite it could wait for the caller's own transaction.
    let inspection = lock.store.inspect(&lock.name).await;
    if matches!(inspection, Ok(Inspection::Held { token, .. }) if token == Some(held.token)) {
        return false;
    }

    // An inspection may be out of date, or lack the token, so only a renewal proves a loss.
    match lock.store.nodes() {
        Some(nodes) => is_gone_from_majority(nodes, lock, nonce).await,
        None => {
            let request = RequestKind::Renew { nonce, term: lock.config.ttl() };
            let time_left = Some(lock.config.attempt_timeout());
            let call = Call { lock: &lock.name, request, time_left, notices: &Notices::new(drop) };
            lock.store.execute(call).await.is_ok_and(|answer| answer.reply == Reply::Gone)
        }
    }
}

/// Returns whether so many nodes have lost the lock that the others are no majority.
async fn is_gone_from_majority(nodes: &dyn Nodes, lock: &LockContext, nonce: Nonce) -> bool {
    let request = NodeRequest::Renew { nonce, term: lock.config.ttl() };
    let time_left = lock.config.attempt_timeout();
    let renew = |node| nodes.ask(NodeCall { node, lock: &lock.name, request, time_left });

    // It ends as soon as the result is certain, so that a silent node delays no commit.
    let count = usize::from(nodes.count());
    let mut replies: FuturesUnordered<_> = (0..nodes.count()).map(renew).collect();
    let mut gone = 0;
    let mut others = 0;
    while let Some(reply) = replies.next().await {
        if matches!(reply, Ok(NodeReply::Gone)) {
            gone += 1;
        } else {
            others += 1;
        }
        if 2 * gone >= count || 2 * others > count {
            break;
        }
    }
    2 * gone >= count
}
