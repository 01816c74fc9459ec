//! Connects to all servers, without waiting the whole timeout for a minority that is down.

use std::collections::HashMap;

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tenure_store::{ConnectError, Guarantees, StoreError};
use tenure_support::{connecting, timeouts};
use tokio::time::{Instant, timeout_at};

use super::{forming::majority, node::Node};

/// Returns the result of [`Node::check`] for each of `nodes`.
pub(super) async fn check_each(
    nodes: &[Node],
) -> Vec<Result<(Guarantees, Option<String>), ConnectError>> {
    let started = Instant::now();
    let needed = majority(nodes.len());
    let mut running = FuturesUnordered::new();
    for (index, node) in nodes.iter().enumerate() {
        running.push(async move { (index, node.check().await) });
    }

    // Wait until a majority has passed, or no longer can.
    let mut results = HashMap::new();
    let mut passed = 0;
    while passed < needed
        && passed + running.len() >= needed
        && let Some((index, result)) = running.next().await
    {
        if result.is_ok() {
            passed += 1;
        }
        results.insert(index, result);
    }

    // Give the remaining servers a shorter time.
    let rest = connecting::time_for_others(started, timeouts::before_sending(None));
    let deadline = Instant::now() + rest;
    while let Ok(Some((index, result))) = timeout_at(deadline, running.next()).await {
        results.insert(index, result);
    }

    let result = |(index, node): (usize, &Node)| {
        results.remove(&index).unwrap_or_else(|| {
            let text =
                format!("{}: no connection within {:.1?}", node.address(), started.elapsed());
            Err(ConnectError::Unreachable(StoreError::not_sent(text)))
        })
    };
    nodes.iter().enumerate().map(result).collect()
}
