//! Simulates the adapter of a store whose acquire blocks until the lock is free. It is modelled on
//! the adapter for PostgreSQL's advisory locks.

use std::{sync::Arc, time::Duration};

use tenure::StoreError;
use tenure_core::{Nonce, Reply, RequestKind};

use super::{
    network::Network,
    scenario::{Fault, SILENCE_LIMIT},
    world::World,
};
use crate::time::{MILLIS, Micros, micros};

/// The server ends a wait shortly before the request's timeout. The margin is a tenth of the time
/// left, but at most this long.
const LONGEST_MARGIN: Micros = 200 * MILLIS;

/// Sends an acquire that is answered when it is granted, or shortly before its timeout.
pub(super) async fn acquire(
    network: Network,
    name: String,
    request: RequestKind,
    time_left: Option<Duration>,
) -> Result<Reply, StoreError> {
    let world = &network.world;
    let limit = match time_left.map(micros) {
        Some(left) => left - (left / 10).min(LONGEST_MARGIN),
        None => world.scenario.end,
    };

    // Race the request against the next outage, which breaks its connection.
    world.state().blocked.insert(request.nonce());
    let exchange = async {
        network.reach_store().await?;
        let reply = wait_at_store(world, &name, request, limit).await;
        network.one_way().await?;
        Ok(reply)
    };
    let result = tokio::select! {
        biased;
        is_silent = next_outage(world) => {
            if is_silent {
                world.time.sleep(SILENCE_LIMIT).await;
            }
            Err(StoreError::unknown("the connection was lost"))
        }
        result = exchange => result,
    };

    world.state().blocked.remove(&request.nonce());
    result
}

/// Closes a session. The server notices that even during an outage.
pub(super) fn disconnect(world: &Arc<World>, name: String, nonce: Nonce, grace: Duration) {
    let mut state = world.state();
    if state.blocked.remove(&nonce) {
        state.history.cancelled_blocks += 1;
    }
    drop(state);

    // In a run with an outage, the holder may still be stopping its work, so its session is closed
    // only after the grace period. Otherwise that takes one message.
    let has_outage = matches!(world.scenario.fault, Fault::Outage { .. });
    let delay = if has_outage { micros(grace) } else { world.scenario.round_trip / 2 };
    let world = Arc::clone(world);
    tokio::spawn(async move {
        world.time.sleep(delay).await;
        world.step(|state| state.servers.sessions.close(&name, nonce));
    });
}

/// Retries the acquire at each release, until it is granted or cancelled, or `limit` has passed.
async fn wait_at_store(
    world: &Arc<World>,
    name: &str,
    request: RequestKind,
    limit: Micros,
) -> Reply {
    let end = world.time.now() + limit;
    loop {
        let reply = world.step(|state| state.servers.sessions.execute(name, request));
        let is_cancelled = !world.state().blocked.contains(&request.nonce());
        if is_cancelled || matches!(reply, Reply::Granted { .. }) {
            return reply;
        }

        tokio::select! {
            biased;
            () = world.released.notified() => {}
            () = world.time.sleep_until(end) => {
                world.step(|state| state.servers.sessions.close(name, request.nonce()));
                return reply;
            }
        }
    }
}

/// Waits until the store is down. Returns whether it ignores requests instead of refusing them.
async fn next_outage(world: &World) -> bool {
    if let Fault::Outage { during, is_silent } = &world.scenario.fault
        && world.time.now() < during.end
    {
        if world.time.now() < during.start {
            world.time.sleep_until(during.start).await;
        }
        return *is_silent;
    }
    std::future::pending().await
}
