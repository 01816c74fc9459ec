//! Asks the stores whether they still have leases that are valid by this process's clock.
//!
//! A store can drop a lease in a failover, an eviction or a `break`. Its holder learns that from the
//! next renewal or the release, which is too late for a lease that is kept until a commit.
//!
//! The question is a renewal. A read could be out of date, and after a failover another holder can
//! have the same token.

use std::time::Duration;

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tenure_core::{LossReason, NodeReply, NodeRequest, Nonce, Reply, RequestKind};
use tenure_store::{Call, NodeCall, Nodes, Notices};
use tokio::time::timeout;

use crate::{context::LockContext, driver::LeaseView, error::Lost, process::thread, watch::Watch};

/// The answers may take this part of a lease's remaining time. The commit needs the rest.
const SHARE_OF_REMAINING: u32 = 4;

/// For the bindings: returns the index and the error of a watch whose lease is lost, if there is one.
///
/// All stores are asked at once. One that fails, or does not answer in time, has reported no loss.
pub async fn find_loss(watches: Vec<Watch>) -> Option<(usize, Lost)> {
    if let Some(loss) = known_loss(&watches) {
        return Some(loss);
    }

    // The caller may have no runtime, and so no timers.
    let asked = watches.clone();
    let limit = watches.iter().map(time_for_answer).min()?;
    let question = thread::run(async move { timeout(limit, first_gone(&asked)).await });
    let gone = if let Ok(Ok(gone)) = question.await { gone } else { None };

    let reported = gone.map(|at| (at, Lost::new(LossReason::Gone, watches[at].0.commits())));
    reported.or_else(|| known_loss(&watches))
}

fn known_loss(watches: &[Watch]) -> Option<(usize, Lost)> {
    watches.iter().enumerate().find_map(|(index, watch)| Some((index, watch.check().err()?)))
}

fn time_for_answer(watch: &Watch) -> Duration {
    let remaining = watch.remaining().unwrap_or(Duration::MAX);
    watch.0.attempt_timeout().min(remaining / SHARE_OF_REMAINING)
}

/// Returns the index of the first watch for which a store reports a loss.
async fn first_gone(watches: &[Watch]) -> Option<usize> {
    let mut answers = FuturesUnordered::new();
    for (index, watch) in watches.iter().enumerate() {
        for lease in &watch.0.0 {
            answers.push(async move { is_gone(lease).await.then_some(index) });
        }
    }

    while let Some(answer) = answers.next().await {
        if answer.is_some() {
            return answer;
        }
    }
    None
}

async fn is_gone(lease: &LeaseView) -> bool {
    let lock = lease.context();
    let Some(nonce) = lease.nonce() else { return false };
    if lease.held().is_none() || lock.store.profile().can_wait_for_caller {
        return false;
    }

    let is_gone = match lock.store.nodes() {
        Some(nodes) => is_gone_from_majority(nodes, lock, nonce).await,
        None => {
            let request = RequestKind::Renew { nonce, term: lock.config.ttl() };
            let time_left = Some(lock.config.attempt_timeout());
            let call = Call { lock: &lock.name, request, time_left, notices: &Notices::new(drop) };
            lock.store.execute(call).await.is_ok_and(|answer| answer.reply == Reply::Gone)
        }
    };
    // A release that has overtaken the question is no loss.
    is_gone && lease.held().is_some()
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
