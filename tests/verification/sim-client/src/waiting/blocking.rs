//! Simulates the adapter of a store whose acquire blocks until the lock is free. It is modelled on
//! the adapter for PostgreSQL's advisory locks.

use std::{convert::Infallible, sync::Arc, time::Duration};

use tenure::StoreError;
use tenure_core::{Nonce, Reply, RequestKind};
use tenure_store::{Call, WaitProgress};
use tenure_support::session_wait::SessionLock;
use tokio::time::timeout;

use super::{
    network::Network,
    scenario::{Fault, SILENCE_LIMIT},
    world::{State, World},
};
use crate::time::{MILLIS, Micros, micros};

/// How long one statement blocks. Its timeout proves that the lock is held.
const LONGEST_STATEMENT: Micros = 500 * MILLIS;

/// The requests of one acquire that may block.
pub(super) struct Requests {
    world: Arc<World>,
    process: usize,
    name: String,
    request: RequestKind,
}

impl Requests {
    pub(super) fn new(world: &Arc<World>, process: usize, call: &Call<'_>) -> Self {
        let name = call.lock.to_string();
        Self { world: Arc::clone(world), process, name, request: call.request }
    }

    /// Sends an acquire that is answered when it is granted, or after `limit`.
    pub(super) async fn wait_at_store(&self, limit: Option<Duration>) -> Result<Reply, StoreError> {
        let name = self.name.clone();
        let limit = limit.map_or(self.world.scenario.end, micros);
        let acquire = |network| acquire(network, name, self.request, limit);
        Network::send(&self.world, self.process, acquire).await
    }

    /// Sends a request of this `kind` on an open session, which it does not occupy.
    async fn ask<T: Send + 'static>(
        &self,
        kind: &'static str,
        execute: impl FnOnce(&mut State, &str) -> T + Send + 'static,
    ) -> Result<T, StoreError> {
        self.open(1).await;
        self.world.count_request(&self.name, kind);

        let name = self.name.clone();
        let reply = Network::send(&self.world, self.process, |network| async move {
            network.round_trip(|state| execute(state, &name)).await
        });
        let reply = timeout(Duration::from_micros(SILENCE_LIMIT), reply).await;
        reply.unwrap_or_else(|_| Err(StoreError::unknown("no reply")))
    }

    /// Waits until `count` sessions are idle. A session is opened even if its request has ended.
    async fn open(&self, count: usize) {
        let process = self.process;
        let connect_time = self.world.scenario.blocking.connect_time;
        while self.world.state().idle_sessions[process] < count {
            if connect_time == 0 {
                self.world.state().idle_sessions[process] += 1;
                continue;
            }

            let world = Arc::clone(&self.world);
            let opening = tokio::spawn(async move {
                world.time.sleep(connect_time).await;
                world.state().idle_sessions[process] += 1;
            });
            opening.await.expect("a task that does not panic");
        }
    }

    /// Reports each statement that the server ends because the lock is still held.
    async fn report_timeouts(&self, progress: &WaitProgress) -> Infallible {
        let World { scenario, time, .. } = &*self.world;
        loop {
            time.sleep(LONGEST_STATEMENT + scenario.round_trip_of(self.process)).await;
            let is_down = matches!(&scenario.fault, Fault::Outage { during, .. }
                if during.contains(&time.now()));
            let nonce = self.request.nonce();
            if !is_down && self.world.state().servers.sessions.is_waiting(&self.name, nonce) {
                progress.refused();
            }
        }
    }
}

impl SessionLock for Requests {
    fn round_trip(&self) -> Duration {
        Duration::from_micros(self.world.scenario.round_trip_of(self.process))
    }

    fn has_idle_session(&self) -> bool {
        self.world.state().idle_sessions[self.process] > 0
    }

    async fn open_session(&self, and_spare: bool) -> Result<(), StoreError> {
        self.open(if and_spare { 2 } else { 1 }).await;
        Ok(())
    }

    async fn try_once(&self) -> Result<Reply, StoreError> {
        let RequestKind::Acquire { nonce, term, .. } = self.request else {
            unreachable!("only an acquire waits")
        };
        let request = RequestKind::Acquire { nonce, term, block: false };
        let execute =
            move |state: &mut State, name: &str| state.servers.sessions.execute(name, request);
        let reply = self.ask("try", execute).await?;
        let is_refused = matches!(reply, Reply::Busy { .. });
        Ok(if is_refused { Reply::Busy { retry_after: None, holder: None } } else { reply })
    }

    /// The session is lost if the request is cancelled or fails.
    async fn block(
        &self,
        limit: Option<Duration>,
        progress: &WaitProgress,
    ) -> Result<Reply, StoreError> {
        self.world.state().idle_sessions[self.process] -= 1;
        let reply = tokio::select! {
            biased;
            reply = self.wait_at_store(limit) => reply?,
            never = self.report_timeouts(progress) => match never {},
        };

        self.world.state().idle_sessions[self.process] += 1;
        Ok(reply)
    }

    async fn read_holder(&self, progress: &WaitProgress) {
        let nonce = self.request.nonce();
        let read =
            move |state: &mut State, name: &str| state.servers.sessions.other_holder(name, nonce);
        if let Ok(Some(token)) = self.ask("read", read).await {
            progress.held_by(Some(token));
        }
    }
}

async fn acquire(
    network: Network,
    name: String,
    request: RequestKind,
    limit: Micros,
) -> Result<Reply, StoreError> {
    let world = &network.world;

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
                world.step(|state| state.servers.sessions.leave(name, request.nonce()));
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
